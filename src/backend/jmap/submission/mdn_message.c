/* mdn_message.c - a report has three parts: a text for people, the fields for programs, and perhaps the original. */
#include "mdn_message.h"

#include "compose_content.h"
#include "compose_field.h"
#include "mime_encode.h"
#include "mime_syntax.h"
#include "utf8.h"
#include "words.h"

#define MAX_MDN_VALUE_BYTES 900
#define MAX_MDN_EXTENSIONS 32

/* ---- checking ---- */

static bool is_mdn_line(const json_t *value)
{
	return json_is_string(value) && utf8_is_printable(jmap_bytes(value)) &&
	       json_string_length(value) <= MAX_MDN_VALUE_BYTES;
}

static bool is_mdn_body(const json_t *value)
{
	return json_is_string(value) && bytes_find(jmap_bytes(value), '\0') == json_string_length(value);
}

static bool is_mdn_switch(const json_t *value)
{
	return json_is_boolean(value);
}

static bool is_mdn_disposition(const json_t *value)
{
	return json_object_size(value) == 3 &&
	       bytes_has_word(BYTES_LIT(MDN_ACTION_MODES), json_get_bytes(value, "actionMode")) &&
	       bytes_has_word(BYTES_LIT(MDN_SENDING_MODES), json_get_bytes(value, "sendingMode")) &&
	       bytes_has_word(BYTES_LIT(MDN_TYPES), json_get_bytes(value, "type"));
}

static bool are_mdn_extensions(const json_t *value)
{
	json_t *fields = json_deep_copy(value);
	bool ok = json_is_object(fields) && json_object_size(fields) <= MAX_MDN_EXTENSIONS;

	for (void *it = json_object_iter(fields); ok && it != NULL; it = json_object_iter_next(fields, it))
		ok = email_is_field_name(jmap_iter_key(it)) && !words_have(BYTES_LIT(MDN_FIELDS), jmap_iter_key(it)) &&
		     is_mdn_line(json_object_iter_value(it));
	json_decref(fields);
	return ok;
}

static const struct mdn_property {
	const char *name;
	bool (*is_valid)(const json_t *value); /* NULL: the server sets it */
	const char *expected;
	bool is_required;
} mdn_properties[] = {
	{ "forEmailId", is_mdn_line, "an id", true },
	{ "subject", is_mdn_line, "one line of at most 900 bytes", false },
	{ "textBody", is_mdn_body, "a text", false },
	{ "includeOriginalMessage", is_mdn_switch, "true or false", false },
	{ "reportingUA", is_mdn_line, "one line of at most 900 bytes", false },
	{ "disposition", is_mdn_disposition, "a Disposition, in lower case", true },
	{ "finalRecipient", is_mdn_line, "one line of at most 900 bytes", false },
	{ "extensionFields", are_mdn_extensions, "at most 32 fields with new names and values of one line", false },
	{ "mdnGateway", NULL, "left to the server", false },
	{ "originalRecipient", NULL, "left to the server", false },
	{ "originalMessageId", NULL, "left to the server", false },
	{ "error", NULL, "left to the server", false },
	{ NULL, NULL, NULL, false },
};

bool mdn_check(struct call *c, json_t *given)
{
	json_t *unknown = call_keep(c, json_is_object(given) ? json_copy(given) : json_object());
	bool ok = true;

	for (const struct mdn_property *p = mdn_properties; p->name != NULL; p++) {
		const json_t *value = json_object_get(given, p->name);

		if (jmap_is_null(value) ? p->is_required : p->is_valid == NULL || !p->is_valid(value))
			ok = jmap_refuse_property(c, p->name, "%s must be %s", p->name, p->expected);
		(void)json_object_del(unknown, p->name);
	}
	if (json_object_size(unknown) > 0)
		ok = jmap_refuse_property(c, json_object_iter_key(json_object_iter(unknown)),
		                          "an MDN has no such property");
	return ok;
}

/* ---- defaults ---- */

/* A new string with the field NAME, or null if it is missing or cannot be repeated in a report. */
static json_t *original_field(struct bytes header, const char *name)
{
	struct arena a = { 0 };
	json_t *value = jmap_string(mime_unfold(mime_field(header, name), &a));

	arena_fini(&a);
	if (is_mdn_line(value) && json_string_length(value) > 0)
		return value;
	json_decref(value);
	return json_null();
}

json_t *mdn_defaults(json_t *given, const json_t *identity, struct bytes header)
{
	const char *address = json_string_value(json_object_get(identity, "email"));
	const char *type = json_string_value(json_object_get(json_object_get(given, "disposition"), "type"));
	json_t *defaults =
		json_pack("{sssosbsososo}", "subject", "Disposition notification", "textBody",
	                  json_sprintf("Your message to %s has been %s. This does not guarantee that it was read.\n",
	                               address, type),
	                  "includeOriginalMessage", false, "finalRecipient",
	                  json_sprintf("%s; %s", bytes_is_ascii(bytes_of(address)) ? "rfc822" : "utf-8", address),
	                  "originalRecipient", original_field(header, "Original-Recipient"), "originalMessageId",
	                  original_field(header, "Message-ID"));

	for (const struct mdn_property *p = mdn_properties; p->name != NULL; p++) {
		const json_t *value = json_object_get(given, p->name);

		if (!jmap_is_null(value))
			(void)json_object_del(defaults, p->name);
		else if (value == NULL && json_object_get(defaults, p->name) == NULL)
			(void)json_object_set_new(defaults, p->name, json_null());
	}
	return defaults;
}

