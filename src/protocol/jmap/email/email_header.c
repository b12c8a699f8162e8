/* email_header.c - the names of header properties, and one writer for each form. */
#include "email_header.h"

#include <string.h>

#include "chars.h"
#include "email_text.h"
#include "jmap_json.h"
#include "json.h"
#include "mime_syntax.h"

/* ---- addresses ---- */

/* The state of a mime_address_fn. */
struct address_walk {
	struct buffer text; /* first, since the function gets a pointer to it */
	struct buffer *json;
	bool has_groups, is_in_group;
};

static void close_address_group(struct address_walk *w)
{
	if (w->is_in_group)
		buffer_add_str(w->json, "]}");
	w->is_in_group = false;
}

static void open_address_group(struct address_walk *w, struct bytes name)
{
	json_sep(w->json);
	buffer_add_str(w->json, "{\"name\":");
	email_write_optional(w->json, email_decode_address(&(struct mime_address){ .name = name }, &w->text).name);
	buffer_add_str(w->json, ",\"addresses\":[");
	w->is_in_group = true;
}

/* An address cannot have control characters, and a draft with them would be refused. */
static void write_printable_address(struct buffer *to, struct bytes email)
{
	struct buffer clean = { 0 };
	size_t n = 0;

	while (n < email.n && email.p[n] >= ' ' && email.p[n] != 127)
		n++;
	for (size_t i = 0; n < email.n && i < email.n; i++)
		buffer_add_u8(&clean, email.p[i] < ' ' || email.p[i] == 127 ? ' ' : email.p[i]);
	email_write_string(to, n < email.n ? buffer_bytes(&clean) : email);
	buffer_fini(&clean);
}

static void write_email_address(struct buffer *walk, const struct mime_address *a)
{
	struct address_walk *w = (struct address_walk *)walk;
	struct email_address address;

	if (a->host.p == NULL) {
		close_address_group(w);
		if (w->has_groups && a->mailbox.p != NULL)
			open_address_group(w, a->mailbox);
		return;
	}
	if (w->has_groups && !w->is_in_group)
		open_address_group(w, BYTES_NONE);
	address = email_decode_address(a, &w->text);
	json_sep(w->json);
	buffer_add_str(w->json, "{\"name\":");
	email_write_optional(w->json, address.name);
	buffer_add_str(w->json, ",\"email\":");
	write_printable_address(w->json, address.email);
	buffer_add_u8(w->json, '}');
}

static void write_address_list(struct buffer *to, struct bytes body, bool has_groups)
{
	struct address_walk w = { .json = to, .has_groups = has_groups };

	buffer_add_u8(to, '[');
	mime_each_address(body, write_email_address, &w.text);
	close_address_group(&w);
	buffer_add_u8(to, ']');
	buffer_fini(&w.text);
}

/* ---- the other forms ---- */

static void write_as_addresses(struct buffer *to, struct bytes body)
{
	write_address_list(to, body, false);
}

static void write_as_groups(struct buffer *to, struct bytes body)
{
	write_address_list(to, body, true);
}

static void write_as_text(struct buffer *to, struct bytes body)
{
	struct buffer text = { 0 };

	email_decode_text(body, &text);
	email_write_string(to, buffer_bytes(&text));
	buffer_fini(&text);
}

static void write_as_date(struct buffer *to, struct bytes body)
{
	int64_t seconds, days;
	int zone;
	json_t *date = mime_date_and_zone(body, &seconds, &days, &zone) ? jmap_date(seconds, zone) : NULL;

	jmap_json_write(to, date);
	json_decref(date);
}

/* Set ITEM to the text between angle brackets, without white space, and without comments if it IS_ID. */
static bool take_bracketed(struct cursor *c, bool is_id, struct buffer *item)
{
	bool is_quoted = false;

	buffer_clear(item);
	if (!cursor_take(c, '<'))
		return false;
	while (!cursor_at_end(c) && *c->p != '>') {
		if (is_id && !is_quoted && *c->p == '(') {
			(void)mime_take_comment(c);
			continue;
		}
		is_quoted ^= is_id && *c->p == '"';
		if ((*c->p > ' ' && *c->p != 127) || (is_quoted && *c->p == ' '))
			buffer_add_u8(item, *c->p);
		c->p++;
	}
	return cursor_take(c, '>') && item->n > 0;
}

/* Add ITEM to the list that begins at the offset START. */
static void add_bracketed(struct buffer *to, size_t start, const struct buffer *item)
{
	buffer_add_u8(to, to->n == start ? '[' : ',');
	email_write_string(to, buffer_bytes(item));
}

/* The obsolete syntax allows phrases between the ids (RFC 5322 section 4.5.4). */
static void write_as_message_ids(struct buffer *to, struct bytes body)
{
	const size_t start = to->n;
	struct cursor c = cursor_of(body);
	struct buffer id = { 0 };
	struct arena a = { 0 };
	struct bytes ignored;

	for (mime_skip_cfws(&c); !cursor_at_end(&c); mime_skip_cfws(&c)) {
		if (*c.p != '<' && !mime_take_quoted(&c, &a, &ignored))
			c.p++;
		else if (take_bracketed(&c, true, &id))
			add_bracketed(to, start, &id);
	}
	buffer_add_str(to, to->n == start ? "null" : "]");
	buffer_fini(&id);
	arena_fini(&a);
}

/* Everything after the first item that is no URL is ignored (RFC 2369 section 2). */
static void write_as_urls(struct buffer *to, struct bytes body)
{
	const size_t start = to->n;
	struct cursor c = cursor_of(body);
	struct buffer url = { 0 };

	do {
		mime_skip_cfws(&c);
		if (!take_bracketed(&c, false, &url))
			break;
		add_bracketed(to, start, &url);
		mime_skip_cfws(&c);
	} while (cursor_take(&c, ','));
	buffer_add_str(to, to->n == start ? "null" : "]");
	buffer_fini(&url);
}

