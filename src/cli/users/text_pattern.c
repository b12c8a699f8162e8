/* text_pattern.c - each character of the pattern is kept as it was typed, in lower case and in upper case. */
#include "text_pattern.h"

#include <utf8proc.h>

#include "utf8.h"

#define LETTER_FORMS 3
#define CASE_BIT 0x20 /* of an ASCII letter */

struct letter_cases {
	struct {
		uint8_t bytes[4];
		size_t length;
	} forms[LETTER_FORMS];
};

static struct letter_cases cases_of(int32_t c)
{
	const int32_t forms[LETTER_FORMS] = { c, utf8proc_tolower(c), utf8proc_toupper(c) };
	struct letter_cases cases;

	for (size_t i = 0; i < LETTER_FORMS; i++)
		cases.forms[i].length = (size_t)utf8proc_encode_char(forms[i], cases.forms[i].bytes);
	return cases;
}

struct text_pattern text_pattern_make(struct bytes substring, struct arena *a)
{
	struct text_pattern p = { 0 };

	if (bytes_is_ascii(substring) || !utf8_is_printable(substring)) {
		uint8_t *lower = arena_alloc(a, substring.n + 1);

		bytes_lower(lower, substring);
		p.lower = bytes_make(lower, substring.n);
		return p;
	}
	p.cases = arena_array(a, substring.n, sizeof(*p.cases));
	for (; substring.n > 0; substring = bytes_from(substring, utf8_length(substring)))
		p.cases[p.count++] = cases_of((int32_t)utf8_value(substring, utf8_length(substring)));
	for (size_t i = 0; i < LETTER_FORMS; i++)
		p.may_begin[p.cases[0].forms[i].bytes[0]] = true;
	return p;
}

/* The length of the letter if the N bytes at TEXT begin with it, and otherwise 0. */
static size_t match_letter(const struct letter_cases *letter, const uint8_t *text, size_t n)
{
	for (size_t i = 0; i < LETTER_FORMS; i++) {
		const size_t length = letter->forms[i].length;
		size_t same = 0;

		while (same < length && same < n && text[same] == letter->forms[i].bytes[same])
			same++;
		if (same == length)
			return length;
	}
	return 0;
}

static bool matches_at(const struct text_pattern *p, struct bytes text, size_t at)
{
	for (size_t i = 0, length; i < p->count; i++, at += length) {
		if ((length = match_letter(&p->cases[i], text.p + at, text.n - at)) == 0)
			return false;
	}
	return true;
}

/* The texts are short, so this is faster than bytes_search_lower(). */
static bool has_ascii_pattern(struct bytes lower, struct bytes text)
{
	const uint8_t first = lower.p[0] | CASE_BIT;

	for (size_t at = 0; at + lower.n <= text.n; at++) {
		if ((text.p[at] | CASE_BIT) == first && bytes_starts_nocase(bytes_from(text, at), lower))
			return true;
	}
	return false;
}

bool text_pattern_is_in(const struct text_pattern *p, struct bytes text)
{
	if (p->count == 0)
		return p->lower.n == 0 || has_ascii_pattern(p->lower, text);
	if (bytes_is_ascii(text))
		return false;
	for (size_t at = 0; at < text.n; at++) {
		if (p->may_begin[text.p[at]] && matches_at(p, text, at))
			return true;
	}
	return false;
}
