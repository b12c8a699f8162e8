/* submission_create.c - checks a new EmailSubmission (RFC 8621 section 7.5), and prepares its message. */
#include "clock.h"
#include "compose_field.h"
#include "email_header.h"
#include "jmap_sending.h"
#include "mime_encode.h"
#include "mime_syntax.h"
#include "site_fields.h"
#include "words.h"

#define MAX_AUTHOR_BYTES 4096 /* of all SUBMISSION_AUTHOR_FIELDS */

struct submission_draft {
	struct call *call;
	const char *id;
	json_t *identity;
	const struct ledger_email *email;
	struct buffer original, outgoing;
	json_t *envelope; /* owned */
	int64_t release;
};

static bool find_submitted_objects(struct submission_draft *d, const struct ledger *l, const json_t *given)
{
	const json_t *status = json_object_get(given, "undoStatus");
	const uint32_t email = ledger_find_email(l, json_get_bytes(given, "emailId"));
	struct call *c = d->call;
	bool ok = true;

	d->email = ledger_email(l, email);
	d->identity = identity_find(c, json_get_bytes(given, "identityId"));
	if (call_has_failed(c))
		return false;
	if (d->identity == NULL)
		ok = jmap_refuse_property(c, "identityId", "identityId names no Identity");
	if (email == 0)
		ok = jmap_refuse_property(c, "emailId", "emailId names no Email");
	if (!jmap_is_null(status) && !bytes_has_word(BYTES_LIT("pending final"), jmap_bytes(status)))
		ok = jmap_refuse_property(c, "undoStatus", "the server sets undoStatus of a new submission");
	return ok;
}

static void copy_outgoing_fields(struct buffer *to, struct bytes header)
{
	struct bytes name, body;

	while (mime_next_field(&header, &name, &body)) {
		if (is_site_field(name) || words_have(BYTES_LIT("Bcc Resent-Bcc"), name))
			continue;
		buffer_add(to, bytes_make(name.p, (size_t)(body.p - name.p) + body.n));
		buffer_add_str(to, "\r\n");
	}
	buffer_add_str(to, "\r\n");
}

/* Blind copies and the site's own fields are removed, and the fields that RFC 6409 section 8 asks for are added. */
static void write_outgoing_message(struct submission_draft *d)
{
	const struct bytes message = buffer_bytes(&d->original), header = mime_header_of(message);
	const struct bytes sender = json_get_bytes(d->identity, "email");

	if (mime_field(header, "Date").p == NULL) {
		buffer_add_str(&d->outgoing, "Date: ");
		mime_encode_date(&d->outgoing, d->release, 0);
		buffer_add_str(&d->outgoing, "\r\n");
	}
	if (mime_field(header, "Message-ID").p == NULL)
		buffer_addf(&d->outgoing, "Message-ID: <%s%.*s>\r\n", d->id,
		            BYTES_FMT(bytes_from(sender, bytes_rfind(sender, '@'))));
	copy_outgoing_fields(&d->outgoing, header);
	buffer_add(&d->outgoing, bytes_from(message, header.n));
}

static size_t count_header_fields(struct bytes header, const char *name)
{
	struct bytes body;
	size_t count = 0;

	while (mime_next_named(&header, bytes_of(name), &body))
		count++;
	return count;
}

/* An MTA may take a CR alone for the end of a line, and so see fields that were not checked. */
static bool has_stray_controls(struct bytes header)
{
	for (size_t i = 0; i < header.n; i++) {
		if (header.p[i] == '\0' || (header.p[i] == '\r' && (i + 1 == header.n || header.p[i + 1] != '\n')))
			return true;
	}
	return false;
}

/* An MTA may end the header at such a line, or take it for the "From " line of an mbox file. */
static bool has_invalid_field_name(struct bytes header)
{
	struct bytes name, body;

	while (mime_next_field(&header, &name, &body)) {
		if (!email_is_field_name(name))
			return true;
	}
	return false;
}

static bool check_outgoing_header(struct call *c, struct bytes header)
{
	const size_t authors = json_array_size(addresses_in_header(c, header, "From"));
	const size_t senders = json_array_size(addresses_in_header(c, header, "Sender"));
	json_t *invalid = call_keep(c, json_array());

	if (count_header_fields(header, "From") != 1 || authors == 0 || (authors > 1 && senders == 0))
		(void)json_array_append_new(invalid, json_string("from"));
	if (senders > 1 || count_header_fields(header, "Sender") != senders)
		(void)json_array_append_new(invalid, json_string("sender"));
	if (has_stray_controls(header) || has_invalid_field_name(header))
		(void)json_array_append_new(invalid, json_string("headers"));
	if (json_array_size(invalid) == 0)
		return true;
	(void)jmap_refuse(c, "invalidEmail",
	                  "the header needs one From field, one Sender if there are several authors, valid field "
	                  "names, and no NUL or single CR");
	(void)json_object_set(c->refusal, "properties", invalid);
	return false;
}

