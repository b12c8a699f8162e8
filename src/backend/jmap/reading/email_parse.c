/* email_parse.c - Email/parse (RFC 8621 section 4.9). */
#include "json.h"
#include "mime_line_ends.h"
#include "reading_private.h"

/* The members or elements of the three results. */
struct parsed_emails {
	struct buffer parsed, not_parsable, not_found;
};

static bool write_parsed_email(struct call *c, struct email_writer *w, struct bytes id, struct bytes message)
{
	const struct email_properties *metadata = &w->request->metadata;
	const struct bytes text = mime_without_bom(message);

	reading_add_id(w->to, id);
	buffer_add_str(w->to, ":{");
	for (size_t i = 0; i < metadata->count; i++) {
		email_write_key(w->to, &metadata->at[i]);
		if (metadata->at[i].kind == EMAIL_BLOB_ID)
			json_add_text(w->to, id);
		else if (metadata->at[i].kind == EMAIL_SIZE)
			buffer_add_u64(w->to, message.n);
		else
			buffer_add_str(w->to, "null");
	}
	if (!reading_write_content(
		    c, w, &(struct email_source){ .message = text, .offset = message.n - text.n, .blob_id = id }))
		return false;
	buffer_add_u8(w->to, '}');
	return true;
}

static bool parse_email_blob(struct call *c, struct email_writer *w, struct bytes id, struct parsed_emails *p)
{
	struct buffer data = { 0 };
	const enum blob_result result = blob_read_counted(c, id, &data, &w->work);
	bool ok = result != BLOB_FAILED;

	if (result != BLOB_FOUND)
		reading_add_id(&p->not_found, id);
	else if (id.n > EMAIL_MAX_PARSED_ID || !email_is_parsable(mime_without_bom(buffer_bytes(&data))))
		reading_add_id(&p->not_parsable, id);
	else
		ok = write_parsed_email(c, w, id, buffer_bytes(&data));
	buffer_fini(&data);
	return ok && reading_may_continue(c, w->work, p->parsed.n);
}

/* Append CONTENT, which is given, between the two BRACKETS; or null if it is empty. */
static void add_parse_result(struct buffer *to, const char *key, const char *brackets, struct buffer *content)
{
	json_key(to, key);
	if (content->n == 0)
		buffer_add_str(to, "null");
	else
		buffer_addf(to, "%c%.*s%c", brackets[0], BYTES_FMT(buffer_bytes(content)), brackets[1]);
	buffer_fini(content);
}

bool jmap_email_parse(struct call *c)
{
	struct parsed_emails p = { 0 };
	struct buffer response = { 0 };
	struct email_writer w;
	json_t *ids = NULL;
	bool ok = true;

	if (!call_allow_arguments(c, "blobIds " EMAIL_REQUEST_ARGUMENTS) ||
	    !jmap_ids_argument(c, "blobIds", JMAP_MAX_GET, &ids) || !reading_begin_emails(c, false, &p.parsed, &w))
		return false;
	if (ids == NULL)
		return call_fail(c, "invalidArguments", "blobIds is required");
	for (size_t i = 0; ok && i < json_array_size(ids); i++)
		ok = parse_email_blob(c, &w, jmap_bytes(json_array_get(ids, i)), &p);
	buffer_add_u8(&response, '{');
	json_key_string(&response, "accountId", bytes_of(c->head.account_id));
	add_parse_result(&response, "parsed", "{}", &p.parsed);
	add_parse_result(&response, "notParsable", "[]", &p.not_parsable);
	add_parse_result(&response, "notFound", "[]", &p.not_found);
	buffer_add_u8(&response, '}');
	ok = ok && call_respond_text(c, NULL, buffer_bytes(&response));
	buffer_fini(&response);
	return ok;
}
