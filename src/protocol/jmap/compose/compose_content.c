/* compose_content.c - chooses the transfer encoding. A blob is decoded to the same bytes again, unless it is a message
 * with bare line feeds. */
#include "compose_content.h"

#include "mime_encode.h"
#include "mime_line_ends.h"
#include "mime_syntax.h"

static enum content_domain domain_of_content(struct bytes content)
{
	const bool is_ascii = bytes_is_ascii(content);

	while (content.n > 0) {
		struct bytes end;
		const struct bytes line = mime_take_line(&content, &end);

		if (end.n == 1 || line.n > MIME_LINE_LIMIT || bytes_find(line, '\r') < line.n ||
		    bytes_find(line, '\0') < line.n)
			return CONTENT_BINARY;
	}
	return is_ascii ? CONTENT_7BIT : CONTENT_8BIT;
}

static void write_content_lines(struct buffer *to, struct bytes text, void (*write_line)(struct buffer *, struct bytes))
{
	while (text.n > 0) {
		struct bytes end;

		write_line(to, mime_take_line(&text, &end));
		buffer_add_str(to, end.n > 0 ? "\r\n" : "");
	}
}

/* Quoted-printable adds two bytes for each of these, and base64 one for every three bytes. */
static bool suits_quoted_printable(struct bytes text)
{
	size_t escaped = 0;

	for (size_t i = 0; i < text.n; i++)
		escaped += text.p[i] > 126 || text.p[i] == '=' || text.p[i] < '\t';
	return escaped <= text.n / 6;
}

const char *compose_domain_field(enum content_domain domain)
{
	static const char *const fields[] = { "", "Content-Transfer-Encoding: 8bit\r\n",
		                              "Content-Transfer-Encoding: binary\r\n" };

	return fields[domain];
}

enum content_domain compose_content(struct buffer *to, struct bytes content, bool is_text, bool is_message)
{
	struct buffer converted = { 0 };
	enum content_domain domain;

	is_message = is_message && bytes_find(content, '\0') == content.n; /* the store accepts no NUL */
	if ((is_text || is_message) && mime_count_bare_lf(content) > 0) {
		write_content_lines(&converted, content, buffer_add);
		content = buffer_bytes(&converted);
	}
	domain = domain_of_content(content);
	if (domain == CONTENT_7BIT || is_message) {
		buffer_addf(to, "%s\r\n", compose_domain_field(domain));
		buffer_add(to, content);
	} else if (is_text && suits_quoted_printable(content)) {
		buffer_add_str(to, "Content-Transfer-Encoding: quoted-printable\r\n\r\n");
		write_content_lines(to, content, mime_encode_quoted_printable);
	} else {
		buffer_add_str(to, "Content-Transfer-Encoding: base64\r\n\r\n");
		mime_encode_base64(to, content);
	}
	buffer_fini(&converted);
	return is_message ? domain : CONTENT_7BIT;
}
