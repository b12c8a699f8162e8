/* mime_loose.c - an ASCII text is only copied if it has the longest word of a phrase, so most are searched in place. */
#include "mime_loose.h"

#include <utf8proc.h>

#include "mime_private.h"

/* The accents of Latin, Greek and Cyrillic, the optional vowels of Hebrew and Arabic, and Arabic's stretching stroke.
 * The marks of other scripts, such as Thai or Japanese, are never left out in writing. */
static bool is_optional_mark(int32_t c)
{
	return c == 0x640 || (c >= 0x300 && c <= 0x6ff && utf8proc_category(c) == UTF8PROC_CATEGORY_MN);
}

/* NULL: C stays. */
static const char *simple_spelling(int32_t c)
{
	static const struct {
		int32_t letter;
		char spelling[4];
	} undecomposed[] = { { 0xe6, "ae" }, { 0xf0, "d" },  { 0xf8, "o" },   { 0xfe, "th" }, { 0x111, "d" },
		             { 0x127, "h" }, { 0x142, "l" }, { 0x153, "oe" }, { 0x167, "t" }, { 0x2bc, "'" } };
	const utf8proc_category_t category = utf8proc_category(c);

	for (size_t i = 0; c < 0x300 && i < sizeof(undecomposed) / sizeof(undecomposed[0]); i++) {
		if (c == undecomposed[i].letter)
			return undecomposed[i].spelling;
	}
	if (category == UTF8PROC_CATEGORY_PD)
		return "-";
	/* The section sign is a symbol to its readers. */
	if (category >= UTF8PROC_CATEGORY_PS && category <= UTF8PROC_CATEGORY_PO && c != 0xa7)
		return "'";
	return is_optional_mark(c) ? "" : NULL;
}

void mime_simplify(struct bytes folded, struct buffer *to)
{
	size_t copied = 0;

	for (size_t at = 0, n; at < folded.n; at += n) {
		utf8proc_int32_t c = 0;
		const utf8proc_ssize_t length = folded.p[at] < 0x80
		                                        ? 0
		                                        : utf8proc_iterate(folded.p + at,
		                                                           (utf8proc_ssize_t)(folded.n - at), &c);
		const char *spelling = length > 0 ? simple_spelling(c) : NULL;

		n = length > 0 ? (size_t)length : 1;
		if (spelling == NULL)
			continue;
		buffer_add(to, bytes_sub(folded, copied, at - copied));
		buffer_add_str(to, spelling);
		copied = at + n;
	}
	buffer_add(to, bytes_from(folded, copied));
}

bool mime_separates_words(uint8_t c)
{
	static const bool is_punctuation[256] = {
		['!'] = true, ['"'] = true, ['\''] = true, ['('] = true, [')'] = true, ['*'] = true,
		[','] = true, ['-'] = true, ['.'] = true,  ['/'] = true, [':'] = true, [';'] = true,
		['?'] = true, ['['] = true, [']'] = true,  ['{'] = true, ['}'] = true,
	};

	return is_punctuation[c] || mime_is_space(c) || c == '\v' || c == '\f';
}

static struct bytes trim_separators(struct bytes text)
{
	while (text.n > 0 && mime_separates_words(text.p[text.n - 1]))
		text.n--;
	while (text.n > 0 && mime_separates_words(text.p[0]))
		text = bytes_from(text, 1);
	return text;
}

void mime_add_words(struct bytes simplified, struct buffer *to)
{
	const struct bytes text = trim_separators(simplified);
	uint8_t *out = buffer_reserve(to, text.n);
	bool is_in_word = false;
	size_t n = 0;

	for (size_t i = 0; i < text.n; i++) {
		const bool separates = mime_separates_words(text.p[i]);

		out[n] = separates ? ' ' : text.p[i];
		n += is_in_word || !separates;
		is_in_word = !separates;
	}
	to->n += n;
}

static void simplify_typed(struct bytes typed, struct buffer *to)
{
	struct buffer folded = { 0 };

	(void)mime_fold_key(typed, BYTES_NONE, &folded);
	mime_simplify(buffer_bytes(&folded), to);
	buffer_fini(&folded);
}

void mime_loose_key(struct bytes typed, struct buffer *to)
{
	struct buffer all = { 0 };
	struct bytes core;
	bool is_phrase;

	simplify_typed(typed, &all);
	core = trim_separators(buffer_bytes(&all));
	is_phrase = bytes_find(core, ' ') < core.n;
	if (core.n == 0)
		buffer_add(to, buffer_bytes(&all));
	else if (!is_phrase && all.p[0] == '.' && core.p == all.p + 1)
		buffer_add(to, bytes_make(all.p, core.n + 1));
	else if (!is_phrase && bytes_find(core, '@') < core.n)
		buffer_add(to, core);
	else
		mime_add_words(core, to);
	buffer_fini(&all);
}

bool mime_has_words(struct bytes typed)
{
	struct buffer all = { 0 };
	bool has;

	simplify_typed(typed, &all);
	has = trim_separators(buffer_bytes(&all)).n > 0;
	buffer_fini(&all);
	return has;
}

/* mime_text_fn. */
static bool contains_loosely(void *arg, struct bytes text, unsigned what)
{
	const struct mime_sought *s = arg;
	struct buffer simplified = { 0 }, words = { 0 };
	bool has;

	if ((what & MIME_TEXT_ASCII) == 0) {
		mime_simplify(text, &simplified);
		text = buffer_bytes(&simplified);
	}
	has = mime_has_string(text, s->word, what);
	if (has && s->word.n < s->key.n && !mime_has_string(text, s->key, what)) {
		mime_add_words(text, &words);
		has = mime_has_string(buffer_bytes(&words), s->key, what);
	}
	buffer_fini(&simplified);
	buffer_fini(&words);
	return has;
}

bool mime_loose_contains(struct bytes folded, struct bytes key)
{
	struct mime_sought s = mime_sought_of(key);

	return contains_loosely(&s, folded, bytes_is_ascii(folded) ? MIME_TEXT_ASCII : 0);
}

bool mime_loose_header(struct bytes header, struct bytes name, struct bytes key)
{
	return mime_search_header(header, name, key, contains_loosely);
}

bool mime_loose_text(struct bytes message, const struct mime_limits *limits, struct bytes key, bool with_headers)
{
	struct mime_sought s = mime_sought_of(key);

	return mime_each_text(message, limits, with_headers, contains_loosely, &s);
}
