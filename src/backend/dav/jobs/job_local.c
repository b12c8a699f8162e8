/* job_local.c - takes scheduling messages to the masters of local users. Each attempt looks the server up again, and so
 * follows moves and failovers. */
#include "job_pass.h"

#include <string.h>

#include "clock.h"
#include "send_limit.h"
#include "server_addresses.h"

#define SCHEDULE_CALL_TIMEOUT_MS 20000

static const char *receive_on_this_server(struct job_run *r, struct bytes inbox, struct bytes user,
                                          const struct job_offer *offer)
{
	struct job_pass *p = r->pass;
	const char *status;
	struct mail_task t = { 0 };
	struct mail_error e;

	mail_task_init(&t, p->task.shard, user, p->task.via, "");
	if (!job_take_offer(p->backend, &t, inbox, offer, &status, &e)) {
		r->why = e.why;
		status = JOB_WAITS;
	}
	mail_task_fini(&t);
	return status;
}

static struct bytes head_of_schedule_call(struct arena *a, struct bytes inbox, struct bytes user,
                                          const struct job_offer *offer)
{
	json_t *arguments = json_pack("{sososbsososo}", "id", jmap_string(offer->delivery.id), "sender",
	                              jmap_string(offer->delivery.sender), "hasMta", offer->has_mta, "mailedUid",
	                              jmap_string(offer->mailed_uid), "senderName",
	                              jmap_string(offer->delivery.sender_name), "senderId",
	                              jmap_string(offer->delivery.sender_id));
	const struct call_head head = { .user = arena_str(a, user),
		                        .user_id = "",
		                        .peer = "",
		                        .account_id = "",
		                        .root = arena_str(a, inbox),
		                        .method = DAV_SCHEDULE_CALL,
		                        .arguments = arguments,
		                        .time = clock_wall_s() };
	struct buffer text = { 0 };

	call_head_write(&text, &head);
	json_decref(arguments);
	return arena_adopt(a, &text);
}

/* Released servers answer BAD or NOPERM. */
static const char *state_of_schedule_reply(struct job_run *r, const struct server_call *call)
{
	const enum call_refusal refusal = call_refusal_of(call->code);
	const char *state = JOB_WAITS, *status, *description;
	json_t *response;

	if (!call->is_ok && (refusal == CALL_NO_CODE || refusal == CALL_NOT_ALLOWED))
		return JOB_BY_MAIL;
	if (!call->is_ok)
		return refusal == CALL_TOO_BIG ? JOB_REJECTED : JOB_WAITS;
	response = json_loadb((const char *)call->literal.p, call->literal.n, 0, NULL);
	status = json_string_value(json_object_get(response, "status"));
	description = json_string_value(json_object_get(response, "description"));
	if (status != NULL && status[0] != '\0' && strchr(status, ' ') == NULL)
		state = arena_str(&r->arena, bytes_of(status));
	else if (bytes_equal_str(json_get_bytes(response, "type"), "unknownMethod"))
		state = JOB_BY_MAIL;
	(void)fault_set(&r->why, FAULT_TRANSIENT, "%s: %s", call->server,
	                description != NULL ? description : "the recipient's calendar has refused it");
	json_decref(response);
	return state;
}

static const char *receive_on_other_server(struct job_run *r, struct bytes inbox, struct bytes user,
                                           const struct job_offer *offer)
{
	const struct bytes words[] = { head_of_schedule_call(&r->arena, inbox, user, offer), offer->delivery.text };
	struct server_call call = {
		.command = CALL_COMMAND, .words = words, .count = 2, .timeout_ms = SCHEDULE_CALL_TIMEOUT_MS
	};
	struct job_pass *p = r->pass;
	const enum attempt found = outbox_locate(p->outbox, inbox, &r->arena, &call.server, &r->why);

	if (found == ATTEMPT_NO_MAILBOX)
		(void)fault_set(&r->why, FAULT_TRANSIENT, "the recipient's INBOX is not ready");
	if (found != ATTEMPT_DONE)
		return JOB_WAITS;
	if (!server_addresses_is_known(p->backend->server_addresses, call.server))
		return JOB_BY_MAIL; /* it runs Cyrus */
	if (outbox_call_server(p->outbox, &call, &r->arena, &r->why) != ATTEMPT_DONE)
		return JOB_WAITS;
	return state_of_schedule_reply(r, &call);
}

