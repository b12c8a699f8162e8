/* mime_decode.c - transfer encodings (RFC 2045 section 6) and encoded words (RFC 2047). */
#include "mime_private.h"

/* An encoded word has at most 75 bytes (RFC 2047 section 2). Some write longer ones, but not beyond a line. */
#define ENCODED_WORD_MAX 1000
#define FOOTER_LOOKAHEAD 60  /* the bytes of a line that show whether it belongs to a footer */
#define MAX_DAMAGED_DIGITS 3 /* among those, in a line of data */

void mime_decode_escapes(struct bytes in, uint8_t mark, bool is_word, struct buffer *to)
{
	uint8_t *out = buffer_reserve(to, in.n);
	size_t n = 0;

	for (size_t i = 0; i < in.n; i++, n++) {
		if (in.p[i] == mark && bytes_read_hex(bytes_sub(in, i + 1, 2), &out[n], 1))
			i += 2;
		else
			out[n] = is_word && in.p[i] == '_' ? ' ' : in.p[i];
	}
	to->n += n;
}

/* Blanks at the end of a line are a relay's (section 6.7, rule 3). */
static void decode_quoted_printable(struct bytes in, struct buffer *to)
{
	while (in.n > 0) {
		struct bytes end, line = mime_take_line(&in, &end);
		bool is_soft;

		while (line.n > 0 && (line.p[line.n - 1] == ' ' || line.p[line.n - 1] == '\t'))
			line.n--;
		is_soft = line.n > 0 && line.p[line.n - 1] == '=';
		line.n -= is_soft;
		mime_decode_escapes(line, '=', false, to);
		if (!is_soft)
			buffer_add(to, end);
	}
}

#define DIGITS_2(c, v) [c] = (v), [(c) + 1] = (v) + 1
#define DIGITS_8(c, v) \
	DIGITS_2(c, v), DIGITS_2((c) + 2, (v) + 2), DIGITS_2((c) + 4, (v) + 4), DIGITS_2((c) + 6, (v) + 6)
#define DIGITS_26(c, v) \
	DIGITS_8(c, v), DIGITS_8((c) + 8, (v) + 8), DIGITS_8((c) + 16, (v) + 16), DIGITS_2((c) + 24, (v) + 24)

/* Each value plus 1. Comparisons would be mispredicted for most bytes. */
static const uint8_t base64_digit_values[256] = { DIGITS_26('A', 1), DIGITS_26('a', 27), DIGITS_8('0', 53),
	                                          DIGITS_2('8', 61), ['+'] = 63,         ['/'] = 64 };

static void decode_base64_digits(struct mime_decoder *d, struct bytes in, struct buffer *to)
{
	uint8_t *out = buffer_reserve(to, in.n), *p = out;
	uint32_t bits = d->bits;
	unsigned have = d->have;

	for (size_t i = 0; i < in.n; i++) {
		const uint32_t digit = base64_digit_values[in.p[i]];

		if (digit == 0) {
			have = in.p[i] == '=' ? 0 : have; /* another piece may follow the padding */
			continue;
		}
		bits = bits << 6 | (digit - 1);
		have += 6;
		if (have >= 8) {
			have -= 8;
			*p++ = (uint8_t)(bits >> have);
		}
	}
	to->n += (size_t)(p - out);
	d->bits = bits;
	d->have = have;
	d->has_data |= p > out;
}

/* Mailing lists append plain text to base64. It begins with a rule, or with words after padding or an empty line.
 * Other foreign characters are ignored, as RFC 2045 section 6.8 requires. */
static bool begins_footer(struct bytes line, bool is_after_gap)
{
	if (line.n > 1 && line.p[0] == line.p[1] && (line.p[0] == '-' || line.p[0] == '_' || line.p[0] == '*') &&
	    (line.n == 2 || base64_digit_values[line.p[2]] == 0))
		return true;
	if (!is_after_gap)
		return false;
	line = bytes_trim(bytes_sub(line, 0, bytes_find(line, '=')));
	return bytes_find(line, ' ') < line.n || bytes_find(line, ':') < line.n;
}

/* Such a line never begins a footer, and it ends one, so damage that resembles a footer does not cut off the rest. */
static bool is_full_base64_line(struct bytes start)
{
	size_t digits = 0;

	for (size_t i = 0; i < start.n; i++)
		digits += base64_digit_values[start.p[i]] != 0;
	return digits + MAX_DAMAGED_DIGITS >= FOOTER_LOOKAHEAD && bytes_search(start, BYTES_LIT("://")) == start.n;
}

static void begin_base64_line(struct mime_decoder *d, struct bytes line)
{
	const struct bytes start = bytes_sub(line, 0, FOOTER_LOOKAHEAD);

	if (d->is_in_footer || (d->has_data && begins_footer(start, d->is_after_gap)))
		d->is_in_footer = !is_full_base64_line(start);
	d->is_after_gap = true;
}

/* As mime_decode_piece(). The start of a line is left for the next piece if it is too short to be judged. */
static size_t continue_base64(struct mime_decoder *d, struct bytes in, bool is_last, struct buffer *to)
{
	(void)buffer_reserve(to, in.n);
	for (size_t at = 0; at < in.n;) {
		const struct bytes rest = bytes_from(in, at), line = bytes_sub(rest, 0, bytes_find(rest, '\n'));
		const struct bytes text = bytes_trim(line);

		if (!is_last && at > 0 && line.n == rest.n && line.n < FOOTER_LOOKAHEAD)
			return at;
		if (!d->is_in_line)
			begin_base64_line(d, line);
		if (!d->is_in_footer && text.n > 0) {
			decode_base64_digits(d, text, to);
			d->is_after_gap = text.p[text.n - 1] == '=';
		}
		d->is_in_line = line.n == rest.n;
		at += line.n + 1;
	}
	return in.n;
}

