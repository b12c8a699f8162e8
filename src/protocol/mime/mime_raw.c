/* mime_raw.c - the charset of the body is the first one that a part names, unless it needs no conversion or does not
 * extend ASCII. So a conversion never adds or removes a line. */
#include "mime_raw.h"

#include "mime_envelope.h"
#include "mime_private.h"
#include "utf8.h"

#define MAX_RAW_LINES 100 /* that are converted, because each needs a call of iconv */

bool mime_is_raw(struct bytes text)
{
	if (bytes_is_ascii(text))
		return false;
	for (size_t i = 0, n; i < text.n; i += n) {
		n = text.p[i] < 0x80 ? 1 : utf8_valid(bytes_from(text, i));
		if (n == 0)
			return true;
	}
	return false;
}

bool mime_raw_exceeds_limit(struct bytes text)
{
	size_t count = 0;

	if (!mime_is_raw(text))
		return false;
	while (text.n > 0)
		count += mime_is_raw(mime_take_line(&text, NULL));
	return count > MAX_RAW_LINES;
}

/* Of PART and its descendants, without attached messages. Empty: they name none but ASCII and UTF-8. */
static struct bytes first_body_charset(const struct mime_part *part, struct arena *a)
{
	struct bytes label = bytes_trim(mime_param(&part->params, "charset", a));

	if (charset_of(label).kind == CHARSET_UTF8)
		label = BYTES_NONE;
	for (const struct mime_part *c = part->children; part->is_multipart && label.n == 0 && c != NULL; c = c->next)
		label = first_body_charset(c, a);
	return label;
}

struct bytes mime_raw_by_parts(struct bytes text, const struct mime_part *root, struct arena *a)
{
	const struct bytes label = root != NULL && mime_is_raw(text) ? first_body_charset(root, a) : BYTES_NONE;
	struct buffer utf8 = { 0 };

	if (label.n == 0 || !charset_keeps_ascii(label) || charset_of(label).kind == CHARSET_WINDOWS_1252)
		return text;
	for (unsigned left = MAX_RAW_LINES; text.n > 0;) {
		struct bytes end;
		const struct bytes line = mime_take_line(&text, &end);
		const bool is_raw = left > 0 && mime_is_raw(line);
		const size_t start = utf8.n;

		left -= is_raw;
		if (!is_raw || !charset_to_utf8(label, line, &utf8)) {
			utf8.n = start;
			buffer_add(&utf8, line);
		}
		buffer_add(&utf8, end);
	}
	return arena_adopt(a, &utf8);
}

struct bytes mime_raw_by_structure(struct bytes text, struct bytes structure, struct arena *a)
{
	return mime_is_raw(text) ? mime_raw_by_parts(text, bodystructure_read(mime_blob_bodystructure(structure), a), a)
	                         : text;
}

struct bytes mime_raw_header(struct bytes message, const struct mime_limits *limits, struct arena *a)
{
	const struct bytes header = mime_header_of(message);

	return mime_is_raw(header) ? mime_raw_by_parts(header, mime_parse(message, limits, a), a) : header;
}
