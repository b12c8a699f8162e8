/* mdn_send.c - MDN/send (RFC 9007 section 2.1). An MDN is a submission that clients do not see. The ledger stays open
 * until $mdnsent is set, so two calls cannot both send one. */
#include "clock.h"
#include "jmap_email_set.h"
#include "jmap_sending.h"
#include "mdn_message.h"
#include "mime.h"

struct mdn_call {
	struct call *call;
	const json_t *identity;
	json_t *patches; /* onSuccessUpdateEmail */
	json_t *update;  /* for the implicit Email/set */
};

/* The patch for the MDN with the creation id KEY. It may also be named by the id of its Email. */
static json_t *patch_for_mdn(const struct mdn_call *m, struct bytes key, const json_t *given)
{
	json_t *patch = jmap_get_member(m->patches,
	                                bytes_of(arena_printf(&m->call->task.arena, "#%.*s", BYTES_FMT(key))));

	return patch != NULL ? patch : jmap_get_member(m->patches, json_get_bytes(given, "forEmailId"));
}

static bool sets_mdn_sent(const json_t *patch)
{
	return json_get_flag(patch, "keywords/$mdnsent") ||
	       json_get_flag(json_object_get(patch, "keywords"), "$mdnsent");
}

/* "type; address" */
static bool check_final_recipient(struct call *c, const json_t *given)
{
	const struct bytes value = json_get_bytes(given, "finalRecipient");
	const size_t end = bytes_find(value, ';');

	if (value.p == NULL)
		return true;
	if (end == value.n)
		return jmap_refuse_property(c, "finalRecipient",
		                            "finalRecipient must be like \"rfc822; name@example.org\"");
	return identity_is_allowed(c, bytes_trim(bytes_from(value, end + 1))) ||
	       jmap_refuse(c, "forbiddenFrom", "finalRecipient is not one of the user's addresses");
}

/* The envelope has the null sender (RFC 8098 section 3). */
static bool submit_mdn(const struct mdn_call *m, unsigned object, json_t *mdn, struct bytes original)
{
	struct call *c = m->call;
	json_t *envelope = envelope_from_addresses(c, BYTES_LIT(""),
	                                           addresses_in_header(c, mime_header_of(original),
	                                                               "Disposition-Notification-To"));
	const struct mdn_source source = { .mdn = mdn,
		                           .identity = m->identity,
		                           .recipients = json_object_get(envelope, "rcptTo"),
		                           .unique = jmap_new_id(c, (struct call_place){ object, 0 }, 'N'),
		                           .original = original,
		                           .now = clock_wall_s() };
	struct new_submission s = { .release = source.now, .is_unlisted = true };
	struct buffer message = { 0 };
	bool ok;

	if (envelope == NULL) {
		json_decref(jmap_take_refusal(c));
		return jmap_refuse(c, "notFound", "the Email has no valid Disposition-Notification-To field");
	}
	s.object = call_keep(c, json_pack("{ssso}", "id", source.unique, "envelope", envelope));
	ok = mdn_write(c, &source, &message);
	s.message = buffer_bytes(&message);
	ok = ok && submission_enqueue(c, object, &s);
	buffer_fini(&message);
	return ok;
}

static bool check_mdn_is_due(const struct mdn_call *m, const struct ledger *l, uint32_t email, struct bytes key,
                             const json_t *given)
{
	struct call *c = m->call;

	if (email == 0)
		return jmap_refuse(c, "notFound", "forEmailId names no Email");
	if (bytes_has_word(ledger_keywords(l, ledger_email(l, email)->keywords), BYTES_LIT("$mdnsent")) ||
	    json_object_get(m->update, ledger_email(l, email)->id) != NULL)
		return jmap_refuse(c, "mdnAlreadySent", "the Email has the keyword $mdnsent");
	if (!identity_is_allowed(c, json_get_bytes(m->identity, "email")))
		return jmap_refuse(c, "forbiddenFrom", "the address of the Identity is no longer one of the user's");
	return check_final_recipient(c, given) &&
	       jmap_email_check_patch(c, email, patch_for_mdn(m, key, given), c->context);
}

