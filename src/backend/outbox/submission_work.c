/* submission_work.c - one attempt at a user's submission. Each step is journaled, and can be repeated by the next
 * master:
 *
 *  1. The job is claimed just before the MTA can accept it. That fails if the user has cancelled it, or has moved.
 *  2. The result for each recipient is stored. The claim is released if the MTA certainly does not have the message.
 *  3. The user gets a notice about the recipients that have failed.
 *  4. If no recipient is left, the record is written and the message is expunged. */
#include <stdlib.h>
#include <sys/param.h>

#include "account_login.h"
#include "body.h"
#include "clock.h"
#include "hidden_names.h"
#include "json_values.h"
#include "move_gate.h"
#include "move_source.h"
#include "muted_account.h"
#include "outbox_file.h"
#include "registry.h"
#include "submission_private.h"
#include "time_trust.h"
#include "trace.h"

#define SUBMISSION_RECHECK_S 3600
/* A job that is found this long after its expiry, as after a long outage, is not tried any more. */
#define SUBMISSION_STALE_S 3600
/* An unclear refusal may mean a mistyped address, of which the sender has to be notified long before the expiry. */
#define SUBMISSION_UNCLEAR_S 3600

#define SUBMISSION_RECORD_LIFE_S (7 * 86400)
#define SUBMISSION_MAX_RECORDS 100
/* More are kept for a short time, so that a client sees the results of a large call. */
#define SUBMISSION_RECENT_S 300
#define SUBMISSION_MAX_RECENT_RECORDS 1000
#define SUBMISSION_MAX_RECORD_BYTES (2u << 20) /* of all together, because each push reads them */

struct submission_run {
	struct job_turn *turn;
	struct outbox *outbox;
	struct arena arena;
	struct submissions all;
	struct bytes root, user;
	struct fault why;

	struct submission_entry *job;
	struct move_sender sender;
	json_t *value, *object;
	struct buffer text;
	bool has_lost_address; /* it names a sender that is no longer the user's */
	bool has_tried_mta;
	bool is_withheld; /* because of a lock */
	bool is_outdated; /* a change of the job has failed, or it may have moved */
};

static struct intent_answer commit_submission(struct submission_run *r, struct intent *in)
{
	return outbox_commit_with_space(r->outbox, partition_of(r->all.mailbox), in, &r->arena);
}

static bool store_submission(struct submission_run *r, int64_t due)
{
	struct intent_answer answer;

	registry_set_number(r->value, SUBMISSION_ATTEMPTS, json_get_number(r->value, SUBMISSION_ATTEMPTS) + 1);
	answer = commit_submission(r,
	                           submission_job_intent(untagged(r->all.mailbox), r->job, due, r->value, &r->arena));
	r->is_outdated = answer.result != STORE_OK || answer.uid_count == 0;
	r->job->message.modseq = answer.modseq;
	r->job->time = due;
	return !r->is_outdated;
}

static bool claim_submission(void *arg)
{
	struct submission_run *r = arg;

	r->is_outdated = !move_source_confirm_sending(r->outbox->backend->move_source, &r->sender);
	registry_set_flag(r->value, SUBMISSION_CLAIMED, true);
	return !r->is_outdated && store_submission(r, r->job->time);
}

static bool load_submitted_text(struct submission_run *r)
{
	struct body_handle h;
	struct store_view *v;
	bool ok;

	if (r->text.n > 0)
		return true;
	v = backend_view(r->outbox->backend, &r->why);
	ok = v != NULL && body_of(v, &r->job->message, &h, &r->why) == BODY_OK;
	store_view_close(&v);
	return ok && body_read_blocking(&h, BODY_ALL, &r->text, &r->why) == BODY_OK;
}

/* The envelope, with the recipients that are still queued. */
static struct outbox_job remaining_envelope(struct submission_run *r)
{
	json_t *statuses = json_object_get(r->object, "deliveryStatus"), *status;
	struct bytes *recipients = arena_array(&r->arena, json_object_size(statuses), sizeof(*recipients));
	struct outbox_job envelope = { .sender = submission_sender(r->object), .recipients = recipients };
	const char *address;

	json_object_foreach (statuses, address, status) {
		if (bytes_equal_str(json_get_bytes(status, "delivered"), "queued"))
			recipients[envelope.recipient_count++] = bytes_of(address);
	}
	return envelope;
}

