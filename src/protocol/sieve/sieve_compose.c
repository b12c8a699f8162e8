/* sieve_compose.c - writes fields and bodies. Whatever a script or a message supplies, the result is valid mail. */
#include <string.h>

#include "sieve_run_private.h"

#define DISPLAY_NAME_MAX 200
#define SUBJECT_MAX 900
#define SENDER_CHECK_STEPS 5000

void sieve_write_clean(struct buffer *to, struct bytes text, const char *line_end)
{
	struct buffer utf8 = { 0 };

	charset_to_utf8(BYTES_NONE, text, &utf8);
	mime_encode_without_controls(to, buffer_bytes(&utf8), line_end);
	buffer_fini(&utf8);
}

/* Take the text before the first of DELIMITERS that is outside quotes. *PLAIN, unless NULL, gets it unquoted. */
static struct bytes take_phrase(struct bytes *text, const char *delimiters, struct buffer *plain)
{
	struct bytes phrase = { text->p, 0 };

	for (bool is_quoted = false; phrase.n < text->n; phrase.n++) {
		const uint8_t c = text->p[phrase.n];

		if (!is_quoted && strchr(delimiters, c) != NULL)
			break;
		is_quoted ^= c == '"';
		phrase.n += is_quoted && c == '\\' && phrase.n + 1 < text->n;
		if (plain != NULL && c != '"')
			buffer_add_u8(plain, text->p[phrase.n]);
	}
	*text = bytes_from(*text, phrase.n);
	return phrase;
}

static void write_comment(struct buffer *to, struct bytes *text)
{
	struct cursor c = cursor_of(*text);
	struct bytes comment = mime_take_comment(&c);

	*text = cursor_rest(&c);
	buffer_add_u8(to, '(');
	if (bytes_is_ascii(comment))
		buffer_add(to, comment);
	else
		mime_encode_words(to, comment, "");
	buffer_add_u8(to, ')');
}

/* Take a display name, the name of a group or a bare address. A comma within a name that lacks its quotes, as in a
 * decoded field, does not end it. */
static void write_phrase(struct buffer *to, struct bytes *text)
{
	struct buffer plain = { 0 };
	struct bytes phrase = take_phrase(text, "<(,:;", &plain);
	bool has_at_sign = bytes_find(phrase, '@') < phrase.n;

	while (!has_at_sign && bytes_starts(*text, BYTES_LIT(",")) && bytes_trim(phrase).n > 0) {
		struct bytes ahead = bytes_from(*text, 1), more = take_phrase(&ahead, "<(,:;", NULL);

		if (bytes_find(more, '@') < more.n)
			break;
		buffer_add_u8(&plain, ',');
		*text = bytes_from(*text, 1);
		phrase.n += 1 + take_phrase(text, "<(,:;", &plain).n;
	}
	if (bytes_is_ascii(phrase) || (has_at_sign && !bytes_starts(*text, BYTES_LIT("<")))) {
		buffer_add(to, phrase);
	} else {
		to->n -= to->n > 0 && to->p[to->n - 1] == ' ';
		mime_encode_words(to, bytes_trim(buffer_bytes(&plain)), "");
		buffer_add_u8(to, ' ');
	}
	buffer_fini(&plain);
}

/* Only names and comments may become encoded words (RFC 2047 section 5). Addresses stay as they are (RFC 6532). */
static void write_addresses(struct buffer *to, struct bytes text)
{
	while (text.n > 0) {
		const uint8_t c = text.p[0];

		if (c == '(') {
			write_comment(to, &text);
		} else if (strchr("<,:;", c) == NULL) {
			write_phrase(to, &text);
		} else {
			struct bytes piece = bytes_sub(text, 0, c == '<' ? bytes_find(text, '>') + 1 : 1);

			buffer_add(to, piece);
			text = bytes_from(text, piece.n);
			if (c == ',' && !bytes_starts(text, BYTES_LIT(" ")))
				buffer_add_u8(to, ' ');
		}
	}
}

static void write_parameters(struct buffer *to, struct bytes text)
{
	buffer_add(to, take_phrase(&text, ";", NULL));
	while (text.n > 0) {
		struct buffer plain = { 0 };
		struct bytes rest = bytes_from(text, 1), parameter = bytes_trim(take_phrase(&rest, ";", &plain));
		const struct bytes all = buffer_bytes(&plain);
		const size_t equals = bytes_find(all, '=');

		if (equals < MIME_LINE_WANTED && equals < all.n &&
		    (!bytes_is_ascii(all) || all.n > MIME_LINE_LIMIT / 2))
			mime_encode_parameter(to, bytes_trim(bytes_sub(all, 0, equals)),
			                      bytes_trim(bytes_from(all, equals + 1)));
		else if (parameter.n > 0)
			buffer_addf(to, "; %.*s", BYTES_FMT(parameter));
		text = rest;
		buffer_fini(&plain);
	}
}

