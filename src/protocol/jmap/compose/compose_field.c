/* compose_field.c - each form writes its body in one line, which is folded afterwards. A draft may have addresses that
 * are not valid; they are quoted, so that each stays one address. */
#include "compose_field.h"

#include <stdlib.h>
#include <string.h>

#include "email_request.h"
#include "mime_encode.h"
#include "mime_syntax.h"
#include "names.h"
#include "utf8.h"

#define ADDRESS_SPECIALS "()<>[]:;@\\,\""
#define MAX_PLAIN_WORD 200 /* a longer one is encoded, because it cannot be folded */

typedef const char *form_writer_fn(struct buffer *body, const json_t *value);

bool compose_is_word(struct bytes text, const char *excluded)
{
	for (size_t i = 0; i < text.n; i++) {
		if (text.p[i] <= ' ' || text.p[i] == 127 || strchr(excluded, text.p[i]) != NULL)
			return false;
	}
	return text.n > 0;
}

struct bytes compose_without_brackets(struct bytes text)
{
	text = bytes_trim(text);
	return text.n > 1 && text.p[0] == '<' && text.p[text.n - 1] == '>' ? bytes_sub(text, 1, text.n - 2) : text;
}

/* ---- text ---- */

static bool needs_encoded_words(struct bytes text)
{
	return !bytes_is_ascii(text) || text.n > MAX_PLAIN_WORD || bytes_search(text, BYTES_LIT("=?")) < text.n;
}

/* The part of TEXT from the first to the last word that needs an encoding. White space at either end needs one. */
static struct bytes span_to_encode(struct bytes text)
{
	size_t first = text.n, last = text.n;

	if (bytes_trim(text).n != text.n)
		return text;
	for (size_t start = 0, end = 0; end < text.n; start = ++end) {
		while (end < text.n && (text.p[end] == ' ' || text.p[end] == '\t'))
			end++;
		while (end < text.n && text.p[end] != ' ')
			end++;
		if (needs_encoded_words(bytes_sub(text, start, end - start))) {
			first = first < start ? first : start;
			last = end;
		}
	}
	return bytes_sub(text, first, last - first);
}

static const char *write_text_form(struct buffer *body, const json_t *value)
{
	struct buffer clean = { 0 };
	struct bytes text, span;

	if (!json_is_string(value))
		return "must be a string";
	mime_encode_without_controls(&clean, jmap_bytes(value), " ");
	text = buffer_bytes(&clean);
	span = span_to_encode(text);
	if (span.n == 0) {
		buffer_add(body, text);
	} else {
		const size_t start = (size_t)(span.p - text.p);

		buffer_add(body, bytes_sub(text, 0, start > 0 ? start - 1 : 0)); /* each encoded word brings a space */
		mime_encode_words(body, span, "");
		buffer_add(body, bytes_from(text, start + span.n));
	}
	buffer_fini(&clean);
	return NULL;
}

/* ---- addresses ---- */

/* False: NAME is empty, so nothing was written. */
static bool write_display_phrase(struct buffer *body, struct bytes name)
{
	struct buffer clean = { 0 };

	mime_encode_without_controls(&clean, name, " ");
	name = bytes_trim(buffer_bytes(&clean));
	if (needs_encoded_words(name)) {
		mime_encode_words(body, name, "");
	} else if (name.n > 0) {
		buffer_add_u8(body, ' ');
		buffer_add_quoted(body, name);
	}
	buffer_fini(&clean);
	return name.n > 0;
}

static bool is_quoted_local_part(struct bytes text)
{
	size_t i = 1;

	while (i < text.n && text.p[i] != '"')
		i += text.p[i] == '\\' ? 2 : 1;
	return text.n > 1 && text.p[0] == '"' && i == text.n - 1;
}

static bool is_address_domain(struct bytes text)
{
	if (bytes_starts(text, BYTES_LIT("[")) && bytes_ends(text, BYTES_LIT("]")))
		return compose_is_word(bytes_sub(text, 1, text.n - 2), "()<>[];@\\,\"");
	return text.n == 0 || compose_is_word(text, ADDRESS_SPECIALS);
}

/* Append DOMAIN, with the @ before it, as A-labels if it has them. IDNA maps some characters to specials. */
static void write_ascii_domain(struct buffer *body, struct bytes domain)
{
	struct buffer ascii = { 0 };

	buffer_add(&ascii, domain);
	names_spell_domain(&(struct names){ .virt = true }, &ascii);
	buffer_add(body, compose_is_word(bytes_from(buffer_bytes(&ascii), 1), ADDRESS_SPECIALS) ? buffer_bytes(&ascii)
	                                                                                        : domain);
	buffer_fini(&ascii);
}

