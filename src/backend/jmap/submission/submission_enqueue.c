/* submission_enqueue.c - adds a job to the user's submissions (submission_store.h). The message is a copy, so it does
 * not depend on its Email. */
#include "account_login.h"
#include "clock.h"
#include "domains.h"
#include "email_goal.h"
#include "hidden_mailbox.h"
#include "jmap_blob.h"
#include "jmap_json.h"
#include "jmap_sending.h"
#include "log.h"
#include "new_message.h"
#include "outbox.h"
#include "own_address.h"
#include "quota.h"
#include "registry.h"
#include "send_limit.h"
#include "sending.h"
#include "trace.h"
#include "trace_header.h"

#define MAX_WAITING_SUBMISSIONS 200
#define MAX_WAITING_SUBMISSION_BYTES (256u << 20) /* the message that passes it is accepted */

bool submissions_of_account(struct call *c, struct arena *a, struct submissions *all_r)
{
	struct store_view *v = call_view(c);
	enum store_result result;
	struct mailbox m;
	struct fault why;
	bool ok;

	*all_r = (struct submissions){ .mailbox = 0 };
	if (v == NULL)
		return false;
	result = hidden_mailbox_find(v, c->root, HIDDEN_SUBMISSIONS, &m, &why);
	ok = result == STORE_NO_MAILBOX || (result == STORE_OK && submissions_read(v, &m, a, all_r, &why));
	store_view_close(&v);
	return ok || call_fail_with_fault(c, &why);
}

static bool check_submission_size(struct call *c, uint64_t size)
{
	const uint64_t max = c->backend->limits->max_message;

	if (size <= max)
		return true;
	(void)jmap_refuse(c, "tooLarge", "a message can have at most %llu bytes", (unsigned long long)max);
	(void)json_object_set_new(c->refusal, "maxSize", json_integer((json_int_t)max));
	return false;
}

bool submission_read_email(struct call *c, const struct ledger_email *email, struct buffer *to)
{
	const struct bytes blob = bytes_of(arena_printf(&c->task.arena, "%c%s", BLOB_OF_EMAIL, email->id));
	enum blob_result result;

	if (!email_check_work(c, *(const uint64_t *)c->context) || !check_submission_size(c, email->size))
		return false;
	result = blob_read_counted(c, blob, to, c->context);
	return result == BLOB_FOUND ||
	       (result == BLOB_NOT_FOUND && jmap_refuse(c, "notFound", "the Email has just been destroyed"));
}

/* The notice about a failure is stored regardless of the quota, so a user who is over it must not cause more. */
static bool check_room_for_notice(struct call *c)
{
	struct store_view *v = call_view(c);
	struct quota quota;
	const bool is_over = v != NULL && store_view_quota_of(v, c->root, &quota, NULL) == STORE_OK &&
	                     quota_is_over(&quota);

	store_view_close(&v);
	return !call_has_failed(c) && (!is_over || jmap_refuse(c, "overQuota", "the account is over its quota"));
}

static bool check_waiting_submissions(struct call *c, uint64_t size, struct arena *a)
{
	struct submissions all;
	uint64_t bytes = 0;

	if (!domains_have_hidden_room(c->backend->domains, c->root, size))
		return jmap_refuse(c, "overQuota", "the message does not fit into the domain's quota");
	if (!submissions_of_account(c, a, &all))
		return false;
	for (size_t i = 0; i < all.jobs.count; i++)
		bytes += all.jobs.at[i].message.size;
	return (all.jobs.count < MAX_WAITING_SUBMISSIONS && bytes < MAX_WAITING_SUBMISSION_BYTES) ||
	       jmap_refuse(c, "overQuota", "too much mail is waiting to be sent (limits: %d messages, %u MiB)",
	                   MAX_WAITING_SUBMISSIONS, MAX_WAITING_SUBMISSION_BYTES >> 20);
}

/* Returns the number of recipients. */
static uint32_t add_submission_state(const struct new_submission *s)
{
	const json_t *recipients = json_object_get(json_object_get(s->object, "envelope"), "rcptTo");
	json_t *statuses = json_object();

	for (size_t i = 0; i < json_array_size(recipients); i++)
		jmap_set_member(statuses, json_get_bytes(json_array_get(recipients, i), "email"),
		                submission_status("queued", "250 2.0.0 The message is waiting to be sent"));
	(void)json_object_update_new(s->object,
	                             json_pack("{sosssos[]s[]}", "sendAt", jmap_date(s->release, 0), "undoStatus",
	                                       "pending", "deliveryStatus", statuses, "dsnBlobIds", "mdnBlobIds"));
	return (uint32_t)json_object_size(statuses);
}

/* Create the mailbox if it is missing. *M_R has no valid names. */
static bool prepare_submission_mailbox(struct call *c, struct mailbox *m_r)
{
	struct store_view *v;
	struct mail_error e;
	struct fault why;
	mailbox_id_t id;
	bool ok;

	if (!hidden_mailbox_ensure(&c->task, c->root, HIDDEN_SUBMISSIONS, &id, &e))
		return jmap_refuse_with(c, &e);
	if ((v = call_view(c)) == NULL)
		return false;
	ok = store_view_mailbox_by_id(v, id, m_r, &why) == STORE_OK;
	store_view_close(&v);
	return ok || call_fail_with_fault(c, &why);
}

