/* virtual_file.c - parses Postfix's virtual(5). Unlike postmap, it also accepts a remark at the end of a line, and a
 * colon after the name as in aliases(5). */
#include "virtual_file.h"

#include <string.h>

#include "arena_grow.h"

void virtual_words_add(struct virtual_words *words, struct arena *a, struct bytes word)
{
	words->at = arena_grow(a, words->at, words->count, &words->capacity, sizeof(*words->at));
	words->at[words->count++] = arena_str(a, word);
}

static bool is_list_separator(uint8_t c)
{
	return c == ',' || c == ';';
}

static bool ends_virtual_word(struct bytes rest)
{
	return is_list_separator(rest.p[0]) || rest.p[0] == '<' || rest.p[0] == '(' || typed_blank(rest) > 0;
}

/* Removes the first word from *REST, which is not empty. Separators between double quotes belong to the word. */
static struct bytes cut_virtual_word(struct bytes *rest)
{
	bool is_quoted = false;
	struct bytes word;
	size_t n = 0;

	do
		is_quoted ^= rest->p[n++] == '"';
	while (n < rest->n && (is_quoted || !ends_virtual_word(bytes_from(*rest, n))));
	word = bytes_sub(*rest, 0, n);
	*rest = bytes_from(*rest, n);
	(void)typed_unquote(word, &word);
	return word;
}

/* The words from FIRST on precede an address in angle brackets. */
static void drop_display_name(struct virtual_words *words, size_t first)
{
	while (words->count > first && strchr(words->at[words->count - 1], '@') == NULL)
		words->count--;
}

void virtual_file_split(struct bytes list, struct arena *a, struct virtual_words *to)
{
	size_t first = to->count;

	while ((list = typed_trim(list)).n > 0) {
		const uint8_t c = list.p[0];

		if (is_list_separator(c)) {
			list = bytes_from(list, 1);
			first = to->count;
		} else if (c == '(' && bytes_find(list, ')') < list.n) {
			(void)bytes_cut(&list, ')');
		} else if (c == '<' && bytes_find(list, '>') < list.n) {
			drop_display_name(to, first);
			virtual_words_add(to, a, typed_trim(bytes_from(bytes_cut(&list, '>'), 1)));
			first = to->count;
		} else if (c == '|' || bytes_starts_nocase(list, BYTES_LIT(":include:"))) {
			virtual_words_add(to, a, typed_trim(bytes_cut(&list, ',')));
			first = to->count;
		} else {
			virtual_words_add(to, a, cut_virtual_word(&list));
		}
	}
}

bool virtual_file_continuation(struct typed_text *text, struct bytes *line_r)
{
	struct typed_text ahead = *text;

	if (!typed_text_entry(&ahead, line_r) || typed_blank(*line_r) == 0)
		return false;
	*text = ahead;
	return true;
}

bool virtual_file_next(struct typed_text *text, struct arena *a, struct virtual_entry *entry_r)
{
	struct bytes line, name;

	if (!typed_text_entry(text, &line))
		return false;
	*entry_r = (struct virtual_entry){ .line = text->line, .is_indented = typed_blank(line) > 0 };
	line = typed_before_remark(line);
	name = cut_virtual_word(&line);
	entry_r->has_colon = bytes_ends(name, BYTES_LIT(":"));
	entry_r->name = arena_str(a, bytes_sub(name, 0, name.n - entry_r->has_colon));
	virtual_file_split(line, a, &entry_r->targets);
	while (virtual_file_continuation(text, &line))
		virtual_file_split(typed_before_remark(line), a, &entry_r->targets);
	return true;
}

bool virtual_is_command_or_file(const char *target)
{
	return target[0] == '|' || target[0] == '/' || bytes_starts_nocase(bytes_of(target), BYTES_LIT(":include:"));
}

bool virtual_is_vacation_target(const char *name, const char *target)
{
	const struct bytes local = bytes_make(name, strcspn(name, "@"));

	return bytes_starts_nocase(bytes_of(target), local) && target[local.n] == '#' && strchr(target, '@') != NULL;
}