/* How many seconds ago the job has expired; negative if it has not. */
static int64_t submission_overdue_s(const struct submission_run *r)
{
	return time_trust_cutoff((int64_t)config_number(r->outbox->backend->cfg, "outbox_expire_s")) -
	       r->job->message.internaldate;
}

static enum attempt send_submission(struct submission_run *r, struct outgoing *mail)
{
	enum attempt result;

	if (r->job->is_recovered) {
		(void)load_submitted_text(r); /* for the trace */
		(void)fault_set(&r->why, FAULT_OPERATOR, "it was restored, salvaged or undeleted");
		return ATTEMPT_REFUSED;
	}
	if (submission_overdue_s(r) >= SUBMISSION_STALE_S) {
		(void)fault_set(&r->why, FAULT_OPERATOR, "it was found too late");
		return ATTEMPT_LATER;
	}
	if (!load_submitted_text(r))
		return ATTEMPT_LATER;
	r->is_withheld = account_name_withholds(r->outbox->backend->cfg, r->user, r->job->message.savedate);
	if (r->is_withheld) {
		(void)fault_set(&r->why, FAULT_CLIENT, ACCOUNT_WITHHELD_TEXT);
		return ATTEMPT_REFUSED;
	}
	mail->message = buffer_bytes(&r->text);
	mail->ends_if_unclear = r->job->message.internaldate <= time_trust_cutoff(SUBMISSION_UNCLEAR_S);
	result = submission_check_sender(r->outbox->backend, r->root, r->user, submission_sender(r->object),
	                                 bytes_of(json_get_text(r->value, SUBMISSION_ADDRESS)), mail->message,
	                                 &r->arena, &r->why);
	r->has_lost_address = result == ATTEMPT_REFUSED;
	r->has_tried_mta = result == ATTEMPT_DONE;
	return r->has_tried_mta ? outbox_send(r->outbox, mail, &r->arena, &r->why) : result;
}

/* MTA_REPLY may be NULL. Its text may hold addresses in any form. */
static void trace_recipient_result(struct submission_run *r, enum attempt outcome, struct bytes address,
                                   const char *mta_reply, const char *own_reply)
{
	struct trace_line l = submission_trace_line(outcome == ATTEMPT_DONE ? TRACE_SENT : TRACE_UNSENT, r->object,
	                                            r->user, buffer_bytes(&r->text));

	l.text[TRACE_TO] = address;
	l.text[TRACE_VIA] = BYTES_LIT("outbox");
	if (outcome == ATTEMPT_REFUSED)
		l.text[TRACE_WHY] = bytes_of(mta_reply != NULL ? mta_reply : own_reply);
	if (mta_reply != NULL && !config_switch(r->outbox->backend->cfg, "log_addresses"))
		l.text[TRACE_WHY] = bytes_sub(l.text[TRACE_WHY], 0, 3);
	trace_tell(&l);
}

/* Set the status of one recipient, and return DONE, REFUSED or LATER. */
static enum attempt note_recipient_result(struct submission_run *r, struct bytes address,
                                          struct recipient_result result)
{
	const char *key = arena_str(&r->arena, address), *delivered = "queued";
	const char *reply = "451 4.4.1 The message could not be passed to the mail server yet";
	enum attempt outcome = ATTEMPT_LATER;

	if (result.attempt == ATTEMPT_DONE) {
		outcome = ATTEMPT_DONE;
		delivered = "unknown";
		reply = "250 2.0.0 The mail server has accepted the message";
		(void)json_object_set_new(r->object, "undoStatus", json_string("final"));
	} else if (result.attempt == ATTEMPT_REFUSED || submission_overdue_s(r) >= 0) {
		outcome = ATTEMPT_REFUSED;
		delivered = "no";
		reply = result.attempt == ATTEMPT_REFUSED ? "554 5.0.0 The mail server has refused the message"
		                                          : "554 5.4.7 The message could not be sent in time";
		if (r->has_lost_address)
			reply = "550 5.7.1 The message is from an address that is no longer yours";
		if (r->is_withheld)
			reply = "550 5.7.1 The message was withheld, because your account was locked";
		if (r->job->is_recovered) {
			delivered = "unknown";
			reply = "554 5.3.0 The message was withheld after a recovery or an undeletion; it may have been sent before";
		}
		if (json_object_get(r->value, SUBMISSION_UNREPORTED) == NULL)
			(void)json_object_set_new(r->value, SUBMISSION_UNREPORTED, json_array());
		(void)json_array_append_new(json_object_get(r->value, SUBMISSION_UNREPORTED), json_string(key));
	}
	(void)json_object_set_new(json_object_get(r->object, "deliveryStatus"), key,
	                          submission_status(delivered, result.reply != NULL ? result.reply : reply));
	if (outcome != ATTEMPT_LATER)
		trace_recipient_result(r, outcome, address, result.reply, reply);
	return outcome;
}

