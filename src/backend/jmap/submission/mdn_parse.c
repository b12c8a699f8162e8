/* mdn_parse.c - MDN/parse (RFC 9007 section 2.2): reads message disposition notifications (RFC 8098). */
#include "email_header.h"
#include "jmap_blob.h"
#include "jmap_sending.h"
#include "mdn_message.h"
#include "mime_envelope.h"
#include "mime_syntax.h"
#include "reading_private.h"
#include "utf8.h"
#include "words.h"

#define MAX_MDN_TEXT_BYTES (64u << 10) /* of the readable part, and of the report */
#define MAX_MDN_SEARCHED_EMAILS 2000   /* the newest, among which the original is looked for */

static bool is_mdn_report_part(const struct mime_part *part)
{
	return bytes_equal_nocase_str(part->type, "message") &&
	       words_have(BYTES_LIT("disposition-notification global-disposition-notification"), part->subtype);
}

static bool is_mdn_text_part(const struct mime_part *part)
{
	return bytes_equal_nocase_str(part->type, "text") && bytes_equal_nocase_str(part->subtype, "plain");
}

/* Attached messages are not searched: a forwarded MDN is not one. */
static const struct mime_part *find_mdn_part(const struct mime_part *part, bool (*matches)(const struct mime_part *))
{
	const struct mime_part *found = matches(part) ? part : NULL;

	for (const struct mime_part *p = part->children; found == NULL && part->is_multipart && p != NULL; p = p->next)
		found = find_mdn_part(p, matches);
	return found;
}

/* The decoded text of PART, in A. */
static struct bytes text_of_mdn_part(struct bytes message, const struct mime_part *part, struct arena *a)
{
	struct mime_readable r;
	struct bytes text;

	mime_readable_init(&r, message, part, MAX_MDN_TEXT_BYTES);
	text = arena_copy(a, r.text);
	mime_readable_fini(&r);
	return text;
}

static json_t *mdn_field_value(struct bytes header, const char *name, struct arena *a)
{
	const struct bytes body = mime_field(header, name);

	return body.p != NULL ? jmap_string(mime_unfold(body, a)) : json_null();
}

static json_t *mdn_subject(struct bytes header, struct arena *a)
{
	const struct bytes body = mime_field(header, "Subject");
	struct buffer text = { 0 };

	if (body.p == NULL)
		return json_null();
	charset_decode_header(mime_unfold(body, a), &text);
	return jmap_adopt_string(&text);
}

/* "action-mode/sending-mode; type", perhaps with modifiers. NULL: it is malformed. */
static json_t *parse_disposition(struct bytes body, struct arena *a)
{
	static const struct {
		const char *property, *values;
		uint8_t end;
	} rows[] = { { "actionMode", MDN_ACTION_MODES, '/' },
		     { "sendingMode", MDN_SENDING_MODES, ';' },
		     { "type", MDN_TYPES, 0 } };
	uint8_t *lower = arena_alloc(a, body.n + 1);
	struct cursor c = cursor_of(bytes_make(lower, body.n));
	json_t *disposition = json_object();

	bytes_lower(lower, body);
	for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
		struct bytes token;

		mime_skip_cfws(&c);
		token = mime_take_token(&c);
		mime_skip_cfws(&c);
		if (!bytes_has_word(bytes_of(rows[i].values), token) ||
		    (rows[i].end != 0 && !cursor_take(&c, rows[i].end))) {
			json_decref(disposition);
			return NULL;
		}
		(void)json_object_set_new(disposition, rows[i].property, jmap_string(token));
	}
	return disposition;
}

/* Set KEY of OBJECT to the list or object VALUE, which is given, or to null if that is empty. */
static void set_unless_empty(json_t *object, const char *key, json_t *value)
{
	(void)json_object_set_new(object, key, jmap_null_if_empty(value));
}

static void add_mdn_report(json_t *mdn, struct bytes report, struct arena *a)
{
	static const char *const fields[][2] = {
		{ "reportingUA", "Reporting-UA" },
		{ "mdnGateway", "MDN-Gateway" },
		{ "originalRecipient", "Original-Recipient" },
		{ "finalRecipient", "Final-Recipient" },
		{ "originalMessageId", "Original-Message-ID" },
	};
	json_t *errors = json_array(), *extensions = json_object();
	struct bytes name, body;

	for (size_t i = 0; i < sizeof(fields) / sizeof(fields[0]); i++)
		(void)json_object_set_new(mdn, fields[i][0], mdn_field_value(report, fields[i][1], a));
	while (mime_next_field(&report, &name, &body)) {
		if (bytes_equal_nocase_str(name, "Error"))
			(void)json_array_append_new(errors, jmap_string(mime_unfold(body, a)));
		else if (email_is_field_name(name) && !words_have(BYTES_LIT(MDN_FIELDS), name))
			jmap_set_member(extensions, name, jmap_string(mime_unfold(body, a)));
	}
	set_unless_empty(mdn, "error", errors);
	set_unless_empty(mdn, "extensionFields", extensions);
}