/* ---- properties ---- */

#define ADDRESS_FIELDS \
	"from sender reply-to to cc bcc resent-from resent-sender resent-reply-to resent-to resent-cc resent-bcc"

/* A field that RFC 5322 or RFC 2369 defines has the raw form, and those that list it. RFC 8621 restricts the Text
 * form too, but that is clear for any field, and clients use it. */
static const struct {
	const char *name;
	void (*write)(struct buffer *to, struct bytes body);
	const char *fields;
} email_forms[] = {
	[EMAIL_AS_RAW] = { "asRaw", email_write_string, "return-path received" },
	[EMAIL_AS_TEXT] = { "asText", write_as_text, "subject comments keywords" },
	[EMAIL_AS_ADDRESSES] = { "asAddresses", write_as_addresses, ADDRESS_FIELDS },
	[EMAIL_AS_GROUPED_ADDRESSES] = { "asGroupedAddresses", write_as_groups, ADDRESS_FIELDS },
	[EMAIL_AS_MESSAGE_IDS] = { "asMessageIds", write_as_message_ids,
	                           "message-id in-reply-to references resent-message-id" },
	[EMAIL_AS_DATE] = { "asDate", write_as_date, "date resent-date" },
	[EMAIL_AS_URLS] = { "asURLs", write_as_urls,
	                    "list-help list-unsubscribe list-subscribe list-post list-owner list-archive" },
};
#define EMAIL_FORM_COUNT (sizeof(email_forms) / sizeof(email_forms[0]))

static bool is_form_allowed(const struct email_field *field)
{
	uint8_t lower[32];
	bool is_defined = false;

	if (field->form == EMAIL_AS_RAW || field->form == EMAIL_AS_TEXT || field->name.n > sizeof(lower))
		return true;
	bytes_lower(lower, field->name);
	const struct bytes name = bytes_make(lower, field->name.n);
	for (size_t i = 0; i < EMAIL_FORM_COUNT; i++)
		is_defined = is_defined || bytes_has_word(bytes_of(email_forms[i].fields), name);
	return !is_defined || bytes_has_word(bytes_of(email_forms[field->form].fields), name);
}

bool email_is_field_name(struct bytes name)
{
	return name.n > 0 && chars_are_visible_except(name, ":");
}

const char *email_field_parse(struct bytes property, struct email_field *field_r)
{
	const struct bytes rest = bytes_from(property, strlen("header:")), all = BYTES_LIT(":all");
	const struct bytes name = bytes_sub(rest, 0, bytes_find(rest, ':'));
	struct bytes suffix = bytes_from(rest, name.n);

	*field_r = (struct email_field){ .name = name, .is_all = bytes_ends(suffix, all) };
	if (!email_is_field_name(name))
		return "it does not name a header field";
	if (field_r->is_all)
		suffix.n -= all.n;
	while (suffix.n > 0 && !bytes_equal_str(bytes_from(suffix, 1), email_forms[field_r->form].name)) {
		if (field_r->form == EMAIL_FORM_COUNT - 1)
			return "its form is unknown";
		field_r->form++;
	}
	return is_form_allowed(field_r) ? NULL : "this header field does not have that form";
}

bool email_field_of_shorthand(struct bytes property, struct email_field *field_r)
{
	static const struct {
		const char *property, *field;
		enum email_form form;
	} shorthands[] = {
		{ "messageId", "Message-ID", EMAIL_AS_MESSAGE_IDS },
		{ "inReplyTo", "In-Reply-To", EMAIL_AS_MESSAGE_IDS },
		{ "references", "References", EMAIL_AS_MESSAGE_IDS },
		{ "sender", "Sender", EMAIL_AS_ADDRESSES },
		{ "from", "From", EMAIL_AS_ADDRESSES },
		{ "to", "To", EMAIL_AS_ADDRESSES },
		{ "cc", "Cc", EMAIL_AS_ADDRESSES },
		{ "bcc", "Bcc", EMAIL_AS_ADDRESSES },
		{ "replyTo", "Reply-To", EMAIL_AS_ADDRESSES },
		{ "subject", "Subject", EMAIL_AS_TEXT },
		{ "sentAt", "Date", EMAIL_AS_DATE },
	};

	for (size_t i = 0; i < sizeof(shorthands) / sizeof(shorthands[0]); i++) {
		if (bytes_equal_str(property, shorthands[i].property)) {
			*field_r = (struct email_field){ bytes_of(shorthands[i].field), shorthands[i].form, false };
			return true;
		}
	}
	return false;
}

void email_write_field(struct buffer *to, struct bytes header, const struct email_field *field)
{
	struct bytes body, last = BYTES_NONE;

	if (field->is_all)
		buffer_add_u8(to, '[');
	while (mime_next_named(&header, field->name, &body)) {
		last = body;
		if (field->is_all) {
			json_sep(to);
			email_forms[field->form].write(to, body);
		}
	}
	if (field->is_all)
		buffer_add_u8(to, ']');
	else if (last.p != NULL)
		email_forms[field->form].write(to, last);
	else
		buffer_add_str(to, "null");
}

void email_write_headers(struct buffer *to, struct bytes header)
{
	struct bytes name, body;

	buffer_add_u8(to, '[');
	while (mime_next_field(&header, &name, &body)) {
		if (!email_is_field_name(name))
			continue;
		json_sep(to);
		buffer_add_u8(to, '{');
		json_key_string(to, "name", name);
		json_key(to, "value");
		email_write_string(to, body);
		buffer_add_u8(to, '}');
	}
	buffer_add_u8(to, ']');
}