static const char *deliver_to_inbox_owner(struct job_run *r, const struct job_slot *s, struct bytes inbox)
{
	struct backend *b = r->pass->backend;
	const struct schedule_message *message = &r->job.messages[s->message];
	const struct names names = mail_names(&b->mail, BYTES_NONE, false);
	const bool was_mailed = job_mailed_has(r, inbox);
	/* All addresses of a user share the id, so the user gets the message once. */
	const struct bytes id = bytes_of(arena_printf(&r->arena, "%.*sm%zu", BYTES_FMT(r->job.id), s->message));
	const struct job_offer offer = { .delivery = { .id = id,
		                                       .sender = r->job.sender,
		                                       .text = message->text,
		                                       .sender_name = r->pass->task.user.names.user,
		                                       .sender_id = r->pass->account_id },
		                         .has_mta = outbox_has_mta(b->cfg),
		                         .mailed_uid = was_mailed ? r->job.uid : BYTES_LIT("") };
	struct buffer owner = { 0 };
	const char *state;
	struct bytes user;

	(void)names_owner(&names, inbox, &owner);
	user = arena_adopt(&r->arena, &owner);
	(void)fault_set(&r->why, FAULT_CLIENT, "the recipient's calendar has refused it");
	state = job_serves_recipient(b, inbox, user) ? receive_on_this_server(r, inbox, user, &offer)
	                                             : receive_on_other_server(r, inbox, user, &offer);
	if (strcmp(state, JOB_BY_MAIL) == 0 && !was_mailed && !message->is_local_only)
		job_mailed_add(r, inbox);
	return state;
}

/* Each pair of users has a count of its own, so that a large meeting does not use up the organizer's mail. Answers that
 * are passed on do not count, since attendees cause them, and have been counted there. */
static const char *deliver_within_limit(struct job_run *r, const struct job_slot *s, struct bytes inbox)
{
	struct job_pass *p = r->pass;
	const uint64_t max = config_number(p->backend->cfg, "sieve_max_sent_per_hour"), now_ms = clock_mono_ms();
	const struct bytes pair = bytes_of(arena_printf(&r->arena, "%.*s\n%.*s", BYTES_FMT(p->root), BYTES_FMT(inbox)));
	const char *state;

	if (max == 0 || r->job.messages[s->message].is_local_only)
		return deliver_to_inbox_owner(r, s, inbox);
	if (!send_limit_take(p->outbox->send_limit, pair, 1, max, now_ms)) {
		const struct limit_hit hit = { "the user has sent this recipient too much", "sieve_max_sent_per_hour",
			                       max };

		atomic_fetch_add(&p->backend->counters.limits_hit, 1);
		(void)fault_set(&r->why, FAULT_LIMIT, "%s", limit_hit_text(&hit, &r->arena));
		return JOB_WAITS;
	}
	state = deliver_to_inbox_owner(r, s, inbox);
	if (strcmp(state, JOB_WAITS) == 0)
		send_limit_refund(p->outbox->send_limit, pair, 1, now_ms);
	return state;
}

/* The state of an alias is the highest of its users'. */
static int rank_of_job_state(const char *state)
{
	if (strcmp(state, JOB_WAITS) == 0)
		return 3;
	return strcmp(state, JOB_BY_MAIL) == 0 ? 2 : job_is_success(state);
}

/* The sender gets nothing through an alias. */
static const char *deliver_to_address(struct job_run *r, const struct job_slot *s)
{
	struct bytes *inboxes = NULL;
	size_t count;
	const char *state = job_resolve(r, s->recipient, &inboxes, &count);
	struct fault why = r->why;

	for (size_t i = 0; i < count; i++) {
		const char *one = bytes_equal(inboxes[i], r->pass->root) ? ITIP_DELIVERED
		                                                         : deliver_within_limit(r, s, inboxes[i]);

		if (state == NULL || rank_of_job_state(one) > rank_of_job_state(state)) {
			state = one;
			why = r->why;
		}
	}
	r->why = why;
	return state != NULL ? state : ITIP_BAD_USER;
}

void job_deliver_locally(struct job_run *r)
{
	for (struct job_slot *s = r->slots; s < r->slots + r->slot_count && !job_turn_is_over(r->pass); s++) {
		const char *state;

		if (!job_slot_waits(r, s) || job_is_blocked(r->pass, s->recipient))
			continue;
		state = job_mailed_load(r) ? deliver_to_address(r, s) : JOB_WAITS;
		if (strcmp(state, JOB_BY_MAIL) == 0 && r->job.messages[s->message].is_local_only)
			state = JOB_SKIPPED;
		job_settle(r, s, state);
	}
	job_mailed_save(r->pass);
}
