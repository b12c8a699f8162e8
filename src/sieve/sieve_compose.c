/* sieve_compose.c - writes fields and bodies. Whatever a script or a message supplies, the result is valid mail. */
#include "base64.h"
#include "sieve_run_private.h"

#define LINE_WANTED 76
#define LINE_LIMIT 998 /* RFC 5322 section 2.1.1 */
#define WORD_BYTES 39  /* in an encoded word, which then fits behind "Subject: " */
#define DISPLAY_NAME_MAX 200
#define SUBJECT_MAX 900
#define SENDER_CHECK_STEPS 5000

void sieve_write_escape(struct buffer *to, uint8_t mark, uint8_t c)
{
	static const uint8_t digits[] = "0123456789ABCDEF";
	const uint8_t escape[] = { mark, digits[c >> 4], digits[c & 15] };

	buffer_add(to, bytes_make(escape, sizeof(escape)));
}

static void write_without_controls(struct buffer *to, struct bytes text, const char *line_end)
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

void sieve_write_clean(struct buffer *to, struct bytes text, const char *line_end)
{
	struct buffer utf8 = { 0 };

	charset_to_utf8(BYTES_NONE, text, &utf8);
	write_without_controls(to, buffer_bytes(&utf8), line_end);
	buffer_fini(&utf8);
}

static bool has_long_line(struct bytes text)
{
	while (text.n > 0) {
		if (mime_take_line(&text, NULL).n > LINE_LIMIT)
			return true;
	}
	return false;
}

/* RFC 2047; a blank stands before each. */
static void write_encoded_words(struct buffer *to, struct bytes text)
{
	while (text.n > 0) {
		struct bytes piece = sieve_cut(text, WORD_BYTES);

		text = bytes_from(text, piece.n);
		buffer_add_str(to, " =?UTF-8?B?");
		base64_encode(to, piece);
		buffer_add_str(to, text.n > 0 ? "?=\r\n" : "?=");
	}
}

/* TEXT is trimmed. Lines are broken before blanks, and none has only blanks. */
static void write_folded(struct buffer *to, struct bytes text, size_t column)
{
	for (size_t start = 0, end = 0; start < text.n; start = end) {
		while (end < text.n && (text.p[end] == ' ' || text.p[end] == '\t'))
			end++;
		while (end < text.n && text.p[end] != ' ')
			end++;
		column += end - start;
		if (start > 0 && column > LINE_WANTED) {
			buffer_add_str(to, "\r\n");
			column = end - start;
		}
		buffer_add(to, bytes_sub(text, start, end - start));
	}
}

void sieve_write_field(struct buffer *to, struct bytes name, struct bytes value)
{
	struct buffer clean = { 0 };
	size_t start = to->n;

	sieve_write_clean(&clean, value, " ");
	value = bytes_trim(buffer_bytes(&clean));
	buffer_add(to, name);
	buffer_add_str(to, ": ");
	write_folded(to, value, name.n + 2);
	if (!bytes_is_ascii(value) || has_long_line(bytes_from(buffer_bytes(to), start))) {
		to->n = start + name.n + 1;
		write_encoded_words(to, value);
	}
	buffer_add_str(to, "\r\n");
	buffer_fini(&clean);
}

/* A name that looks like another address is left out, since many clients show only the name. */
static void write_display_name(struct buffer *to, struct bytes name, struct bytes address)
{
	struct cursor c = cursor_of(name);
	struct arena scratch = { 0 };
	struct buffer decoded = { 0 }, clean = { 0 };
	struct bytes unquoted;

	if (mime_take_quoted(&c, &scratch, &unquoted) && cursor_at_end(&c))
		name = unquoted;
	charset_decode_header(name, &decoded);
	sieve_write_clean(&clean, sieve_cut(buffer_bytes(&decoded), DISPLAY_NAME_MAX), " ");
	name = buffer_bytes(&clean);
	if (bytes_find(name, '@') < name.n && !bytes_equal_nocase(name, address))
		name = BYTES_NONE;
	if (name.n > 0 && bytes_is_ascii(name) && bytes_find(name, '"') == name.n && bytes_find(name, '\\') == name.n)
		buffer_addf(to, " \"%.*s\"", BYTES_FMT(name));
	else
		write_encoded_words(to, name);
	buffer_fini(&clean);
	buffer_fini(&decoded);
	arena_fini(&scratch);
}