/* Fields such as X-Original-From are recognized by their last word. */
static bool has_addresses(struct bytes name)
{
	const size_t hyphen = bytes_rfind(name, '-');

	return words_have(BYTES_LIT("From Sender To Cc Bcc Author Return-Path Message-ID References"), name) ||
	       bytes_starts_nocase(name, BYTES_LIT("List-")) ||
	       (hyphen < name.n && words_have(BYTES_LIT("From Sender To Cc Bcc"), bytes_from(name, hyphen + 1)));
}

/* Replace what follows START by VALUE. False: a line is too long. */
static bool rewrite_folded(struct buffer *to, size_t start, struct bytes name, struct bytes value)
{
	to->n = start;
	buffer_addf(to, "%.*s: ", BYTES_FMT(name));
	mime_encode_folded(to, bytes_trim(value), name.n + 2);
	return !mime_has_long_line(bytes_from(buffer_bytes(to), start));
}

void sieve_write_field(struct buffer *to, struct bytes name, struct bytes value)
{
	struct buffer clean = { 0 }, encoded = { 0 };
	const size_t start = to->n;
	bool is_written;

	sieve_write_clean(&clean, value, " ");
	value = bytes_trim(buffer_bytes(&clean));
	is_written = bytes_is_ascii(value) && rewrite_folded(to, start, name, value);
	if (!is_written && has_addresses(name)) {
		write_addresses(&encoded, value);
		is_written = rewrite_folded(to, start, name, buffer_bytes(&encoded));
	} else if (!is_written && words_have(BYTES_LIT("Content-Type Content-Disposition"), name)) {
		write_parameters(&encoded, value);
		is_written = bytes_is_ascii(buffer_bytes(&encoded)) &&
		             rewrite_folded(to, start, name, buffer_bytes(&encoded));
	}
	if (!is_written) {
		to->n = start;
		buffer_addf(to, "%.*s:", BYTES_FMT(name));
		mime_encode_words(to, value, "\r\n");
	}
	buffer_add_str(to, "\r\n");
	buffer_fini(&encoded);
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
	sieve_write_clean(&clean, mime_cut(buffer_bytes(&decoded), DISPLAY_NAME_MAX), " ");
	name = buffer_bytes(&clean);
	if (bytes_find(name, '@') < name.n && !bytes_equal_nocase(name, address))
		name = BYTES_NONE;
	if (name.n > 0 && bytes_is_ascii(name) && bytes_find(name, '"') == name.n && bytes_find(name, '\\') == name.n)
		buffer_addf(to, " \"%.*s\"", BYTES_FMT(name));
	else
		mime_encode_words(to, name, "\r\n");
	buffer_fini(&clean);
	buffer_fini(&decoded);
	arena_fini(&scratch);
}

static void write_from(struct buffer *to, struct sieve_named_address from)
{
	buffer_add_str(to, "From:");
	if (from.name.n == 0) {
		buffer_addf(to, " %.*s\r\n", BYTES_FMT(from.address));
		return;
	}
	write_display_name(to, from.name, from.address);
	buffer_addf(to, " <%.*s>\r\n", BYTES_FMT(from.address));
}

bool sieve_may_send_from(struct sieve_state *r, struct bytes address)
{
	const struct sieve_host *host = r->in->host;

	return host->forbids_sender == NULL ||
	       (sieve_spend(r, SENDER_CHECK_STEPS) && !host->forbids_sender(r->in->arg, address));
}

void sieve_write_origin(struct sieve_state *r, struct buffer *to, struct bytes from, struct bytes subject)
{
	struct sieve_named_address author = sieve_address_read(from.n > 0 ? from : r->in->address, r->arena);
	const size_t at = bytes_find(r->in->unique, '@');

	if (!sieve_is_address(author.address)) {
		sieve_fail(r, FAULT_CLIENT, "mail cannot be sent from \"%.*s\"", SIEVE_SHOWN(author.address));
		return;
	}
	if (!sieve_may_send_from(r, author.address))
		author = (struct sieve_named_address){ .address = r->in->address };
	buffer_addf(to, "Message-ID: <sieve-%zu-%.*s.%.*s%.*s>\r\nDate: ",
	            r->count_of[SIEVE_REPLY] + r->count_of[SIEVE_NOTIFY] + r->count_of[SIEVE_REJECT],
	            BYTES_FMT(bytes_sub(r->in->unique, 0, at)), BYTES_FMT(bytes_from(r->in->unique, at + 1)),
	            BYTES_FMT(bytes_from(author.address, bytes_rfind(author.address, '@'))));
	sieve_date_write(to, r->in->now, r->in->zone);
	buffer_add_str(to, "\r\n");
	write_from(to, author);
	sieve_write_field(to, BYTES_LIT("Subject"), mime_cut(subject, SUBJECT_MAX));
	buffer_add_str(to, "MIME-Version: 1.0\r\n");
}