static void write_addr_spec(struct buffer *body, struct bytes email)
{
	const size_t at = bytes_rfind(email, '@');
	const struct bytes local = is_address_domain(bytes_from(email, at + 1)) ? bytes_sub(email, 0, at) : email;

	if (local.n == 0 || compose_is_word(local, ADDRESS_SPECIALS) || is_quoted_local_part(local))
		buffer_add(body, local);
	else
		buffer_add_quoted(body, local);
	if (bytes_is_ascii(local) && !bytes_is_ascii(email) && email.n <= MIME_LINE_LIMIT)
		write_ascii_domain(body, bytes_from(email, local.n));
	else
		buffer_add(body, bytes_from(email, local.n));
}

/* Whether OBJECT has a name that is a string or null, and at most the member OTHER besides. */
static bool has_name_and(const json_t *object, const char *other)
{
	const json_t *name = json_object_get(object, "name");

	return json_is_object(object) && (jmap_is_null(name) || json_is_string(name)) &&
	       json_object_size(object) == (size_t)(name != NULL) + (json_object_get(object, other) != NULL);
}

static const char *write_one_address(struct buffer *body, const json_t *address)
{
	const json_t *given = json_object_get(address, "email");
	const struct bytes email = bytes_trim(jmap_bytes(given));
	bool has_brackets;

	if (!has_name_and(address, "email") || !json_is_string(given))
		return "has an address that is not an object with a name and an email";
	if (!utf8_is_printable(email))
		return "has an address with a control character";
	has_brackets = write_display_phrase(body, json_get_bytes(address, "name")) || bytes_find(email, '@') == email.n;
	buffer_add_str(body, has_brackets ? " <" : " ");
	write_addr_spec(body, email);
	buffer_add_str(body, has_brackets ? ">" : "");
	return NULL;
}

/* Items that write nothing get no separator. */
static const char *write_form_list(struct buffer *body, const json_t *list, form_writer_fn *write_item,
                                   const char *separator)
{
	const size_t start = body->n;
	const char *problem = json_is_array(list) ? NULL : "must have a list here";

	for (size_t i = 0; problem == NULL && i < json_array_size(list); i++) {
		const size_t before = body->n, item = before + (before > start ? strlen(separator) : 0);

		buffer_add_str(body, before > start ? separator : "");
		problem = write_item(body, json_array_get(list, i));
		if (body->n == item)
			body->n = before;
	}
	return problem;
}

static const char *write_addresses_form(struct buffer *body, const json_t *value)
{
	return write_form_list(body, value, write_one_address, ",");
}

static const char *write_one_group(struct buffer *body, const json_t *group)
{
	const char *problem;
	bool has_name;

	if (!has_name_and(group, "addresses"))
		return "has a group that is not an object with a name and addresses";
	has_name = write_display_phrase(body, json_get_bytes(group, "name"));
	if (has_name) /* an encoded word must be followed by white space */
		buffer_add_str(body, body->p[body->n - 1] == '"' ? ":" : " :");
	problem = write_addresses_form(body, json_object_get(group, "addresses"));
	buffer_add_str(body, has_name ? ";" : "");
	return problem;
}

static const char *write_groups_form(struct buffer *body, const json_t *value)
{
	return write_form_list(body, value, write_one_group, ",");
}

/* ---- the other forms ---- */

static const char *write_bracketed(struct buffer *body, const json_t *value)
{
	const struct bytes item = compose_without_brackets(jmap_bytes(value));

	if (!json_is_string(value) || !utf8_is_printable(item) || bytes_find(item, '>') < item.n)
		return "must have strings without control characters and without a > inside";
	if (item.n > 0)
		buffer_addf(body, " <%.*s>", BYTES_FMT(item));
	return NULL;
}

static const char *write_message_ids_form(struct buffer *body, const json_t *value)
{
	return write_form_list(body, value, write_bracketed, "");
}

static const char *write_urls_form(struct buffer *body, const json_t *value)
{
	return write_form_list(body, value, write_bracketed, ",");
}

static const char *write_date_form(struct buffer *body, const json_t *value)
{
	int64_t seconds;
	int zone;

	if (!jmap_read_date(value, &seconds, &zone))
		return "must be a Date";
	mime_encode_date(body, seconds, zone);
	return NULL;
}

