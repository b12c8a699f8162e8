/* email_text.c - unlike searching, JMAP decodes only the encoded words that are well formed and stand alone. */
#include "email_text.h"

#include <stdlib.h>

#include <utf8proc.h>

#include "json.h"
#include "mime_syntax.h"
#include "utf8.h"

#define REPLACEMENT_CHARACTER BYTES_LIT("\xef\xbf\xbd")
#define MEASURED_PIECE (256u << 10)
#define MAX_COMBINING_MARKS 30 /* in a row, as in Unicode's Stream-Safe Text Format */

/* I-JSON does not allow these (RFC 7493 section 2.1). */
static bool is_noncharacter(uint32_t c)
{
	return (c >= 0xfdd0 && c <= 0xfdef) || (c & 0xfffe) == 0xfffe;
}

/* The number of bytes at the start of TEXT that need no replacement. */
static size_t clean_prefix(struct bytes text)
{
	size_t i = 0;

	while (i < text.n && text.p[i] != '\0') {
		const size_t n = text.p[i] < 0x80 ? 1 : utf8_valid(bytes_from(text, i));

		if (n == 0 || (n > 2 && is_noncharacter(utf8_value(bytes_from(text, i), n))))
			break;
		i += n;
	}
	return i;
}

static void add_clean(struct buffer *to, struct bytes text)
{
	while (text.n > 0) {
		const size_t n = clean_prefix(text);
		size_t skipped = 0;

		buffer_add(to, bytes_sub(text, 0, n));
		text = bytes_from(text, n);
		if (text.n > 0 && text.p[0] != '\0') {
			buffer_add(to, REPLACEMENT_CHARACTER);
			skipped = utf8_valid(text);
		}
		text = bytes_from(text, skipped > 0 ? skipped : 1);
	}
}

void email_write_string(struct buffer *to, struct bytes text)
{
	struct buffer clean = { 0 };

	if (clean_prefix(text) < text.n) {
		add_clean(&clean, text);
		text = buffer_bytes(&clean);
	}
	json_add_text(to, text);
	buffer_fini(&clean);
}

void email_write_optional(struct buffer *to, struct bytes text)
{
	if (text.n > 0)
		email_write_string(to, text);
	else
		buffer_add_str(to, "null");
}

/* ---- the Text form ---- */

/* Whether all of WORD is an encoded word with a known charset. */
static bool is_encoded_word(struct bytes word)
{
	struct bytes label, rest;

	if (!bytes_starts(word, BYTES_LIT("=?")) || !bytes_ends(word, BYTES_LIT("?=")))
		return false;
	rest = bytes_from(bytes_sub(word, 0, word.n - 2), 2);
	label = bytes_cut(&rest, '?');
	if (rest.n < 2 || (ascii_lower(rest.p[0]) != 'q' && ascii_lower(rest.p[0]) != 'b') || rest.p[1] != '?')
		return false;
	rest = bytes_from(rest, 2);
	return bytes_find(rest, '?') == rest.n && charset_is_known(bytes_sub(label, 0, bytes_find(label, '*')));
}

/* The offset of the first byte from AT on that is white space, or with IS_SPACE false that is not. */
static size_t find_space(struct bytes text, size_t at, bool is_space)
{
	while (at < text.n && (text.p[at] == ' ' || text.p[at] == '\t') != is_space)
		at++;
	return at;
}

/* The end of the encoded words that begin at AT; AT if there are none. */
static size_t skip_encoded_words(struct bytes text, size_t at)
{
	for (;;) {
		const size_t start = find_space(text, at, false), end = find_space(text, start, true);

		if (!is_encoded_word(bytes_sub(text, start, end - start)))
			return at;
		at = end;
	}
}

/* Append the decoded WORDS without control characters. */
static void add_encoded_words(struct buffer *to, struct bytes words)
{
	size_t n = to->n;

	charset_decode_header(words, to);
	for (size_t i = n; i < to->n; i++) {
		if (to->p[i] == 0xc2 && i + 1 < to->n && to->p[i + 1] < 0xa0)
			i++;
		else if (to->p[i] >= ' ' && to->p[i] != 0x7f)
			to->p[n++] = to->p[i];
	}
	to->n = n;
}

static void add_unfolded_text(struct buffer *to, struct bytes text)
{
	size_t plain = 0;

	for (size_t at = 0; at < text.n; at = find_space(text, find_space(text, at, true), false)) {
		const size_t end = text.p[at] == '=' ? skip_encoded_words(text, at) : at;

		if (end == at)
			continue;
		(void)charset_to_utf8(BYTES_NONE, bytes_sub(text, plain, at - plain), to);
		add_encoded_words(to, bytes_sub(text, at, end - at));
		plain = at = end;
	}
	(void)charset_to_utf8(BYTES_NONE, bytes_from(text, plain), to);
}

