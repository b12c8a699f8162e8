/* mime_readable.c - a text part as UTF-8, with its lines joined where only the transport has broken them. Most mail
 * needs none of these steps, and is not copied. */
#include "mime_private.h"

/* MADE, which is given, is the text from now on. */
static void replace_text(struct mime_readable *r, struct buffer *made)
{
	buffer_fini(&r->memory);
	r->memory = *made;
	r->text = buffer_bytes(&r->memory);
	*made = (struct buffer){ 0 };
}

/* format=flowed (RFC 3676 section 4): a line that ends with a blank goes on in the next that is quoted as deeply. */
static void join_flowed(struct bytes in, bool deletes_space, struct buffer *to)
{
	size_t last_depth = 0;
	bool goes_on = false;

	while (in.n > 0) {
		struct bytes line = mime_take_line(&in, NULL), text;
		size_t depth = 0;
		bool is_signature;

		while (depth < line.n && line.p[depth] == '>')
			depth++;
		text = bytes_from(line, depth + (depth < line.n && line.p[depth] == ' '));
		is_signature = bytes_equal_str(text, "-- ");
		if (goes_on && depth == last_depth && !is_signature) {
			to->n -= deletes_space ? 2 : 1;
			line = text;
		}
		buffer_add(to, line);
		buffer_add_u8(to, '\n');
		goes_on = !is_signature && bytes_ends(text, BYTES_LIT(" "));
		last_depth = depth;
	}
}

/* Calendars and cards fold lines anywhere, even within a character (RFC 5545 section 3.1). */
static void join_folded(struct bytes in, struct buffer *to)
{
	while (in.n > 0) {
		buffer_add(to, mime_take_line(&in, NULL));
		if (in.n > 0 && (in.p[0] == ' ' || in.p[0] == '\t'))
			in = bytes_from(in, 1);
		else
			buffer_add_u8(to, '\n');
	}
}

/* RFC 5545 section 3.3.11. */
static void remove_backslashes(struct bytes in, struct buffer *to)
{
	while (in.n > 0) {
		size_t n = bytes_find(in, '\\');

		buffer_add(to, bytes_sub(in, 0, n));
		if (in.n - n > 1)
			buffer_add_u8(to, ascii_lower(in.p[n + 1]) == 'n' ? '\n' : in.p[n + 1]);
		in = bytes_from(in, n + 2);
	}
}

void mime_readable_init(struct mime_readable *r, struct bytes message, const struct mime_part *part, size_t most)
{
	struct arena a = { 0 };
	struct buffer made = { 0 };
	struct bytes charset = bytes_trim(mime_param(&part->params, "charset", &a));
	bool keeps_ascii = charset_keeps_ascii(charset);
	bool is_card = bytes_equal_nocase_str(part->subtype, "calendar") ||
	               bytes_equal_nocase_str(part->subtype, "vcard") ||
	               bytes_equal_nocase_str(part->subtype, "x-vcard");

	*r = (struct mime_readable){ .text = bytes_sub(message, part->body_off,
		                                       part->body_len < most ? part->body_len : most) };
	if (mime_decode_transfer(part->encoding, r->text, &made))
		replace_text(r, &made);
	if (is_card && keeps_ascii) {
		join_folded(r->text, &made);
		replace_text(r, &made);
	}
	r->is_ascii = keeps_ascii && bytes_is_ascii(r->text);
	if (!r->is_ascii) {
		charset_to_utf8(charset, r->text, &made);
		replace_text(r, &made);
	}
	if (is_card) {
		remove_backslashes(r->text, &made);
		replace_text(r, &made);
	} else if (bytes_equal_nocase_str(mime_param(&part->params, "format", &a), "flowed")) {
		join_flowed(r->text, bytes_equal_nocase_str(mime_param(&part->params, "delsp", &a), "yes"), &made);
		replace_text(r, &made);
	}
	arena_fini(&a);
}

void mime_readable_fini(struct mime_readable *r)
{
	buffer_fini(&r->memory);
}