/* A new MDN object. NULL: MESSAGE is none. */
static json_t *parse_mdn(struct bytes message, const struct mime_limits *limits, struct arena *a)
{
	const struct mime_part *part = find_mdn_part(mime_parse(message, limits, a), is_mdn_report_part), *text;
	struct bytes report;
	json_t *disposition, *mdn;

	if (part == NULL || part->parent == NULL || !bytes_equal_nocase_str(part->parent->subtype, "report"))
		return NULL;
	report = bytes_trim(text_of_mdn_part(message, part, a));
	disposition = parse_disposition(mime_field(report, "Disposition"), a);
	if (disposition == NULL)
		return NULL;
	text = find_mdn_part(part->parent->children, is_mdn_text_part);
	mdn = json_pack("{snsososbso}", "forEmailId", "subject", mdn_subject(mime_header_of(message), a), "textBody",
	                text != NULL ? jmap_string(text_of_mdn_part(message, text, a)) : json_null(),
	                "includeOriginalMessage", part->next != NULL, "disposition", disposition);
	add_mdn_report(mdn, report, a);
	return mdn;
}

/* ---- finding the originals ---- */

/* Lent by V, or in A. It is empty if it is not known. */
static struct bytes message_id_of_email(struct store_view *v, const struct ledger *l, uint32_t email, struct arena *a)
{
	const struct ledger_copy *copy = ledger_copy(l, ledger_email(l, email)->copies);
	struct envelope envelope;
	struct bytes structure;
	struct message m;
	struct fault why;

	if (store_view_message(v, l->folders[copy->folder].handle.id, copy->uid, &m, &why) != STORE_OK ||
	    store_view_summary(v, &m, &structure, &why) != STORE_OK ||
	    !envelope_read(mime_blob_envelope(structure), ENVELOPE_IDS, a, &envelope))
		return BYTES_NONE;
	return bytes_trim(envelope.message_id);
}

/* An object from Message-IDs to the id of their only email, or to null. NULL: the call has failed. */
static json_t *recent_message_ids(struct call *c)
{
	struct ledger *l = jmap_ledger(c);
	struct store_view *v = l != NULL ? call_view(c) : NULL;
	struct ledger_walk newest;
	json_t *ids;

	if (v == NULL)
		return NULL;
	ids = call_keep(c, json_object());
	ledger_by_arrival(l, 0, false, &newest);
	for (uint32_t i = 0, email; i < MAX_MDN_SEARCHED_EMAILS && (email = ledger_next_email(&newest)) != 0; i++) {
		struct arena a = { 0 };
		const struct bytes id = message_id_of_email(v, l, email, &a);

		if (id.n > 0 && utf8_is_printable(id))
			jmap_set_member(ids, id,
			                jmap_get_member(ids, id) != NULL ? json_null()
			                                                 : json_string(ledger_email(l, email)->id));
		arena_fini(&a);
	}
	store_view_close(&v);
	return ids;
}

static bool find_mdn_originals(struct call *c, json_t *parsed)
{
	const json_t *ids = json_object_size(parsed) > 0 ? recent_message_ids(c) : NULL;

	for (void *it = json_object_iter(parsed); it != NULL; it = json_object_iter_next(parsed, it)) {
		json_t *mdn = json_object_iter_value(it);
		json_t *email = jmap_get_member(ids, json_get_bytes(mdn, "originalMessageId"));

		if (email != NULL)
			(void)json_object_set(mdn, "forEmailId", email);
	}
	return !call_has_failed(c);
}

/* ---- the method ---- */

struct mdn_results {
	json_t *parsed, *not_parsable, *not_found;
	uint64_t work;
};

static void parse_mdn_blob(struct call *c, json_t *id, struct mdn_results *to)
{
	struct buffer blob = { 0 };
	struct arena a = { 0 };
	const enum blob_result result = blob_read_counted(c, jmap_bytes(id), &blob, &to->work);
	json_t *mdn = result == BLOB_FOUND ? parse_mdn(buffer_bytes(&blob), &c->backend->mail.mime_limits, &a) : NULL;

	if (mdn != NULL)
		jmap_set_member(to->parsed, jmap_bytes(id), mdn);
	else
		(void)json_array_append(result == BLOB_FOUND ? to->not_parsable : to->not_found, id);
	arena_fini(&a);
	buffer_fini(&blob);
}

bool jmap_mdn_parse(struct call *c)
{
	struct mdn_results all = { call_keep(c, json_object()), call_keep(c, json_array()), call_keep(c, json_array()),
		                   0 };
	json_t *ids = NULL, *response;

	if (!call_allow_arguments(c, "blobIds") || !jmap_ids_argument(c, "blobIds", JMAP_MAX_SET, &ids))
		return false;
	if (ids == NULL)
		return call_fail(c, "invalidArguments", "blobIds is missing");
	for (size_t i = 0; i < json_array_size(ids) && !call_has_failed(c); i++) {
		if (!reading_may_continue(c, all.work, 0))
			return false;
		parse_mdn_blob(c, json_array_get(ids, i), &all);
	}
	if (call_has_failed(c) || !find_mdn_originals(c, all.parsed))
		return false;
	response = json_object();
	set_unless_empty(response, "parsed", json_incref(all.parsed));
	set_unless_empty(response, "notParsable", json_incref(all.not_parsable));
	set_unless_empty(response, "notFound", json_incref(all.not_found));
	return call_respond(c, NULL, response);
}