/* EXAMPLES has one recipient for each outcome that has occurred. */
static void log_submission(struct submission_run *r, const struct bytes examples[ATTEMPT_NO_MAILBOX])
{
	static const enum attempt outcomes[] = { ATTEMPT_DONE, ATTEMPT_REFUSED, ATTEMPT_LATER };

	for (size_t i = 0; i < sizeof(outcomes) / sizeof(outcomes[0]); i++) {
		const struct bytes to = examples[outcomes[i]];
		const struct job_label label = { "submission", r->job->id, r->user, trace_censor(to), NULL };

		if (to.n > 0)
			outbox_record_outcome(r->outbox, &label, outcomes[i], &r->why);
	}
}

/* False: the result is not journaled. */
static bool attempt_submission(struct submission_run *r, const struct outbox_job *envelope)
{
	struct recipient_result *results = arena_array(&r->arena, envelope->recipient_count, sizeof(*results));
	struct outgoing mail = { .job = envelope,
		                 .may_send = claim_submission,
		                 .arg = r,
		                 .results = results,
		                 .envelope = json_object_get(r->object, "envelope"),
		                 .user = r->user,
		                 .trace_id = json_get_bytes(r->object, "id") };
	const bool was_claimed = json_get_flag(r->value, SUBMISSION_CLAIMED);
	const enum attempt result = send_submission(r, &mail);
	struct bytes examples[ATTEMPT_NO_MAILBOX] = { { NULL, 0 } };

	if (r->is_outdated)
		return false;
	for (size_t i = 0; i < envelope->recipient_count; i++) {
		if (results[i].reply == NULL)
			results[i].attempt = result;
		examples[note_recipient_result(r, envelope->recipients[i], results[i])] = envelope->recipients[i];
	}
	if (result != ATTEMPT_REFUSED && submission_overdue_s(r) >= 0)
		(void)fault_context(&r->why, "expired");
	log_submission(r, examples);
	if (r->has_tried_mta)
		job_turn_note_attempt(r->turn, examples[ATTEMPT_DONE].n > 0 || examples[ATTEMPT_LATER].n == 0);
	registry_set_flag(r->value, SUBMISSION_CLAIMED, was_claimed || result == ATTEMPT_UNKNOWN);
	if (examples[ATTEMPT_LATER].n > 0)
		return store_submission(r, job_retry_time(r->job->message.internaldate));
	(void)json_object_set_new(r->object, "undoStatus", json_string("final"));
	return store_submission(r, r->job->time);
}

/* The id of the delivery is the same if the next master repeats this. */
static bool file_submission_notice(struct submission_run *r)
{
	const int64_t now = clock_wall_s();
	const char *id = arena_printf(&r->arena, "%.*s.%llu", BYTES_FMT(r->job->id),
	                              (unsigned long long)json_get_number(r->value, SUBMISSION_ATTEMPTS));
	struct bytes words[XFILE_WORDS] = { [XFILE_ID] = bytes_of(arena_printf(&r->arena, XFILE_NOTICE "%s", id)),
		                            [XFILE_USER] = r->user,
		                            [XFILE_DATE] = bytes_of(arena_printf(&r->arena, "%lld", (long long)now)) };
	struct buffer notice = { 0 };
	enum attempt result;

	(void)load_submitted_text(r);
	submission_notice_write(&notice, r->value, r->job->is_recovered, id, r->outbox->backend->server,
	                        buffer_bytes(&r->text), now);
	words[XFILE_MESSAGE] = buffer_bytes(&notice);
	result = outbox_file(r->outbox, words, &r->arena, &r->why);
	buffer_fini(&notice);
	return result == ATTEMPT_DONE || result == ATTEMPT_REFUSED;
}

