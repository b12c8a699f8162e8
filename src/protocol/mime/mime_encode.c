/* mime_encode.c - encoded words and the sections of parameters never split a character. */
#include "mime_encode.h"

#include <stdlib.h>

#include "base64.h"
#include "mime_syntax.h"
#include "utc.h"

#define WORD_BYTES 39      /* in an encoded word, which then fits behind "Subject: " */
#define PARAMETER_BYTES 18 /* in one section of a parameter */

struct bytes mime_cut(struct bytes text, size_t max)
{
	for (int i = 0; i < 3 && max > 0 && max < text.n && (text.p[max] & 0xc0) == 0x80; i++)
		max--;
	return bytes_sub(text, 0, max);
}

void mime_encode_escape(struct buffer *to, uint8_t mark, uint8_t c)
{
	static const uint8_t digits[] = "0123456789ABCDEF";
	const uint8_t escape[] = { mark, digits[c >> 4], digits[c & 15] };

	buffer_add(to, bytes_make(escape, sizeof(escape)));
}

void mime_encode_without_controls(struct buffer *to, struct bytes text, const char *line_end)
{
	for (size_t i = 0; i < text.n; i++) {
		uint8_t c = text.p[i];

		if (c == '\r' || c == '\n') {
			buffer_add_str(to, line_end);
			i += c == '\r' && i + 1 < text.n && text.p[i + 1] == '\n';
		} else if (c == '\t' || (c >= ' ' && c != 127)) {
			buffer_add_u8(to, c);
		}
	}
}

bool mime_has_long_line(struct bytes text)
{
	while (text.n > 0) {
		if (mime_take_line(&text, NULL).n > MIME_LINE_LIMIT)
			return true;
	}
	return false;
}

void mime_encode_words(struct buffer *to, struct bytes text, const char *line_end)
{
	while (text.n > 0) {
		struct bytes piece = mime_cut(text, WORD_BYTES);

		text = bytes_from(text, piece.n);
		buffer_add_str(to, " =?UTF-8?B?");
		base64_encode(to, piece);
		buffer_addf(to, "?=%s", text.n > 0 ? line_end : "");
	}
}

void mime_encode_folded(struct buffer *to, struct bytes text, size_t column)
{
	for (size_t start = 0, end = 0; start < text.n; start = end) {
		while (end < text.n && (text.p[end] == ' ' || text.p[end] == '\t'))
			end++;
		while (end < text.n && text.p[end] != ' ')
			end++;
		column += end - start;
		if (start > 0 && column > MIME_LINE_WANTED) {
			buffer_add_str(to, "\r\n");
			column = end - start;
		}
		buffer_add(to, bytes_sub(text, start, end - start));
	}
}

void mime_encode_parameter(struct buffer *to, struct bytes name, struct bytes value)
{
	const bool has_sections = value.n > PARAMETER_BYTES;

	for (size_t section = 0; section == 0 || value.n > 0; section++) {
		struct bytes piece = mime_cut(value, PARAMETER_BYTES);

		value = bytes_from(value, piece.n);
		buffer_addf(to, "; %.*s*", BYTES_FMT(name));
		if (has_sections)
			buffer_addf(to, "%zu*", section);
		buffer_add_str(to, section == 0 ? "=utf-8''" : "=");
		for (size_t i = 0; i < piece.n; i++) {
			if (ascii_is_alnum(piece.p[i]) || piece.p[i] == '.' || piece.p[i] == '-')
				buffer_add_u8(to, piece.p[i]);
			else
				mime_encode_escape(to, '%', piece.p[i]);
		}
	}
}

void mime_encode_quoted_printable(struct buffer *to, struct bytes line)
{
	size_t start = to->n;

	for (size_t i = 0; i < line.n; i++) {
		uint8_t c = line.p[i];

		if (to->n - start + 3 >= MIME_LINE_WANTED) {
			buffer_add_str(to, "=\r\n");
			start = to->n;
		}
		if (c > 126 || c == '=' || (c < ' ' && c != '\t') || (c <= ' ' && i + 1 == line.n))
			mime_encode_escape(to, '=', c);
		else
			buffer_add_u8(to, c);
	}
}

void mime_encode_base64(struct buffer *to, struct bytes content)
{
	const size_t line_bytes = MIME_LINE_WANTED / 4 * 3;

	for (; content.n > 0; content = bytes_from(content, line_bytes)) {
		base64_encode(to, bytes_sub(content, 0, line_bytes));
		buffer_add_str(to, "\r\n");
	}
}

void mime_encode_date(struct buffer *to, int64_t seconds, int zone)
{
	char text[UTC_TEXT];

	utc_text(seconds + zone * 60, "%a, %d %b %4Y %H:%M:%S", text);
	buffer_addf(to, "%s %c%02d%02d", text, zone < 0 ? '-' : '+', abs(zone) / 60, abs(zone) % 60);
}