/* Returns the properties that the server has set, which last as long as the call, or NULL. */
static json_t *send_mdn(const struct mdn_call *m, unsigned object, struct bytes key, json_t *given)
{
	struct call *c = m->call;
	const struct bytes id = jmap_resolve_id(c, json_get_bytes(given, "forEmailId"));
	const bool was_sent = call_was_done(c, (struct call_place){ object, 0 });
	const struct ledger *l = jmap_ledger(c);
	const uint32_t email = l != NULL ? ledger_find_email(l, id) : 0;
	struct buffer original = { 0 };
	json_t *defaults = NULL, *mdn;

	if (l != NULL && mdn_check(c, given) && (was_sent || check_mdn_is_due(m, l, email, key, given)) &&
	    (email == 0 || submission_read_email(c, ledger_email(l, email), &original))) {
		defaults = call_keep(c, mdn_defaults(given, m->identity, mime_header_of(buffer_bytes(&original))));
		mdn = call_keep(c, json_copy(given));
		(void)json_object_update(mdn, defaults);
		if (was_sent || submit_mdn(m, object, mdn, buffer_bytes(&original)))
			jmap_set_member(m->update, id, json_incref(patch_for_mdn(m, key, given)));
		else
			defaults = NULL;
	}
	buffer_fini(&original);
	return defaults;
}

static bool read_mdn_arguments(struct mdn_call *m, json_t **send_r)
{
	struct call *c = m->call;
	json_t *identity = NULL;

	if (!jmap_list_has(c->head.using, "urn:ietf:params:jmap:mail"))
		return call_fail(c, "unknownMethod", "MDN/send also needs the capability urn:ietf:params:jmap:mail");
	if (!call_allow_arguments(c, "identityId send onSuccessUpdateEmail") ||
	    !call_argument(c, "identityId", JSON_STRING, &identity) || !call_argument(c, "send", JSON_OBJECT, send_r) ||
	    !submission_patches_argument(c, &m->patches))
		return false;
	if (*send_r == NULL)
		return call_fail(c, "invalidArguments", "send is missing");
	if (json_object_size(*send_r) > JMAP_MAX_SET)
		return call_fail(c, "requestTooLarge", "at most %d MDNs can be sent in one call", JMAP_MAX_SET);
	for (void *it = json_object_iter(*send_r); it != NULL; it = json_object_iter_next(*send_r, it)) {
		if (!sets_mdn_sent(patch_for_mdn(m, jmap_iter_key(it), json_object_iter_value(it))))
			return call_fail(c, "invalidArguments", "onSuccessUpdateEmail must set $mdnsent for each MDN");
	}
	m->identity = identity_find(c, jmap_resolve_id(c, jmap_bytes(identity)));
	return m->identity != NULL || call_fail(c, "invalidArguments", "identityId names no Identity");
}

bool jmap_mdn_send(struct call *c)
{
	struct mdn_call m = { .call = c, .update = call_keep(c, json_object()) };
	json_t *sent = call_keep(c, json_object()), *not_sent = call_keep(c, json_object()), *send = NULL;
	unsigned object = 0;

	c->context = arena_zalloc(&c->task.arena, sizeof(uint64_t)); /* for submission_read_email() */
	if (!read_mdn_arguments(&m, &send))
		return false;
	for (void *it = json_object_iter(send); it != NULL; it = json_object_iter_next(send, it)) {
		json_t *result = send_mdn(&m, object++, jmap_iter_key(it), json_object_iter_value(it));

		if (call_has_failed(c))
			return false;
		if (result != NULL)
			jmap_set_member(sent, jmap_iter_key(it), json_incref(result));
		else
			jmap_set_member(not_sent, jmap_iter_key(it), jmap_take_refusal(c));
	}
	return call_respond(c, NULL,
	                    json_pack("{sO?sO?}", "sent", json_object_size(sent) > 0 ? sent : NULL, "notSent",
	                              json_object_size(not_sent) > 0 ? not_sent : NULL)) &&
	       (json_object_size(m.update) == 0 || jmap_email_set_implicit(c, object, m.update, NULL));
}
