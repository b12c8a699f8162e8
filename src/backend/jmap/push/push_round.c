/* push_round.c - compares an account's states with those that each subscription knows.
 *
 * What was delivered is stored, so the next master sends exactly what this one has not. The open ledger keeps
 * PushSubscription/set from running meanwhile. */
#include <stdlib.h>
#include <string.h>

#include "audit_event.h"
#include "clock.h"
#include "holds.h"
#include "jmap_call.h"
#include "log.h"
#include "move_gate.h"
#include "push_private.h"
#include "push_state.h"
#include "registry.h"
#include "time_trust.h"

#define REVOCATION_RECHECK_S 60

/* A round has no operation id, so its places mean nothing. */
static const struct call_place round_place = { 0, 0 };

/* Advance the text KNOWN to the account's STATES. Returns { change, known } for as long as the call lasts. */
static json_t *advance_subscription(struct call *c, const json_t *subscription, const char *known, json_t *states)
{
	char *types = push_types_of(json_object_get(subscription, "types"));
	json_t *accounts = call_keep(c, json_pack("{s:O}", c->head.account_id, states)), *change, *result;
	struct buffer digests = { 0 }, text = { 0 };

	push_state_read(bytes_of(known), &digests);
	change = push_state_advance(&digests, accounts, types);
	push_state_write(buffer_bytes(&digests), &text);
	result = json_pack("{s:o*,s:o}", "change", change, "known", jmap_adopt_string(&text));
	buffer_fini(&digests);
	free(types);
	return call_keep(c, result);
}

/* KNOWN is a string, or NULL to remove the record. */
static bool store_known_states(struct call *c, struct call_place place, const char *id, json_t *known)
{
	return jmap_put_record(c, place, PUSH_KNOWN_STATES, bytes_of(id),
	                       known != NULL ? call_keep(c, json_pack("{s:O}", "known", known)) : NULL, SIZE_MAX);
}

bool push_store_current_states(struct call *c, struct call_place place, const json_t *subscription)
{
	json_t *states = jmap_read_states(c, NULL);

	return states != NULL &&
	       store_known_states(c, place, json_get_text(subscription, "id"),
	                          json_object_get(advance_subscription(c, subscription, "", states), "known"));
}

static void note_push_expiry(struct push_round *r, int64_t time)
{
	if (r->next_expiry == 0 || time < r->next_expiry)
		r->next_expiry = time;
}

/* Destroy SUBSCRIPTION if it has ended; otherwise add it to r->remaining, and to ACTIVE if it may get a message. */
static bool review_subscription(struct push_round *r, json_t *subscription, json_t *active)
{
	struct call *c = &r->call;
	const char *id = json_get_text(subscription, "id"), *end = NULL;
	const int64_t expires = (int64_t)json_get_number(subscription, "expires"), now = clock_wall_s();
	const struct push_credential credential = push_credential_read(c, json_get_text(subscription, "credential"));
	const enum push_validity validity = push_credential_check(&credential, subscription);

	if (json_object_get(r->gone, id) != NULL)
		end = "the push service no longer has it";
	else if (expires <= now && time_is_trusted())
		end = "it has expired";
	else if (validity == PUSH_REVOKED && credential.is_current)
		end = "its credentials are no longer valid";
	if (end != NULL && validity == PUSH_REVOKED)
		audit_event(&(struct audit_event){ .operation = "endSubscription",
		                                   .summary = "End a push subscription",
		                                   .caller = bytes_of(c->head.user),
		                                   .user = bytes_of(c->head.user),
		                                   .detail = bytes_of(end) });
	if (end != NULL) {
		log_event(LOG_INFO, "backend.push.ended", LOG_STR("user", c->head.user), LOG_STR("id", id),
		          LOG_STR("why", end));
		return jmap_put_record(c, round_place, PUSH_SUBSCRIPTIONS, bytes_of(id), NULL, SIZE_MAX);
	}
	if (validity == PUSH_VALID && push_credential_remember(&credential, subscription) &&
	    !jmap_put_record(c, round_place, PUSH_SUBSCRIPTIONS, bytes_of(id), subscription, SIZE_MAX))
		return false;
	push_credential_request_rechecks(c, subscription);
	note_push_expiry(r, validity == PUSH_VALID && expires > now ? expires : now + REVOCATION_RECHECK_S);
	(void)json_object_set_new(r->remaining, id, json_true());
	if (validity == PUSH_VALID && expires > now && json_get_flag(subscription, "verified") &&
	    json_object_get(r->waiting, id) == NULL)
		(void)json_array_append(active, subscription);
	return true;
}

/* Bring the stored records up to date, and fill KNOWN with their texts. */
static bool settle_known_states(struct push_round *r, json_t *known)
{
	struct call *c = &r->call;
	json_t *records = call_keep(c, jmap_records(c, PUSH_KNOWN_STATES));

	for (size_t i = 0; i < json_array_size(records); i++) {
		const char *id = json_get_text(json_array_get(records, i), "id");
		json_t *delivered = json_object_get(r->delivered, id);
		const bool remains = json_object_get(r->remaining, id) != NULL;

		if ((!remains || delivered != NULL) &&
		    !store_known_states(c, round_place, id, remains ? delivered : NULL))
			return false;
		(void)json_object_set(known, id,
		                      delivered != NULL ? delivered
		                                        : json_object_get(json_array_get(records, i), "known"));
	}
	return records != NULL;
}

static bool compose_push_messages(struct push_round *r, json_t *active, const json_t *known)
{
	json_t *states = json_array_size(active) > 0 ? jmap_read_states(&r->call, NULL) : NULL;

	for (size_t i = 0; states != NULL && i < json_array_size(active); i++) {
		json_t *subscription = json_array_get(active, i);
		const char *id = json_get_text(subscription, "id");
		json_t *message = advance_subscription(&r->call, subscription, json_get_text(known, id), states);

		if (json_object_get(message, "change") != NULL) {
			(void)json_object_set(message, "subscription", subscription);
			(void)json_object_set(r->messages, id, message);
		}
	}
	return !call_has_failed(&r->call);
}

static bool is_inbox_missing(struct call *c)
{
	struct store_view *v = call_view(c);
	struct mailbox m;
	const bool is_missing = v != NULL && store_view_mailbox(v, c->root, &m, NULL) == STORE_NO_MAILBOX;

	store_view_close(&v);
	return is_missing;
}

static bool run_push_round(struct push_round *r)
{
	struct call *c = &r->call;
	json_t *active = call_keep(c, json_array()), *known = call_keep(c, json_object()), *records;

	if (is_inbox_missing(c))
		return true;
	if (!backend_may_serve(c->backend) || holds_user(c->backend, bytes_of(c->head.user)) ||
	    move_gate_has_moved(c->backend, c->root) || jmap_ledger(c) == NULL ||
	    (records = call_keep(c, jmap_records(c, PUSH_SUBSCRIPTIONS))) == NULL)
		return false;
	for (size_t i = 0; i < json_array_size(records); i++) {
		if (!review_subscription(r, json_array_get(records, i), active))
			return false;
	}
	return settle_known_states(r, known) && compose_push_messages(r, active, known);
}

void push_round_run(void *round)
{
	struct push_round *r = round;

	if (!run_push_round(r))
		(void)call_fail(&r->call, "serverUnavailable", "The account is not available.");
	jmap_close_ledger(&r->call);
}