static bool report_failed_recipients(struct submission_run *r)
{
	if (json_object_get(r->value, SUBMISSION_UNREPORTED) == NULL || json_get_flag(r->value, SUBMISSION_UNLISTED))
		return true;
	if (!file_submission_notice(r))
		return false;
	(void)json_object_del(r->value, SUBMISSION_UNREPORTED);
	return store_submission(r, r->job->time);
}

static bool expunge_submission(struct submission_run *r)
{
	const struct uid_range uid = { r->job->message.uid, r->job->message.uid };
	struct intent in = { .op = INTENT_EXPUNGE,
		             .expunge = { .mailbox = untagged(r->all.mailbox), .uids = &uid, .uid_count = 1 } };

	return commit_submission(r, &in).result == STORE_OK;
}

/* If the user has destroyed the submission, the record of that stays. */
static bool finish_submission(struct submission_run *r)
{
	const struct submission_entry e = { .id = r->job->id, .time = clock_wall_s() };
	const struct attribute_change *record = submission_attribute(e, r->object, &r->arena);
	struct intent *in = submission_record_intent(untagged(r->all.mailbox), record, 1, &r->arena);

	in->attribute.only_new = true;
	return (json_get_flag(r->value, SUBMISSION_UNLISTED) || commit_submission(r, in).result == STORE_OK) &&
	       expunge_submission(r);
}

/* Whether the job has a record or, after a salvage, is the second job of its submission. */
static bool submission_is_over(const struct submission_run *r)
{
	json_t *record = submission_parse(submission_find(&r->all.records, r->job->id));
	bool is_over = json_object_get(record, "id") != NULL;

	json_decref(record);
	for (size_t i = 0; r->job->is_recovered && !is_over && i < r->all.jobs.count; i++)
		is_over = &r->all.jobs.at[i] != r->job && bytes_equal(r->all.jobs.at[i].id, r->job->id);
	return is_over;
}

/* False: a step has failed. */
static bool advance_submission(struct submission_run *r)
{
	struct outbox_job envelope;

	r->value = submission_parse(r->job);
	r->object = json_object_get(r->value, SUBMISSION_OBJECT);
	if (r->object == NULL || submission_is_over(r))
		return expunge_submission(r);
	envelope = remaining_envelope(r);
	if (!report_failed_recipients(r) ||
	    (envelope.recipient_count > 0 && !(attempt_submission(r, &envelope) && report_failed_recipients(r))))
		return false;
	return remaining_envelope(r).recipient_count > 0 || finish_submission(r);
}

static bool advance_unless_moving(struct submission_run *r)
{
	struct move_source *moves = r->outbox->backend->move_source;
	bool ok;

	r->sender = (struct move_sender){ .root = r->root };
	if (!move_source_begin_sending(moves, &r->sender))
		return false;
	ok = advance_submission(r);
	move_source_end_sending(moves, &r->sender);
	return ok;
}

static int compare_newest_first(const void *a, const void *b)
{
	const struct submission_entry *x = a, *y = b;

	return (x->time < y->time) - (x->time > y->time);
}

static void remove_old_submissions(struct submission_run *r)
{
	const int64_t recent = time_trust_cutoff(SUBMISSION_RECENT_S),
		      expired = time_trust_cutoff(SUBMISSION_RECORD_LIFE_S);
	const struct submission_list *records = &r->all.records;
	struct attribute_change *removals = arena_array(&r->arena, records->count, sizeof(*removals));
	size_t count = 0, bytes = 0;

	if (records->count > 1)
		qsort(records->at, records->count, sizeof(*records->at), compare_newest_first);
	for (size_t i = 0; i < records->count; i++) {
		const int64_t time = records->at[i].time;
		const size_t max = time > recent ? SUBMISSION_MAX_RECENT_RECORDS : SUBMISSION_MAX_RECORDS;

		bytes += records->at[i].json.n;
		if ((i >= max || bytes > SUBMISSION_MAX_RECORD_BYTES || time <= expired) &&
		    submission_find(&r->all.jobs, records->at[i].id) == NULL)
			removals[count++] = *submission_attribute(records->at[i], NULL, &r->arena);
	}
	if (count > 0)
		(void)commit_submission(r,
		                        submission_record_intent(untagged(r->all.mailbox), removals, count, &r->arena));
}

/* A tree that has become a folder, as by `roost quarantine release --user`, keeps its hidden mailboxes. Its mail must
 * not be sent for the new owner. */
