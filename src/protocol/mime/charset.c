/* charset.c - text of any charset to UTF-8. */
#include <utf8proc.h>

#include <string.h>

#include "charset_iconv.h"
#include "mime_private.h"
#include "utf8.h"

#define ESC 0x1b

/* 0x80 to 0x9f in windows-1252; what is not in use there stays as it is. The rest is Latin-1. */
static const uint16_t windows_1252[32] = {
	0x20ac, 0x81,   0x201a, 0x192,  0x201e, 0x2026, 0x2020, 0x2021, 0x2c6,  0x2030, 0x160,
	0x2039, 0x152,  0x8d,   0x17d,  0x8f,   0x90,   0x2018, 0x2019, 0x201c, 0x201d, 0x2022,
	0x2013, 0x2014, 0x2dc,  0x2122, 0x161,  0x203a, 0x153,  0x9d,   0x17e,  0x178,
};

void charset_add_character(struct buffer *to, uint32_t c)
{
	if (c >= 0x80 && c <= 0x9f)
		c = windows_1252[c - 0x80];
	to->n += (size_t)utf8proc_encode_char((utf8proc_int32_t)c, buffer_reserve(to, 4));
}

/* How many of the N bytes at P are ASCII, up to the first that is not. */
static size_t count_ascii(const uint8_t *p, size_t n)
{
	size_t count = 0;

	for (uint64_t word; n - count >= sizeof(word); count += sizeof(word)) {
		memcpy(&word, p + count, sizeof(word));
		if ((word & 0x8080808080808080ull) != 0)
			break;
	}
	while (count < n && p[count] < 0x80)
		count++;
	return count;
}

/* IN is windows-1252, but for what is valid UTF-8 if it MAY_BE_UTF8. This and the functions below return false
 * if IN is malformed. */
static bool add_western(struct buffer *to, struct bytes in, bool may_be_utf8)
{
	bool is_valid = true;
	size_t i = 0;

	while (i < in.n) {
		size_t start = i, n = 1;

		while (i < in.n && n > 0) {
			n = in.p[i] < 0x80 ? count_ascii(in.p + i, in.n - i)
			    : may_be_utf8  ? utf8_valid(bytes_from(in, i))
			                   : 0;
			i += n;
		}
		buffer_add(to, bytes_sub(in, start, i - start));
		if (i < in.n) {
			charset_add_character(to, in.p[i++]);
			is_valid = !may_be_utf8;
		}
	}
	return is_valid;
}

/* iconv takes code points for UTF-8 that are none, so what comes from it is looked at, too. */
static bool add_converted(struct buffer *to, struct bytes name, struct bytes in)
{
	struct buffer made = { 0 };
	bool is_malformed = false;
	const bool is_known = charset_iconv(name, in, &made, &is_malformed);
	const bool is_utf8 = add_western(to, is_known ? buffer_bytes(&made) : in, true);

	buffer_fini(&made);
	return is_known && is_utf8 && !is_malformed;
}

static bool is_jis_byte(uint8_t c)
{
	return c > ' ' && c < 0x7f;
}

static void add_shift_jis(struct buffer *to, uint8_t row, uint8_t cell)
{
	unsigned number = (row - 0x21u) * 94 + cell - 0x21u, lead = number / 188, trail = number % 188;

	buffer_add_u8(to, (uint8_t)(lead + (lead < 0x1f ? 0x81 : 0xc1)));
	buffer_add_u8(to, (uint8_t)(trail + (trail < 0x3f ? 0x40 : 0x41)));
}

/* ISO-2022-JP as Windows writes it has circled digits, more kanji and half-width kana. iconv knows them in Shift_JIS
 * only, so it takes that way. */
static bool add_jis(struct buffer *to, struct bytes in)
{
	enum { ASCII, KANA, KANJI } set = ASCII;
	struct buffer shifted = { 0 };
	bool is_valid;

	for (size_t i = 0; i < in.n; i++) {
		uint8_t c = in.p[i];

		if (c == ESC && in.n - i > 2 && (in.p[i + 1] == '$' || in.p[i + 1] == '(')) {
			set = in.p[i + 1] == '$' ? KANJI : in.p[i + 2] == 'I' ? KANA : ASCII;
			i += 2;
		} else if (set == KANJI && is_jis_byte(c) && in.n - i > 1 && is_jis_byte(in.p[i + 1])) {
			add_shift_jis(&shifted, c, in.p[++i]);
		} else {
			buffer_add_u8(&shifted, set == KANA && c > ' ' && c < 0x60 ? c | 0x80 : c);
		}
	}
	is_valid = add_converted(to, BYTES_LIT("CP932"), buffer_bytes(&shifted));
	buffer_fini(&shifted);
	return is_valid;
}

static bool begins_hong_kong_pair(uint8_t c)
{
	return c > 0x80 && (c < 0xa1 || (c >= 0xc6 && c <= 0xc8) || c >= 0xfa);
}

/* iconv's BIG5-HKSCS lacks signs of its BIG5, and has others for some: it gets only the rows that it adds to. */
static bool add_big5(struct buffer *to, struct bytes hong_kong, struct bytes in)
{
	bool is_valid = true;

	while (in.n > 0) {
		bool is_hong_kong = begins_hong_kong_pair(in.p[0]);
		size_t n = 0;

		while (n < in.n && begins_hong_kong_pair(in.p[n]) == is_hong_kong)
			n += in.p[n] > 0x80 ? 2 : 1;
		is_valid &= add_converted(to, is_hong_kong ? hong_kong : BYTES_LIT("BIG5"), bytes_sub(in, 0, n));
		in = bytes_from(in, n);
	}
	return is_valid;
}

/* A byte order mark counts more than the label. */
static bool add_utf16(struct buffer *to, struct bytes name, struct bytes in)
{
	if (bytes_starts(in, BYTES_LIT("\xfe\xff")))
		return add_converted(to, BYTES_LIT("UTF-16BE"), bytes_from(in, 2));
	if (bytes_starts(in, BYTES_LIT("\xff\xfe")))
		return add_converted(to, BYTES_LIT("UTF-16LE"), bytes_from(in, 2));
	return add_converted(to, name, in);
}

bool charset_is_known(struct bytes label)
{
	return label.n > 0 && (charset_of(label).kind != CHARSET_OTHER || charset_iconv_knows(label));
}

bool charset_keeps_ascii(struct bytes label)
{
	return charset_of(label).kind <= CHARSET_ABOVE_ASCII;
}

bool charset_to_utf8(struct bytes label, struct bytes in, struct buffer *to)
{
	struct charset c = charset_of(label);

	switch (c.kind) {
	case CHARSET_UTF8:
	case CHARSET_WINDOWS_1252:
		return add_western(to, in, c.kind == CHARSET_UTF8);
	case CHARSET_BIG5:
		return add_big5(to, c.iconv_name, in);
	case CHARSET_JIS:
		return add_jis(to, in);
	case CHARSET_UTF16:
		return add_utf16(to, c.iconv_name, in);
	case CHARSET_ABOVE_ASCII:
	case CHARSET_OTHER:
		break;
	}
	return add_converted(to, c.iconv_name, in);
}
