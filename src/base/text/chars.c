/* chars.c - tests of the characters in a text. */
#include "chars.h"

#include <string.h>

size_t chars_span_alnum_or(struct bytes text, const char *symbols)
{
	size_t n = 0;

	while (n < text.n && (ascii_is_alnum(text.p[n]) || (text.p[n] != '\0' && strchr(symbols, text.p[n]) != NULL)))
		n++;
	return n;
}

bool chars_are_alnum_or(struct bytes text, const char *symbols)
{
	return chars_span_alnum_or(text, symbols) == text.n;
}

bool chars_are_visible_except(struct bytes text, const char *exceptions)
{
	for (size_t i = 0; i < text.n; i++) {
		if (text.p[i] < '!' || text.p[i] > '~' || strchr(exceptions, text.p[i]) != NULL)
			return false;
	}
	return true;
}

bool chars_have_control(struct bytes text)
{
	for (size_t i = 0; i < text.n; i++) {
		if (text.p[i] < ' ' || text.p[i] == 0x7f)
			return true;
	}
	return false;
}

bool chars_have_c0_control(struct bytes text)
{
	for (size_t i = 0; i < text.n; i++) {
		if (text.p[i] < ' ')
			return true;
	}
	return false;
}

struct bytes chars_lower(struct arena *a, struct bytes text)
{
	uint8_t *lower = (uint8_t *)arena_str(a, text);

	bytes_lower(lower, text);
	return bytes_make(lower, text.n);
}