static void decode_base64(struct bytes in, struct buffer *to)
{
	(void)continue_base64(&(struct mime_decoder){ .encoding = MIME_BASE64 }, in, true, to);
}

bool mime_decode_transfer(struct bytes encoding, struct bytes in, struct buffer *to)
{
	if (bytes_equal_nocase_str(encoding, "base64"))
		decode_base64(in, to);
	else if (bytes_equal_nocase_str(encoding, "quoted-printable"))
		decode_quoted_printable(in, to);
	else
		return false;
	return true;
}

struct bytes mime_encoding_of(struct bytes body)
{
	struct cursor c = cursor_of(body);

	mime_skip_cfws(&c);
	(void)cursor_take(&c, '"');
	return mime_take_token(&c);
}

enum mime_encoding mime_part_encoding(struct bytes header)
{
	struct bytes encoding = mime_encoding_of(mime_field(header, "Content-Transfer-Encoding"));

	if (encoding.n == 0 || bytes_equal_nocase_str(encoding, "7bit") || bytes_equal_nocase_str(encoding, "8bit") ||
	    bytes_equal_nocase_str(encoding, "binary"))
		return MIME_IDENTITY;
	if (bytes_equal_nocase_str(encoding, "base64"))
		return MIME_BASE64;
	return bytes_equal_nocase_str(encoding, "quoted-printable") ? MIME_QUOTED_PRINTABLE : MIME_UNKNOWN_ENCODING;
}

/* IN has no line end. What may turn out to be the end of the line, or the start of an escape, is left. */
static size_t decode_long_line(struct bytes in, struct buffer *to)
{
	size_t n = in.n;

	while (n > 0 && (in.p[n - 1] == ' ' || in.p[n - 1] == '\t' || in.p[n - 1] == '\r'))
		n--;
	if (n > 0 && in.p[n - 1] == '=')
		n -= 1;
	else if (n > 1 && in.p[n - 2] == '=')
		n -= 2;
	if (n == 0) /* No relay pads a line with that many spaces, so they count as text. */
		n = in.n;
	mime_decode_escapes(bytes_sub(in, 0, n), '=', false, to);
	return n;
}

size_t mime_decode_piece(struct mime_decoder *d, struct bytes in, bool is_last, struct buffer *to)
{
	if (d->encoding == MIME_BASE64)
		return continue_base64(d, in, is_last, to);
	if (d->encoding == MIME_QUOTED_PRINTABLE) {
		const size_t last_end = bytes_rfind(in, '\n');

		if (!is_last && last_end == in.n)
			return decode_long_line(in, to);
		if (!is_last)
			in.n = last_end + 1;
		decode_quoted_printable(in, to);
	} else {
		buffer_add(to, in);
	}
	return in.n;
}

struct encoded_word {
	struct bytes charset, text;
	bool is_base64;
	size_t size; /* of all of it */
};

/* "=?charset?Q?text?=" at the start of IN. */
static bool read_encoded_word(struct bytes in, struct encoded_word *w)
{
	struct bytes rest = bytes_sub(in, 2, ENCODED_WORD_MAX), label;
	uint8_t encoding;

	if (!bytes_starts(in, BYTES_LIT("=?")))
		return false;
	label = bytes_sub(rest, 0, bytes_find(rest, '?'));
	w->charset = bytes_sub(label, 0, bytes_find(label, '*')); /* RFC 2231 section 5: a language may follow */
	rest = bytes_from(rest, label.n + 1);
	if (w->charset.n == 0 || rest.n < 2 || rest.p[1] != '?')
		return false;
	encoding = ascii_lower(rest.p[0]);
	rest = bytes_from(rest, 2);
	w->text = bytes_sub(rest, 0, bytes_search(rest, BYTES_LIT("?=")));
	w->is_base64 = encoding == 'b';
	w->size = 2 + label.n + 3 + w->text.n + 2;
	return w->text.n < rest.n && (encoding == 'q' || encoding == 'b');
}

/* Words of one charset that follow each other are converted together: senders cut them in the middle of characters. */
void charset_decode_header(struct bytes body, struct buffer *to)
{
	struct buffer joined = { 0 };
	struct bytes charset = BYTES_NONE;
	size_t plain = 0;

	for (size_t i = 0; i < body.n;) {
		struct encoded_word w;
		struct bytes between;

		if (body.p[i] != '=' || !read_encoded_word(bytes_from(body, i), &w)) {
			i++;
			continue;
		}
		between = bytes_sub(body, plain, i - plain);
		/* Blanks between two encoded words are not part of the text. */
		if (charset.n > 0 && bytes_trim(between).n == 0)
			between.n = 0;
		if (between.n > 0 || !bytes_equal_nocase(charset, w.charset)) {
			charset_to_utf8(charset, buffer_bytes(&joined), to);
			charset_to_utf8(BYTES_NONE, between, to);
			buffer_clear(&joined);
		}
		charset = w.charset;
		if (w.is_base64)
			decode_base64(w.text, &joined);
		else
			mime_decode_escapes(w.text, '=', true, &joined);
		plain = i += w.size;
	}
	charset_to_utf8(charset, buffer_bytes(&joined), to);
	charset_to_utf8(BYTES_NONE, bytes_from(body, plain), to);
	buffer_fini(&joined);
}