/* ---- writing ---- */

static bool write_report_field(struct call *c, struct buffer *to, const char *property, struct bytes name,
                               const json_t *value)
{
	const char *problem = jmap_is_null(value) ? NULL : compose_folded_field(to, name, jmap_bytes(value));

	return problem == NULL || jmap_refuse_property(c, property, "%s %s", property, problem);
}

static bool write_mdn_report(struct call *c, json_t *mdn, struct buffer *to)
{
	static const char *const fields[][2] = {
		{ "reportingUA", "Reporting-UA" },
		{ "originalRecipient", "Original-Recipient" },
		{ "finalRecipient", "Final-Recipient" },
		{ "originalMessageId", "Original-Message-ID" },
	};
	const json_t *disposition = json_object_get(mdn, "disposition");
	json_t *extensions = json_object_get(mdn, "extensionFields");
	bool ok = true;

	for (size_t i = 0; ok && i < sizeof(fields) / sizeof(fields[0]); i++)
		ok = write_report_field(c, to, fields[i][0], bytes_of(fields[i][1]),
		                        json_object_get(mdn, fields[i][0]));
	buffer_addf(to, "Disposition: %s/MDN%s; %s\r\n", json_string_value(json_object_get(disposition, "actionMode")),
	            json_string_value(json_object_get(disposition, "sendingMode")) + sizeof("mdn") - 1,
	            json_string_value(json_object_get(disposition, "type")));
	for (void *it = json_object_iter(extensions); ok && it != NULL; it = json_object_iter_next(extensions, it))
		ok = write_report_field(c, to, "extensionFields", jmap_iter_key(it), json_object_iter_value(it));
	return ok;
}

static bool write_mdn_field(struct call *c, struct buffer *to, const char *name, enum email_form form,
                            const json_t *value)
{
	const char *problem = compose_field(to, &(struct email_field){ bytes_of(name), form, false }, value);

	return problem == NULL || jmap_refuse(c, "invalidProperties", "the %s field of the MDN %s", name, problem);
}

static bool write_mdn_header(struct call *c, const struct mdn_source *s, struct buffer *to)
{
	const struct bytes address = json_get_bytes(s->identity, "email");
	const json_t *from = call_keep(c, json_pack("[{sOsO}]", "name", json_object_get(s->identity, "name"), "email",
	                                            json_object_get(s->identity, "email")));
	json_t *recipients = call_keep(c, json_array());

	for (size_t i = 0; i < json_array_size(s->recipients); i++)
		(void)json_array_append_new(recipients,
		                            json_pack("{sO}", "email",
		                                      json_object_get(json_array_get(s->recipients, i), "email")));
	buffer_add_str(to, "Date: ");
	mime_encode_date(to, s->now, 0);
	buffer_addf(to, "\r\nMessage-ID: <%s%.*s>\r\nAuto-Submitted: auto-replied\r\nMIME-Version: 1.0\r\n", s->unique,
	            BYTES_FMT(bytes_from(address, bytes_rfind(address, '@'))));
	return write_mdn_field(c, to, "From", EMAIL_AS_ADDRESSES, from) &&
	       write_mdn_field(c, to, "To", EMAIL_AS_ADDRESSES, recipients) &&
	       write_mdn_field(c, to, "Subject", EMAIL_AS_TEXT, json_object_get(s->mdn, "subject"));
}

/* Returns the wider of DOMAIN and the domain of this part. */
static enum content_domain write_mdn_part(struct buffer *to, const struct mdn_source *s, const char *type,
                                          struct bytes content, enum content_domain domain)
{
	const bool is_text = bytes_starts(bytes_of(type), BYTES_LIT("text/"));
	enum content_domain own;

	buffer_addf(to, "\r\n--%s\r\nContent-Type: %s\r\n", s->unique, type);
	own = compose_content(to, content, is_text, !is_text);
	return own > domain ? own : domain;
}

/* A report outside ASCII has the type of RFC 6533. */
static void write_mdn_body(const struct mdn_source *s, struct bytes report, struct buffer *to)
{
	const char *type = bytes_is_ascii(report) ? "message/disposition-notification"
	                                          : "message/global-disposition-notification";
	struct buffer parts = { 0 };
	enum content_domain domain = write_mdn_part(&parts, s, "text/plain; charset=utf-8",
	                                            json_get_bytes(s->mdn, "textBody"), CONTENT_7BIT);

	domain = write_mdn_part(&parts, s, type, report, domain);
	if (json_get_flag(s->mdn, "includeOriginalMessage"))
		domain = write_mdn_part(&parts, s, "message/rfc822", s->original, domain);
	buffer_addf(to, "%sContent-Type: multipart/report; report-type=%s;\r\n boundary=\"%s\"\r\n",
	            compose_domain_field(domain), type + sizeof("message/") - 1, s->unique);
	buffer_add(to, buffer_bytes(&parts));
	buffer_addf(to, "\r\n--%s--\r\n", s->unique);
	buffer_fini(&parts);
}

bool mdn_write(struct call *c, const struct mdn_source *s, struct buffer *to)
{
	struct buffer report = { 0 };
	const bool ok = write_mdn_header(c, s, to) && write_mdn_report(c, s->mdn, &report);

	if (ok)
		write_mdn_body(s, buffer_bytes(&report), to);
	buffer_fini(&report);
	return ok;
}
