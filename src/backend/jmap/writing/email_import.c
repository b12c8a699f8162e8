/* email_import.c - Email/import (RFC 8621 section 4.8), and the same for the messages that Email/copy brings. */
#include "email_create.h"
#include "email_object.h"
#include "jmap_blob.h"
#include "mime_line_ends.h"

static bool check_import_properties(struct call *c, json_t *given)
{
	const char *name;
	json_t *value;

	json_object_foreach (given, name, value) {
		if (!bytes_has_word(BYTES_LIT("blobId mailboxIds keywords receivedAt"), bytes_of(name)))
			(void)jmap_refuse_property(c, name, "an EmailImport has no such property");
	}
	if (!json_is_string(json_object_get(given, "blobId")))
		(void)jmap_refuse_property(c, "blobId", "blobId must be the id of a blob");
	return c->refusal == NULL;
}

static bool check_imported_message(struct call *c, struct bytes message)
{
	if (bytes_find(message, '\0') < message.n)
		return jmap_refuse(c, "invalidEmail", "the message contains NUL bytes");
	return email_is_parsable(mime_without_bom(message)) ||
	       jmap_refuse(c, "invalidEmail", "the blob is not a message: it does not begin with a header field");
}

static void convert_line_ends(struct call *c, struct buffer *message)
{
	struct arena scratch = { 0 };
	const struct bytes converted = mime_with_crlf(buffer_bytes(message), &c->task.user.server->mime_limits,
	                                              &scratch);

	if (converted.p != message->p) {
		buffer_clear(message);
		buffer_add(message, converted);
	}
	arena_fini(&scratch);
}

/* The newest Received field comes first, and has its date behind the last semicolon. A date in the future is
 * ignored, because it would keep the email at the top of every list. */
static void read_received_date(struct bytes message, int64_t *received)
{
	const struct bytes body = mime_field(mime_header_of(message), "Received");
	const size_t semicolon = bytes_rfind(body, ';');
	int64_t seconds, days;

	if (semicolon < body.n && mime_date(bytes_from(body, semicolon + 1), &seconds, &days) && seconds >= 0 &&
	    seconds <= *received)
		*received = seconds;
}

static bool read_imported_blob(struct call *c, unsigned object, json_t *given, struct buffer *to, int64_t *received,
                               uint64_t *work)
{
	const struct bytes id = json_get_bytes(given, "blobId");
	enum blob_result result;

	if (!check_import_properties(c, given))
		return false;
	result = blob_read_counted(c, id, to, work);
	if (result == BLOB_NOT_FOUND)
		return jmap_refuse_property(c, "blobId", "there is no such blob");
	if (result != BLOB_FOUND || !check_imported_message(c, buffer_bytes(to)))
		return false;
	convert_line_ends(c, to);
	read_received_date(buffer_bytes(to), received);
	return true;
}

/* A copy keeps its bytes, and so its id. */
static bool read_copied_message(struct call *c, unsigned object, json_t *given, struct buffer *to, int64_t *received,
                                uint64_t *work)
{
	buffer_add(to, c->data);
	return true;
}

static bool import_emails(struct call *c, email_source_fn *source, email_check_fn *check)
{
	struct email_outcome outcome = email_outcome_new(c);
	json_t *emails = NULL, *old_state;

	if (!call_allow_arguments(c, "ifInState emails") || !call_argument(c, "emails", JSON_OBJECT, &emails))
		return false;
	if (emails == NULL)
		return call_fail(c, "invalidArguments", "the argument emails is missing");
	if (json_object_size(emails) > JMAP_MAX_SET)
		return call_fail(c, "requestTooLarge", "one call may import at most %d emails", JMAP_MAX_SET);
	old_state = jmap_check_state(c, LEDGER_EMAIL, (unsigned)json_object_size(emails));
	return old_state != NULL && email_create_all(c, emails, source, check, &outcome) &&
	       email_outcome_respond(c, &outcome, NULL, old_state, "created notCreated");
}

bool jmap_email_import(struct call *c)
{
	return import_emails(c, read_imported_blob, check_import_properties);
}

bool jmap_email_import_copy(struct call *c)
{
	return import_emails(c, read_copied_message, NULL);
}
