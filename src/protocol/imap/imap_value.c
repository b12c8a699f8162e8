/* imap_value.c - recursive descent over a complete response, with limits on depth and on the number of values. */
#include "imap_value.h"

#include "imap_lex.h"
#include "imap_response.h"

#define MAX_VALUE_DEPTH 16
#define MAX_VALUES 100000

struct value_parser {
	struct cursor in;
	struct arena *arena;
	size_t count;
};

struct bytes imap_value_text(const struct imap_value *v)
{
	return v == NULL ? BYTES_NONE : v->text;
}

bool imap_value_is(const struct imap_value *v, const char *word)
{
	return bytes_equal_nocase_str(imap_value_text(v), word);
}

uint64_t imap_value_number(const struct imap_value *v, uint64_t max)
{
	uint64_t n;

	return bytes_to_u64(imap_value_text(v), max, &n) ? n : 0;
}

const struct imap_value *imap_value_after(const struct imap_value *v, size_t n)
{
	while (v != NULL && n-- > 0)
		v = v->next;
	return v;
}

const struct imap_value *imap_value_first(const struct imap_value *list)
{
	return list == NULL ? NULL : list->first;
}

const struct imap_value *imap_value_get(const struct imap_value *list, const char *key)
{
	const struct imap_value *v = imap_value_first(list);

	while (v != NULL && !imap_value_is(v, key))
		v = imap_value_after(v, 2);
	return imap_value_after(v, 1);
}

static bool parse_text_value(struct value_parser *p, struct imap_value *v)
{
	const struct bytes delimiters = BYTES_LIT(" ()\r\n");
	const uint8_t *start = p->in.p;
	struct fault ignored;

	if (*start == '"' || *start == '{')
		return imap_take_string(&p->in, p->arena, &v->text, &ignored);
	while (!cursor_at_end(&p->in) && bytes_find(delimiters, *p->in.p) == delimiters.n)
		p->in.p++;
	v->text = bytes_make(start, (size_t)(p->in.p - start));
	v->kind = imap_value_is(v, "NIL") ? IMAP_VALUE_NIL : IMAP_VALUE_TEXT;
	return true;
}

static bool parse_value_list(struct value_parser *p, struct imap_value *list, unsigned depth)
{
	list->kind = IMAP_VALUE_LIST;
	for (struct imap_value **at = &list->first;; at = &(*at)->next) {
		while (cursor_take(&p->in, ' ') || cursor_take(&p->in, '\r') || cursor_take(&p->in, '\n'))
			continue;
		if (cursor_at_end(&p->in))
			return depth == 0;
		if (cursor_take(&p->in, ')'))
			return depth > 0;
		if (depth == MAX_VALUE_DEPTH || ++p->count > MAX_VALUES)
			return false;
		*at = arena_zalloc(p->arena, sizeof(**at));
		list->count++;
		if (!(cursor_take(&p->in, '(') ? parse_value_list(p, *at, depth + 1) : parse_text_value(p, *at)))
			return false;
	}
}

bool imap_value_parse(struct bytes response, struct arena *a, const struct imap_value **name_r, uint64_t *number_r)
{
	struct value_parser p = { .in = cursor_of(bytes_from(response, 2)), .arena = a };
	struct imap_value *values = arena_array(a, 2, sizeof(*values));
	struct imap_response head;

	*name_r = NULL;
	*number_r = 0;
	if (!imap_response_parse(response, &head) || !head.is_untagged)
		return false;
	if (imap_response_is_status(&head)) {
		p.in = cursor_of(head.code);
		values[0] = (struct imap_value){ .text = head.word, .next = &values[1] };
		*name_r = parse_value_list(&p, &values[1], 0) ? values : NULL;
		return true;
	}
	if (!parse_value_list(&p, values, 0))
		return false;
	*name_r = imap_value_after(values->first, bytes_to_u64(head.word, UINT32_MAX, number_r));
	return true;
}