static void write_from(struct buffer *to, struct bytes from)
{
	struct bytes address = sieve_bare_address(from);

	buffer_add_str(to, "From:");
	if (address.n == from.n) {
		buffer_addf(to, " %.*s\r\n", BYTES_FMT(address));
		return;
	}
	write_display_name(to, bytes_trim(bytes_sub(from, 0, from.n - address.n - 2)), address);
	buffer_addf(to, " <%.*s>\r\n", BYTES_FMT(address));
}

bool sieve_may_send_from(struct sieve_state *r, struct bytes address)
{
	const struct sieve_host *host = r->in->host;

	return host->forbids_sender == NULL ||
	       (sieve_spend(r, SENDER_CHECK_STEPS) && !host->forbids_sender(r->in->arg, address));
}

void sieve_write_origin(struct sieve_state *r, struct buffer *to, struct bytes from, struct bytes subject)
{
	from = bytes_trim(from.n > 0 ? from : r->in->address);
	if (!sieve_is_address(sieve_bare_address(from))) {
		sieve_fail(r, FAULT_CLIENT, "mail cannot be sent from \"%.*s\"", SIEVE_SHOWN(from));
		return;
	}
	if (!sieve_may_send_from(r, sieve_bare_address(from)))
		from = r->in->address;
	buffer_addf(to, "Message-ID: <sieve-%zu-%.*s>\r\nDate: ", r->count_of[SIEVE_REPLY] + r->count_of[SIEVE_NOTIFY],
	            BYTES_FMT(r->in->unique));
	sieve_date_write(to, r->in->now, r->in->zone);
	buffer_add_str(to, "\r\n");
	write_from(to, from);
	sieve_write_field(to, BYTES_LIT("Subject"), sieve_cut(subject, SUBJECT_MAX));
	buffer_add_str(to, "MIME-Version: 1.0\r\n");
}

static void write_quoted_printable(struct buffer *to, struct bytes line)
{
	size_t start = to->n;

	for (size_t i = 0; i < line.n; i++) {
		uint8_t c = line.p[i];

		if (to->n - start + 3 >= LINE_WANTED) {
			buffer_add_str(to, "=\r\n");
			start = to->n;
		}
		if (c > 126 || c == '=' || (c <= ' ' && i + 1 == line.n))
			sieve_write_escape(to, '=', c);
		else
			buffer_add_u8(to, c);
	}
}

static void write_body(struct buffer *to, struct bytes text, void (*write_line)(struct buffer *, struct bytes))
{
	buffer_add_str(to, "\r\n");
	while (text.n > 0) {
		write_line(to, mime_take_line(&text, NULL));
		buffer_add_str(to, "\r\n");
	}
}

void sieve_write_text(struct buffer *to, struct bytes text)
{
	struct buffer clean = { 0 };
	bool is_plain;

	sieve_write_clean(&clean, text, "\r\n");
	text = buffer_bytes(&clean);
	is_plain = bytes_is_ascii(text) && !has_long_line(text);
	buffer_add_str(to, "Content-Type: text/plain; charset=utf-8\r\n");
	buffer_addf(to, "Content-Transfer-Encoding: %s\r\n", is_plain ? "7bit" : "quoted-printable");
	write_body(to, text, is_plain ? buffer_add : write_quoted_printable);
	buffer_fini(&clean);
}

/* Only Content fields are taken: others could name recipients, or undo Auto-Submitted. */
void sieve_write_entity(struct sieve_state *r, struct buffer *to, struct bytes entity)
{
	struct buffer clean = { 0 };
	struct bytes header, body, name, value;
	size_t start = to->n;

	write_without_controls(&clean, entity, "\r\n");
	entity = buffer_bytes(&clean);
	header = mime_header_of(entity);
	body = bytes_from(entity, header.n);
	while (mime_next_field(&header, &name, &value)) {
		if (sieve_is_field_name(name) && bytes_starts_nocase(name, BYTES_LIT("Content-")))
			buffer_addf(to, "%.*s:%.*s\r\n", BYTES_FMT(name), BYTES_FMT(value));
	}
	if (to->n == start)
		sieve_write_text(to, bytes_trim(entity));
	else if (!bytes_is_ascii(bytes_from(buffer_bytes(to), start)))
		sieve_fail(r, FAULT_CLIENT, "the header of the :mime text is not ASCII");
	else if (has_long_line(entity))
		sieve_fail(r, FAULT_CLIENT, "the :mime text has a line of more than %d bytes", LINE_LIMIT);
	else
		write_body(to, body, buffer_add);
	buffer_fini(&clean);
}