static bool is_users_submission_mailbox(const struct mailbox *m)
{
	return !names_is_moving(m->name) && !names_is_deleted(m->name, NULL, NULL) &&
	       hidden_is_mailbox(m->name, m->acl) && names_is_user_root(names_above(m->name));
}

/* NO_MAILBOX: it is deleted, or not this server's. */
static enum attempt load_submissions(struct submission_run *r, mailbox_id_t id)
{
	struct backend *b = r->outbox->backend;
	const struct names names = mail_names(&b->mail, BYTES_NONE, false);
	struct store_view *v = backend_view(b, &r->why);
	struct buffer user = { 0 };
	struct mailbox m;
	enum store_result result = v != NULL ? store_view_mailbox_by_id(v, id, &m, &r->why) : STORE_FAILED;

	if (result == STORE_OK && (!is_users_submission_mailbox(&m) || !names_owner(&names, m.name, &user)))
		result = STORE_NO_MAILBOX;
	if (result == STORE_OK && submissions_read(v, &m, &r->arena, &r->all, &r->why))
		r->root = arena_copy(&r->arena, names_above(m.name));
	store_view_close(&v);
	r->user = arena_adopt(&r->arena, &user);
	if (result == STORE_NO_MAILBOX)
		return ATTEMPT_NO_MAILBOX;
	return r->root.n > 0 && !move_gate_has_moved(b, r->root) ? ATTEMPT_DONE : ATTEMPT_LATER;
}

/* Returns when the next normal turn is due, or 0. A job has been deferred if it is due later than its user asked. */
static int64_t work_on_submissions(struct submission_run *r)
{
	int64_t retry = INT64_MAX;
	bool is_due;
	const int64_t now = clock_wall_s();
	const int64_t recheck = now + (r->all.records.count > SUBMISSION_MAX_RECORDS ? SUBMISSION_RECENT_S
	                                                                             : SUBMISSION_RECHECK_S);

	for (size_t i = 0; i < r->all.jobs.count; i++) {
		struct submission_entry *job = &r->all.jobs.at[i];

		if (r->turn->type != TURN_RETRY && job->time > job->message.internaldate)
			retry = MIN(retry, job->time);
		else if (r->job == NULL || job->time < r->job->time)
			r->job = job;
	}
	remove_old_submissions(r);
	is_due = r->job != NULL && r->job->time <= now;
	if (is_due && !advance_unless_moving(r))
		return clock_wall_s() + 1;
	if (retry != INT64_MAX)
		r->turn->due_ms[TURN_RETRY] = 1000 * MIN(retry, recheck);
	if (r->job == NULL)
		return r->all.records.count > 0 ? recheck : 0;
	return is_due ? now : MIN(r->job->time, recheck);
}

static void run_submission_turn(struct job_turn *t)
{
	struct submission_run r = { .turn = t, .outbox = t->backend->outbox };
	const enum attempt found = load_submissions(&r, t->id);

	if (found == ATTEMPT_LATER)
		t->due_ms[TURN_NORMAL] = job_due_next_second();
	else if (found == ATTEMPT_DONE && job_turn_confirm_owner(t, r.user))
		t->due_ms[TURN_NORMAL] = 1000 * work_on_submissions(&r);
	json_decref(r.value);
	buffer_fini(&r.text);
	arena_fini(&r.arena);
}

/* A delayed submission counts from the time of its release. The mail of a disabled user is meant to wait, so it is no
 * backlog. */
static void count_waiting_submissions(struct job_turn *t)
{
	struct submission_run r = { .outbox = t->backend->outbox };
	const bool is_counted = load_submissions(&r, t->id) == ATTEMPT_DONE &&
	                        !account_is_muted(t->backend->cfg, r.user, NULL);

	for (size_t i = 0; is_counted && i < r.all.jobs.count; i++) {
		const int64_t release = r.all.jobs.at[i].message.internaldate;

		if (release <= clock_wall_s())
			job_backlog_add(&t->backlog, 1, release);
		else if (t->due_ms[TURN_NORMAL] == 0 || 1000 * release < t->due_ms[TURN_NORMAL])
			t->due_ms[TURN_NORMAL] = 1000 * release;
	}
	arena_fini(&r.arena);
}

static const struct job_kind submission_counter = { LANE_COUNT, count_waiting_submissions, NULL };
const struct job_kind submission_kind = { LANE_MTA, run_submission_turn, &submission_counter };