static bool check_author_field(struct call *c, struct bytes name, struct bytes body)
{
	struct arena a = { 0 };
	size_t count;
	const struct email_address *addresses = email_addresses(body, &a, &count);
	bool ok = email_shows_only(body, addresses, count, &a) ||
	          jmap_refuse(c, "forbiddenFrom", "the %.*s field is malformed", BYTES_FMT(name));

	for (size_t i = 0; ok && i < count; i++)
		ok = identity_is_allowed(c, addresses[i].email) ||
		     jmap_refuse(c, "forbiddenFrom", "%.*s is not one of the user's addresses",
		                 BYTES_FMT(addresses[i].email));
	arena_fini(&a);
	return ok;
}

static bool check_outgoing_authors(struct call *c, struct bytes header)
{
	struct bytes name, body;
	size_t size = 0;

	while (mime_next_field(&header, &name, &body)) {
		if (!words_have(BYTES_LIT(SUBMISSION_AUTHOR_FIELDS), name))
			continue;
		size += body.n;
		if (size > MAX_AUTHOR_BYTES)
			return jmap_refuse(c, "forbiddenFrom", "the fields that name authors have more than %d bytes",
			                   MAX_AUTHOR_BYTES);
		if (!check_author_field(c, name, body))
			return false;
	}
	return true;
}

static bool derive_envelope(struct submission_draft *d)
{
	const struct bytes header = mime_header_of(buffer_bytes(&d->original));
	struct bytes sender = jmap_bytes(json_array_get(addresses_in_header(d->call, header, "Sender"), 0));

	if (sender.n == 0)
		sender = jmap_bytes(json_array_get(addresses_in_header(d->call, header, "From"), 0));
	if (!identity_has_address(d->identity, sender))
		sender = json_get_bytes(d->identity, "email");
	d->envelope = envelope_from_addresses(d->call, sender, addresses_in_header(d->call, header, "To Cc Bcc"));
	return d->envelope != NULL;
}

static bool prepare_submission(struct submission_draft *d, json_t *envelope)
{
	struct call *c = d->call;
	struct bytes header, sender;

	if (!jmap_is_null(envelope) && ((d->envelope = envelope_from_client(c, envelope)) == NULL ||
	                                !envelope_add_delay(c, d->envelope, &d->release)))
		return false;
	if (!submission_read_email(c, d->email, &d->original))
		return false;
	write_outgoing_message(d);
	header = mime_header_of(buffer_bytes(&d->outgoing));
	if (!check_outgoing_header(c, header) || (d->envelope == NULL && !derive_envelope(d)) ||
	    !check_outgoing_authors(c, header))
		return false;
	sender = json_get_bytes(json_object_get(d->envelope, "mailFrom"), "email");
	return identity_is_allowed(c, sender) ||
	       jmap_refuse(c, "forbiddenMailFrom", "<%.*s> is not one of the user's addresses", BYTES_FMT(sender));
}

static bool submit_draft(struct submission_draft *d, unsigned object, json_t *given)
{
	const struct ledger *l = jmap_ledger(d->call);
	char thread[LEDGER_THREAD_ID_MAX];
	struct new_submission s;

	if (l == NULL || !find_submitted_objects(d, l, given))
		return false;
	ledger_thread_id(l, d->email->thread, thread);
	if (!prepare_submission(d, json_object_get(given, "envelope")))
		return false;
	buffer_fini(&d->original);
	s = (struct new_submission){ .message = buffer_bytes(&d->outgoing), .release = d->release };
	s.object = call_keep(d->call,
	                     json_pack("{sssOsOsssO}", "id", d->id, "identityId", json_object_get(d->identity, "id"),
	                               "emailId", json_object_get(given, "emailId"), "threadId", thread, "envelope",
	                               d->envelope));
	return submission_enqueue(d->call, object, &s);
}

json_t *submission_create(struct call *c, unsigned object, json_t *given)
{
	const struct call_place place = { object, 0 };
	struct submission_draft d = { .call = c, .id = jmap_new_id(c, place, 'S'), .release = clock_wall_s() };
	const bool ok = call_was_done(c, place) || (!call_has_failed(c) && submit_draft(&d, object, given));

	buffer_fini(&d.original);
	buffer_fini(&d.outgoing);
	json_decref(d.envelope);
	return ok ? json_string(d.id) : NULL;
}