static bool is_7bit(struct bytes text)
{
	return bytes_is_ascii(text) && !mime_has_long_line(text);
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
	is_plain = is_7bit(text);
	buffer_add_str(to, "Content-Type: text/plain; charset=utf-8\r\n");
	buffer_addf(to, "Content-Transfer-Encoding: %s\r\n", is_plain ? "7bit" : "quoted-printable");
	write_body(to, text, is_plain ? buffer_add : mime_encode_quoted_printable);
	buffer_fini(&clean);
}

/* Append the fields of PART, without its Content-Transfer-Encoding if it IS_RECODED. Of the outermost part only Content
 * fields are taken: others could name recipients, or undo Auto-Submitted. */
static void write_part_header(struct buffer *to, struct bytes entity, const struct mime_part *part, bool is_recoded)
{
	struct bytes header = bytes_sub(entity, part->header_off, part->header_len), name, value;
	struct arena scratch = { 0 };
	bool lacks_charset = is_recoded && bytes_equal_nocase_str(part->type, "text");
	bool has_type = false;

	while (mime_next_field(&header, &name, &value)) {
		const bool is_type = bytes_equal_nocase_str(name, "Content-Type");

		if (!sieve_is_field_name(name) ||
		    (part->parent == NULL && !bytes_starts_nocase(name, BYTES_LIT("Content-"))) ||
		    (is_recoded && bytes_equal_nocase_str(name, "Content-Transfer-Encoding")))
			continue;
		value = mime_unfold(value, &scratch);
		if (is_type && lacks_charset && bytes_search_lower(value, BYTES_LIT("charset")) == value.n) {
			value.n -= bytes_ends(value, BYTES_LIT(";"));
			value = bytes_of(arena_printf(&scratch, "%.*s; charset=utf-8", BYTES_FMT(value)));
		}
		has_type |= is_type;
		sieve_write_field(to, name, value);
	}
	if (lacks_charset && !has_type)
		buffer_add_str(to, "Content-Type: text/plain; charset=utf-8\r\n");
	arena_fini(&scratch);
}

static void write_recoded(struct buffer *to, const struct mime_part *part, struct bytes body)
{
	struct buffer decoded = { 0 };

	if (mime_decode_transfer(part->encoding, body, &decoded))
		body = buffer_bytes(&decoded);
	if (bytes_equal_nocase_str(part->type, "text") && !bytes_equal_nocase_str(part->encoding, "base64")) {
		buffer_add_str(to, "Content-Transfer-Encoding: quoted-printable\r\n");
		write_body(to, body, mime_encode_quoted_printable);
		/* The line end before a boundary belongs to the boundary. */
		to->n -= body.n > 0 && !bytes_ends(body, BYTES_LIT("\n")) ? 2 : 0;
	} else {
		buffer_add_str(to, "Content-Transfer-Encoding: base64\r\n\r\n");
		mime_encode_base64(to, body);
	}
	buffer_fini(&decoded);
}

static void write_part(struct buffer *to, struct bytes entity, const struct mime_part *part)
{
	const struct bytes body = bytes_sub(entity, part->body_off, part->body_len);
	const bool is_recoded = part->children == NULL && !is_7bit(body);
	size_t done = part->body_off;

	write_part_header(to, entity, part, is_recoded);
	if (is_recoded) {
		write_recoded(to, part, body);
		return;
	}
	buffer_add_str(to, "\r\n");
	for (const struct mime_part *child = part->children; child != NULL; child = child->next) {
		buffer_add(to, bytes_sub(entity, done, child->header_off - done));
		write_part(to, entity, child);
		done = child->body_off + child->body_len;
	}
	buffer_add(to, bytes_from(body, done - part->body_off));
}

static bool has_content_field(struct bytes entity)
{
	struct bytes header = mime_header_of(entity), name, value;

	while (mime_next_field(&header, &name, &value)) {
		if (sieve_is_field_name(name) && bytes_starts_nocase(name, BYTES_LIT("Content-")))
			return true;
	}
	return false;
}

void sieve_write_entity(struct sieve_state *r, struct buffer *to, struct bytes entity)
{
	static const struct mime_limits limits = { .parts = 1000, .depth = 10, .header = SIZE_MAX };
	struct buffer clean = { 0 };
	struct arena scratch = { 0 };
	const size_t start = to->n;

	if (!sieve_spend(r, 2 * entity.n))
		return;
	mime_encode_without_controls(&clean, entity, "\r\n");
	entity = buffer_bytes(&clean);
	if (has_content_field(entity)) {
		write_part(to, entity, mime_parse(entity, &limits, &scratch));
		if (!bytes_ends(buffer_bytes(to), BYTES_LIT("\r\n")))
			buffer_add_str(to, "\r\n");
	}
	/* A long line outside all parts has no encoding. */
	if (to->n == start || mime_has_long_line(bytes_from(buffer_bytes(to), start))) {
		to->n = start;
		sieve_write_text(to, bytes_trim(entity));
	}
	arena_fini(&scratch);
	buffer_fini(&clean);
}