static void log_new_submission(struct call *c, const struct new_submission *s)
{
	struct trace_line l = submission_trace_line(TRACE_SUBMITTED, s->object, bytes_of(c->head.user), s->message);
	struct arena a = { 0 };
	const struct trace_header header = trace_header_describe(s->message, trace_records_subjects(), &a);

	log_event(LOG_INFO, "outbox.job.submitted", LOG_BYTES("job", l.text[TRACE_JOB]), LOG_STR("user", c->head.user),
	          LOG_STR("client", c->head.peer), LOG_BYTES("from", trace_censor(l.text[TRACE_FROM])),
	          LOG_U64("recipients", json_object_size(json_object_get(s->object, "deliveryStatus"))));
	l.text[TRACE_CLIENT] = bytes_of(c->head.peer);
	l.text[TRACE_VIA] = bytes_of(c->task.via);
	l.text[TRACE_AUTHOR] = header.author;
	l.text[TRACE_SUBJECT] = header.subject;
	trace_tell(&l);
	arena_fini(&a);
}

/* It lasts as long as the call. */
static json_t *new_submission_job(struct call *c, const struct new_submission *s, struct arena *a)
{
	struct registry_txn *t = registry_read();
	const struct bytes address = own_address_main(c->backend, t, bytes_of(c->head.user), a);

	registry_end(&t);
	return call_keep(c, json_pack("{sOsosb}", SUBMISSION_OBJECT, s->object, SUBMISSION_ADDRESS,
	                              jmap_string(address), SUBMISSION_UNLISTED, s->is_unlisted));
}

static bool append_submission(struct call *c, unsigned object, const struct new_submission *s, const struct mailbox *m,
                              struct arena *a)
{
	const struct submission_entry entry = { .id = json_get_bytes(s->object, "id"),
		                                .time = s->release,
		                                .uidvalidity = m->uidvalidity };
	const json_t *job = new_submission_job(c, s, a);
	const struct new_message message = new_message_prepare(&c->backend->mail, s->message, &message_as_stored, a);
	struct append_target target = { .mailbox = hidden_mailbox_name(c->root, HIDDEN_SUBMISSIONS, a),
		                        .internaldate = s->release,
		                        .quota = QUOTA_CHECK_NONE,
		                        .attributes = { submission_attribute(entry, job, a), 1, 0 } };
	struct intent in = { .op = INTENT_APPEND,
		             .needs_in_sync = true,
		             .append = { .targets = &target,
		                         .target_count = 1,
		                         .body = message.body,
		                         .structure = message.structure } };
	const bool ok = jmap_change(c, (struct call_place){ object, 0 }, mail_step_submit, &in) != NULL;

	if (ok)
		log_new_submission(c, s);
	outbox_examine_submissions(c->backend->outbox, m->id); /* a failure may leave the outcome open */
	return ok;
}

static bool append_within_send_limit(struct call *c, unsigned object, const struct new_submission *s, struct arena *a)
{
	const uint64_t max = config_number(c->backend->cfg, "sieve_max_sent_per_hour"), now_ms = clock_mono_ms();
	struct send_limit *limit = outbox_send_limit(c->backend->outbox);
	const uint32_t count = add_submission_state(s);
	struct sending_charge charge;
	struct mailbox m = { 0 };
	struct fault why;

	if (account_name_withholds(c->backend->cfg, bytes_of(c->head.user), INT64_MAX))
		return jmap_refuse(c, "forbiddenToSend", "the account is locked");
	if (!sending_charge(c->backend->cfg, bytes_of(c->head.user), count, SENDING_BY_USER, &charge, &why))
		return jmap_refuse(c, "rateLimit", "%s", why.what);
	if (max > 0 && !send_limit_take(limit, bytes_of(c->head.user), count, max, now_ms)) {
		sending_refund(&charge, count);
		atomic_fetch_add(&c->backend->counters.limits_hit, 1);
		return jmap_refuse(c, "rateLimit", "%s",
		                   limit_hit_text(&(struct limit_hit){ "the user has sent too much mail",
		                                                       "sieve_max_sent_per_hour", max },
		                                  a));
	}
	if (!prepare_submission_mailbox(c, &m) || !append_submission(c, object, s, &m, a)) {
		sending_refund(&charge, count);
		if (max > 0)
			send_limit_refund(limit, bytes_of(c->head.user), count, now_ms);
		return false;
	}
	return true;
}

bool submission_enqueue(struct call *c, unsigned object, const struct new_submission *s)
{
	struct arena a = { 0 };
	bool ok;

	if (!outbox_has_mta(c->backend->cfg))
		return jmap_refuse(c, "forbiddenToSend",
		                   "this server cannot send mail: its sendmail program is missing");
	ok = check_submission_size(c, s->message.n) && check_room_for_notice(c) &&
	     check_waiting_submissions(c, s->message.n, &a) && append_within_send_limit(c, object, s, &a);
	arena_fini(&a);
	return ok;
}
