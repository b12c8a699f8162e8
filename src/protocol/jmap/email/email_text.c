/* email_text.c - writes strings that I-JSON allows, and decodes the bodies of parts. */
#include "email_text.h"

#include <stdlib.h>

#include "json.h"
#include "mime_syntax.h"
#include "utf8.h"

#define REPLACEMENT_CHARACTER BYTES_LIT("\xef\xbf\xbd")
#define MEASURED_PIECE (256u << 10)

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
