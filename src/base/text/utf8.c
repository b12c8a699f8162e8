/* utf8.c - characters of UTF-8, byte by byte. */
#include "utf8.h"

size_t utf8_valid(struct bytes text)
{
	uint8_t c = text.p[0];
	size_t n = c < 0x80 ? 1 : c >= 0xc2 && c < 0xe0 ? 2 : c >= 0xe0 && c < 0xf0 ? 3 : c >= 0xf0 && c < 0xf5 ? 4 : 0;

	if (n == 0 || text.n < n)
		return 0;
	for (size_t i = 1; i < n; i++) {
		if ((text.p[i] & 0xc0) != 0x80)
			return 0;
	}
	if ((c == 0xe0 && text.p[1] < 0xa0) || (c == 0xed && text.p[1] >= 0xa0) || (c == 0xf0 && text.p[1] < 0x90) ||
	    (c == 0xf4 && text.p[1] >= 0x90))
		return 0;
	return n;
}

bool utf8_is_printable(struct bytes text)
{
	for (size_t i = 0, n; i < text.n; i += n) {
		n = utf8_valid(bytes_from(text, i));
		if (n == 0 || text.p[i] < ' ' || text.p[i] == 0x7f)
			return false;
	}
	return true;
}

size_t utf8_length(struct bytes text)
{
	uint8_t c = text.p[0];
	size_t n = c < 0xc0 ? 1 : c < 0xe0 ? 2 : c < 0xf0 ? 3 : 4;

	return n < text.n ? n : text.n;
}

uint32_t utf8_value(struct bytes text, size_t n)
{
	uint32_t v = n == 1 ? text.p[0] : text.p[0] & (0xffu >> (n + 1));

	for (size_t i = 1; i < n; i++)
		v = v << 6 | (text.p[i] & 0x3fu);
	return v;
}

bool utf8_is_control(uint32_t c)
{
	return c < ' ' || (c >= 0x7f && c < 0xa0);
}

bool utf8_disturbs_line(uint32_t c)
{
	return utf8_is_control(c) || (c >= 0x2028 && c <= 0x202e) || (c >= 0x2066 && c <= 0x2069);
}

void utf8_add_latin1(struct buffer *to, uint8_t c)
{
	if (c < 0x80) {
		buffer_add_u8(to, c);
	} else {
		buffer_add_u8(to, (uint8_t)(0xc0 | c >> 6));
		buffer_add_u8(to, (uint8_t)(0x80 | (c & 0x3f)));
	}
}

size_t utf8_valid_prefix(struct bytes text)
{
	size_t at = 0, n;

	while (at < text.n && (n = utf8_valid(bytes_from(text, at))) > 0)
		at += n;
	return at;
}