/* ---- fields ---- */

static bool begins_with_wsp(struct bytes line)
{
	return line.n > 0 && (line.p[0] == ' ' || line.p[0] == '\t');
}

/* The start of LINE that fits into a line of a message. It ends before white space if that is possible. */
static struct bytes fitting_piece(struct bytes line)
{
	if (line.n + !begins_with_wsp(line) <= MIME_LINE_LIMIT)
		return line;
	for (size_t n = MIME_LINE_LIMIT - 1; n > 0; n--) {
		if (begins_with_wsp(bytes_from(line, n)))
			return bytes_sub(line, 0, n);
	}
	return mime_cut(line, MIME_LINE_LIMIT - 1);
}

/* Append FIELD, which is released. Each line after its first begins with white space, and none is blank or too long.
 * A word that is longer than a line is split, as a relay would split it. */
static void add_field_lines(struct buffer *to, struct buffer *field)
{
	const size_t start = to->n;

	for (struct bytes rest = buffer_bytes(field); rest.n > 0;) {
		for (struct bytes line = mime_take_line(&rest, NULL), piece; line.n > 0;
		     line = bytes_from(line, piece.n)) {
			piece = to->n == start && line.n <= MIME_LINE_LIMIT ? line : fitting_piece(line);
			if (bytes_trim(piece).n == 0)
				continue;
			if (to->n > start && !begins_with_wsp(piece))
				buffer_add_u8(to, ' ');
			for (size_t i = 0; i < piece.n; i++)
				buffer_add_u8(to, piece.p[i] == '\r' ? ' ' : piece.p[i]);
			buffer_add_str(to, "\r\n");
		}
	}
	buffer_fini(field);
}

static const char *write_raw_field(struct buffer *to, struct bytes name, const json_t *value)
{
	const struct bytes raw = jmap_bytes(value);
	struct buffer field = { 0 };

	if (!json_is_string(value))
		return "must be a string";
	for (size_t i = 0; i < raw.n; i++) {
		if (raw.p[i] == '\0' || (raw.p[i] == '\n' && !begins_with_wsp(bytes_from(raw, i + 1))))
			return "has a NUL, or a line end that is not a fold";
	}
	buffer_addf(&field, "%.*s:%.*s", BYTES_FMT(name), BYTES_FMT(raw));
	add_field_lines(to, &field);
	return NULL;
}

const char *compose_folded_field(struct buffer *to, struct bytes name, struct bytes body)
{
	struct buffer field = { 0 };
	bool is_split;

	buffer_addf(&field, "%.*s: ", BYTES_FMT(name));
	mime_encode_folded(&field, bytes_trim(body), name.n + 2);
	is_split = mime_has_long_line(buffer_bytes(&field));
	add_field_lines(to, &field);
	return is_split ? "needs a line of more than 998 bytes" : NULL;
}

static const char *write_one_field(struct buffer *to, const struct email_field *field, const json_t *value)
{
	static form_writer_fn *const writers[] = {
		[EMAIL_AS_TEXT] = write_text_form,
		[EMAIL_AS_ADDRESSES] = write_addresses_form,
		[EMAIL_AS_GROUPED_ADDRESSES] = write_groups_form,
		[EMAIL_AS_MESSAGE_IDS] = write_message_ids_form,
		[EMAIL_AS_DATE] = write_date_form,
		[EMAIL_AS_URLS] = write_urls_form,
	};
	struct buffer body = { 0 };
	const char *problem;

	if (jmap_is_null(value))
		return NULL;
	if (field->form == EMAIL_AS_RAW)
		return write_raw_field(to, field->name, value);
	problem = writers[field->form](&body, value);
	if (problem == NULL && (body.n > 0 || field->form == EMAIL_AS_TEXT))
		(void)compose_folded_field(to, field->name, buffer_bytes(&body));
	buffer_fini(&body);
	return problem;
}

const char *compose_field(struct buffer *to, const struct email_field *field, const json_t *value)
{
	const char *problem = NULL;

	if (field->name.n > EMAIL_MAX_PROPERTY_BYTES)
		return "names a field whose name is too long";
	if (!field->is_all || jmap_is_null(value))
		return write_one_field(to, field, value);
	if (!json_is_array(value))
		return "must be a list";
	for (size_t i = 0; problem == NULL && i < json_array_size(value); i++)
		problem = write_one_field(to, field, json_array_get(value, i));
	return problem;
}