static bool has_too_many_marks(struct bytes text)
{
	size_t marks = 0;

	for (size_t n; marks <= MAX_COMBINING_MARKS && text.n > 0 && (n = utf8_valid(text)) > 0;
	     text = bytes_from(text, n)) {
		const utf8proc_category_t kind = n > 1 ? utf8proc_category((utf8proc_int32_t)utf8_value(text, n))
		                                       : UTF8PROC_CATEGORY_CN;

		marks = kind == UTF8PROC_CATEGORY_MN || kind == UTF8PROC_CATEGORY_MC ? marks + 1 : 0;
	}
	return marks > MAX_COMBINING_MARKS;
}

/* Convert TEXT from the offset FROM on to NFC. utf8proc sorts a run of combining marks in quadratic time, so a text
 * with a long run stays as it is. */
static void compose_characters(struct buffer *text, size_t from)
{
	const struct bytes given = bytes_from(buffer_bytes(text), from);
	utf8proc_uint8_t *composed = NULL;
	utf8proc_ssize_t n;

	if (bytes_is_ascii(given) || has_too_many_marks(given))
		return;
	n = utf8proc_map(given.p, (utf8proc_ssize_t)given.n, &composed, UTF8PROC_STABLE | UTF8PROC_COMPOSE);
	if (n >= 0) {
		text->n = from;
		buffer_add(text, bytes_make(composed, (size_t)n));
	}
	free(composed);
}

void email_decode_text(struct bytes body, struct buffer *to)
{
	const size_t start = to->n;
	struct buffer unfolded = { 0 };
	uint8_t *out = buffer_reserve(&unfolded, body.n);

	for (size_t i = 0; i < body.n; i++) {
		const uint8_t c = body.p[i];

		if (c != '\r' && c != '\n' && c != '\0' && (c != ' ' || unfolded.n > 0))
			out[unfolded.n++] = c;
	}
	add_unfolded_text(to, buffer_bytes(&unfolded));
	compose_characters(to, start);
	buffer_fini(&unfolded);
}

/* ---- the content of parts ---- */

struct bytes email_entity(struct bytes message, const struct mime_part *part)
{
	return bytes_sub(message, part->header_off, part->header_len + part->body_len);
}

bool email_decode_entity(struct bytes entity, struct buffer *to)
{
	const struct bytes header = mime_header_of(entity);
	const enum mime_encoding encoding = mime_part_encoding(header);
	struct mime_decoder d = { .encoding = encoding == MIME_UNKNOWN_ENCODING ? MIME_IDENTITY : encoding };

	(void)mime_decode_piece(&d, bytes_from(entity, header.n), true, to);
	return encoding != MIME_UNKNOWN_ENCODING;
}

size_t email_decoded_size(struct bytes entity)
{
	const struct bytes header = mime_header_of(entity);
	struct mime_decoder d = { .encoding = mime_part_encoding(header) };
	struct bytes rest = bytes_from(entity, header.n);
	struct buffer piece = { 0 };
	size_t size = 0;

	if (d.encoding == MIME_IDENTITY || d.encoding == MIME_UNKNOWN_ENCODING)
		return rest.n;
	while (rest.n > 0) {
		/* Cutting a long line of quoted-printable could change its size. */
		const struct bytes in = d.encoding == MIME_BASE64 ? bytes_sub(rest, 0, MEASURED_PIECE) : rest;

		rest = bytes_from(rest, mime_decode_piece(&d, in, in.n == rest.n, &piece));
		size += piece.n;
		buffer_clear(&piece);
	}
	buffer_fini(&piece);
	return size;
}

static void remove_carriage_returns(struct buffer *text)
{
	size_t n = 0;

	for (size_t i = 0; i < text->n; i++) {
		if (text->p[i] != '\r' || i + 1 == text->n || text->p[i + 1] != '\n')
			text->p[n++] = text->p[i];
	}
	text->n = n;
}

/* The size at which TEXT, which is longer than MAX, ends neither within a character nor within a tag. */
static size_t truncated_size(struct bytes text, size_t max, bool is_html)
{
	size_t tag;

	while (max > 0 && (text.p[max] & 0xc0) == 0x80)
		max--;
	text.n = max;
	tag = is_html ? bytes_rfind(text, '<') : max;
	return bytes_find(bytes_from(text, tag), '>') == max - tag ? tag : max;
}

struct email_body_value email_body_value_of(struct bytes message, const struct mime_part *part, uint64_t max_bytes)
{
	struct email_body_value v = { 0 };
	struct buffer utf8 = { 0 };
	struct arena a = { 0 };
	const struct bytes charset = bytes_trim(mime_param(&part->params, "charset", &a));

	v.is_exact = email_decode_entity(email_entity(message, part), &v.text);
	v.is_exact &= charset_to_utf8(charset, buffer_bytes(&v.text), &utf8);
	buffer_clear(&v.text);
	add_clean(&v.text, buffer_bytes(&utf8));
	buffer_fini(&utf8);
	remove_carriage_returns(&v.text);
	v.is_truncated = max_bytes > 0 && v.text.n > max_bytes;
	if (v.is_truncated)
		v.text.n = truncated_size(buffer_bytes(&v.text), max_bytes,
		                          bytes_equal_nocase_str(part->subtype, "html"));
	arena_fini(&a);
	return v;
}
