/* job_pass.c - each route journals its progress in an attribute of the job, as one word for each recipient. The worker
 * that finds nothing left for either route removes the job. */
#include "job_pass.h"

#include <stdlib.h>
#include <string.h>

#include "account_history.h"
#include "arena_grow.h"
#include "calendar_job.h"
#include "clock.h"
#include "imap_flags.h"
#include "log.h"
#include "move_gate.h"
#include "move_source.h"
#include "muted_account.h"
#include "registry.h"
#include "time_trust.h"
#include "words.h"

#define JOB_TURN_MS 1000
#define JOB_MAX_LISTED 10000 /* of one calendar in one pass */
#define JOB_BEGUN "begun"
#define JOB_BEGUN_TOO_OFTEN JOB_BEGUN " " JOB_BEGUN " " JOB_BEGUN

static const char *const route_attributes[JOB_ROUTES] = { CALENDAR_JOB_LOCAL, CALENDAR_JOB_MAIL };

struct listed_job {
	struct resource resource;
	mailbox_id_t mailbox;
	bool is_mail, is_recovered, is_over;
	struct bytes progress[JOB_ROUTES]; /* empty: the route has not begun */
};

struct job_list {
	struct listed_job *at;
	size_t count, cap;
};

bool job_turn_is_over(const struct job_pass *p)
{
	return p->outbox->is_stopping || (p->has_progress && clock_mono_ms() >= p->until_ms);
}

bool job_is_blocked(const struct job_pass *p, struct bytes key)
{
	return map_get(&p->blocked, key) != NULL;
}

void job_block(struct job_pass *p, struct bytes key)
{
	(void)map_put(&p->blocked, key, p);
}

/* ---- finding the jobs ---- */

static bool read_job_attributes(struct store_view *v, const struct mailbox *m, struct arena *a, struct listed_job *j)
{
	struct view_attributes it;
	struct attribute of;
	uint64_t uidvalidity;

	j->is_recovered = (j->resource.message.flags & IMAP_FLAG_FLAGGED) != 0;
	store_view_attributes(v, m->id, j->resource.message.uid, BYTES_LIT(COLLECTION_USER), &it);
	while (view_attributes_next(&it, &of)) {
		for (size_t i = 0; i < JOB_ROUTES; i++) {
			if (bytes_equal_str(of.name, route_attributes[i]))
				j->progress[i] = arena_copy(a, of.value);
		}
		if (!record_is_calendar_job(of.user, of.name))
			continue;
		j->is_mail = bytes_ends(of.value, BYTES_LIT(CALENDAR_JOB_IS_MAIL));
		j->is_recovered |= !bytes_to_u64(bytes_sub(of.value, 0, bytes_find(of.value, ' ')), UINT32_MAX,
		                                 &uidvalidity) ||
		                   uidvalidity != m->uidvalidity;
	}
	view_attributes_end(&it);
	return it.result == STORE_OK;
}

static bool list_jobs_of_calendar(struct job_pass *p, const struct collection *c, struct job_list *jobs)
{
	struct resource_list found;
	struct store_view *v;
	struct mail_error e;
	bool ok = true;

	if (!collection_jobs(&p->task, c, JOB_MAX_LISTED, &found, &e) || (v = backend_view(p->backend, &e.why)) == NULL)
		return false;
	for (size_t i = 0; ok && i < found.count; i++) {
		jobs->at = arena_grow(&p->task.arena, jobs->at, jobs->count, &jobs->cap, sizeof(*jobs->at));
		jobs->at[jobs->count] = (struct listed_job){ .resource = found.at[i], .mailbox = c->mailbox.id };
		ok = read_job_attributes(v, &c->mailbox, &p->task.arena, &jobs->at[jobs->count++]);
	}
	store_view_close(&v);
	return ok;
}

/* Within a second, the bodies' positions in the journal give the order. */
static int compare_job_ages(const void *a, const void *b)
{
	const struct message *x = &((const struct listed_job *)a)->resource.message;
	const struct message *y = &((const struct listed_job *)b)->resource.message;

	if (x->internaldate != y->internaldate)
		return x->internaldate < y->internaldate ? -1 : 1;
	return (x->body > y->body) - (x->body < y->body);
}

static bool list_users_jobs(struct job_pass *p, struct job_list *jobs)
{
	struct collection *calendars;
	struct mail_error e;
	size_t count;

	if (!collection_list(&p->task, p->root, MAILBOX_CALENDAR, &calendars, &count, &e))
		return false;
	for (size_t i = 0; i < count; i++) {
		if (calendars[i].mailbox.deleted > 0 && !list_jobs_of_calendar(p, &calendars[i], jobs))
			return false;
	}
	if (jobs->count > 1)
		qsort(jobs->at, jobs->count, sizeof(*jobs->at), compare_job_ages);
	return true;
}

/* ---- progress ---- */

static struct bytes take_job_state(struct bytes *progress)
{
	struct bytes word;

	return words_next(progress, &word) ? word : BYTES_LIT(JOB_WAITS);
}

static bool job_waits_for(const struct listed_job *j, enum job_route route)
{
	struct bytes local = j->progress[JOB_LOCAL], mail = j->progress[JOB_MAIL];

	if (route == JOB_LOCAL)
		return !j->is_over && (local.n == 0 || bytes_has_word(local, BYTES_LIT(JOB_WAITS)));
	while (!j->is_over && local.n > 0) {
		const bool is_open = bytes_equal_str(take_job_state(&mail), JOB_WAITS);

		if (bytes_equal_str(take_job_state(&local), JOB_BY_MAIL) && is_open)
			return true;
	}
	return false;
}

static bool job_is_complete(const struct listed_job *j)
{
	return !job_waits_for(j, JOB_LOCAL) && !job_waits_for(j, JOB_MAIL);
}

static void make_job_slots(struct job_run *r, const struct listed_job *j)
{
	struct bytes progress[JOB_ROUTES] = { j->progress[JOB_LOCAL], j->progress[JOB_MAIL] };
	size_t cap = 0;

	for (size_t m = 0; m < r->job.message_count; m++) {
		for (size_t i = 0; i < r->job.messages[m].recipient_count; i++) {
			struct job_slot s = { .message = m, .recipient = r->job.messages[m].recipients[i] };

			for (size_t route = 0; route < JOB_ROUTES; route++)
				s.states[route] = arena_str(&r->arena, take_job_state(&progress[route]));
			r->slots = arena_grow(&r->arena, r->slots, r->slot_count, &cap, sizeof(*r->slots));
			r->slots[r->slot_count++] = s;
		}
	}
}

/* A message that only shows other attendees' answers has no status of its own. */
static bool has_new_status(const struct job_run *r, const struct job_slot *s)
{
	return s->is_new && strcmp(s->states[r->pass->route], JOB_BY_MAIL) != 0 &&
	       !r->job.messages[s->message].is_local_only;
}

/* False with r->why: the event does not show them. */
static bool record_new_outcomes(struct job_run *r)
{
	struct schedule_outcome *outcomes = arena_array(&r->arena, r->slot_count, sizeof(*outcomes));
	struct job_pass *p = r->pass;
	struct mail_task t = { 0 };
	struct mail_error e;
	size_t count = 0;
	bool ok;

	for (const struct job_slot *s = r->slots; s < r->slots + r->slot_count; s++) {
		if (has_new_status(r, s))
			outcomes[count++] = (struct schedule_outcome){ s->recipient, s->states[p->route] };
	}
	if (count == 0)
		return true;
	mail_task_init(&t, p->task.shard, p->task.user.names.user, p->task.via, "");
	/* After a rename the event would only seem to be gone. */
	ok = schedule_record(p->backend, &t, p->root, &r->job, outcomes, count, &e) &&
	     (job_serves_recipient(p->backend, p->root, t.user.names.user) ||
	      mail_unavailable(&e, CAUSE_MOVING, "the user is being renamed or moved"));
	if (!ok) {
		r->why = e.why;
		log_event(LOG_WARNING, "dav.schedule.unrecorded", LOG_BYTES("job", r->job.id),
		          LOG_BYTES("user", t.user.names.user), LOG_STR("why", e.why.what));
	}
	mail_task_fini(&t);
	return ok;
}

/* A failure is final only once the event shows it. A success is kept, so that nothing is sent again. */
static void reopen_failed_slots(struct job_run *r)
{
	for (struct job_slot *s = r->slots; s < r->slots + r->slot_count; s++) {
		if (!has_new_status(r, s) || job_is_success(s->states[r->pass->route]))
			continue;
		s->states[r->pass->route] = JOB_WAITS;
		s->is_new = false;
		job_settle(r, s, JOB_WAITS);
	}
}

static bool journal_job_progress(struct job_pass *p, const struct listed_job *j)
{
	const struct attribute_change change = { .user = BYTES_LIT(COLLECTION_USER),
		                                 .name = bytes_of(route_attributes[p->route]),
		                                 .value = j->progress[p->route],
		                                 .is_set = true };
	const struct uid_range uid = { j->resource.message.uid, j->resource.message.uid };
	struct intent in = { .op = INTENT_ATTRIBUTE,
		             .attribute = { .mailbox = untagged(j->mailbox),
		                            .uids = &uid,
		                            .uid_count = 1,
		                            .changes = { &change, 1, 0 } } };

	return outbox_commit_with_space(p->outbox, partition_of(j->mailbox), &in, &p->task.arena).result == STORE_OK;
}

/* False: the journal has refused it. */
static bool save_job_progress(struct job_run *r, struct listed_job *j, bool had_progress)
{
	struct job_pass *p = r->pass;
	struct buffer words = { 0 };
	bool has_changed = false;

	if (!record_new_outcomes(r))
		reopen_failed_slots(r);
	for (size_t i = 0; i < r->slot_count; i++) {
		has_changed |= r->slots[i].is_new;
		buffer_addf(&words, "%s%s", i > 0 ? " " : "", r->slots[i].states[p->route]);
	}
	if (has_changed)
		j->progress[p->route] = arena_copy(&p->task.arena, buffer_bytes(&words));
	p->has_progress = had_progress || has_changed;
	buffer_fini(&words);
	return !has_changed || job_is_complete(j) || journal_job_progress(p, j);
}

/* ---- one job ---- */

/* False with r->why: the job must not be tried any more. */
static bool job_may_be_tried(struct job_run *r, const struct listed_job *j)
{
	if (j->is_recovered)
		return fault_set(&r->why, FAULT_OPERATOR, "it was restored, salvaged or undeleted");
	if (bytes_ends(j->progress[JOB_LOCAL], BYTES_LIT(JOB_BEGUN_TOO_OFTEN)))
		return fault_set(&r->why, FAULT_OPERATOR, "three attempts were interrupted");
	return r->created >= time_trust_cutoff((int64_t)config_number(r->pass->backend->cfg, "outbox_expire_s")) ||
	       fault_set(&r->why, FAULT_OPERATOR, "expired");
}

static bool work_on_messages(struct job_run *r, struct listed_job *j)
{
	const bool had_progress = r->pass->has_progress;

	make_job_slots(r, j);
	j->is_over = r->slot_count == 0;
	if (j->is_over)
		return true;
	if (job_may_be_tried(r, j)) {
		(r->pass->route == JOB_LOCAL ? job_deliver_locally : job_send_mail)(r);
	} else {
		for (struct job_slot *s = r->slots; s < r->slots + r->slot_count; s++) {
			if (!job_slot_waits(r, s))
				continue;
			if (r->pass->route == JOB_MAIL)
				job_trace_mail(r, s->recipient, BYTES_LIT(""), false);
			job_settle(r, s, JOB_GIVEN_UP);
		}
	}
	return save_job_progress(r, j, had_progress);
}

/* For a job as a whole, which has no recipients to report. */
static void settle_entire_job(struct job_run *r, struct listed_job *j, bool is_dropped)
{
	struct job_slot s = { .recipient = r->pass->task.user.names.user };

	j->is_over = is_dropped;
	job_settle(r, &s, is_dropped ? JOB_GIVEN_UP : JOB_WAITS);
}

/* Each attempt is journaled first, so that a stranger's mail that crashes the server cannot do so at every start. */
static bool work_on_received_mail(struct job_run *r, struct listed_job *j, struct bytes mail)
{
	struct bytes *progress = &j->progress[JOB_LOCAL];
	const struct bytes before = progress->n > 0 ? *progress : BYTES_LIT(JOB_WAITS);

	if (!job_may_be_tried(r, j)) {
		settle_entire_job(r, j, true);
		return true;
	}
	*progress = bytes_of(arena_printf(&r->pass->task.arena, "%.*s " JOB_BEGUN, BYTES_FMT(before)));
	if (!journal_job_progress(r->pass, j))
		return false;
	j->is_over = job_apply_mail(r, &j->resource.message, mail);
	if (j->is_over)
		return true;
	*progress = before;
	settle_entire_job(r, j, false);
	return journal_job_progress(r->pass, j);
}

/* False: its progress is not journaled. */
static bool work_on_calendar_job(struct job_pass *p, struct listed_job *j)
{
	struct job_run r = { .pass = p, .created = j->resource.message.internaldate };
	struct buffer text = { 0 };
	struct mail_error e;
	bool ok = true;

	if (!collection_read(&p->task, &j->resource, &text, &e)) {
		r.why = e.why;
		settle_entire_job(&r, j, !job_may_be_tried(&r, j));
	} else if (j->is_mail) {
		ok = work_on_received_mail(&r, j, buffer_bytes(&text));
	} else if (schedule_job_read(buffer_bytes(&text), &r.arena, &r.job)) {
		ok = work_on_messages(&r, j);
	} else {
		(void)fault_set(&r.why, FAULT_OPERATOR, "the job cannot be read");
		settle_entire_job(&r, j, !job_may_be_tried(&r, j));
	}
	buffer_fini(&text);
	arena_fini(&r.arena);
	return ok;
}

/* ---- the pass ---- */

/* False: the journal has refused a change. */
static bool work_through_jobs(struct job_pass *p, const struct job_list *jobs)
{
	struct mail_error e;

	for (size_t i = 0; i < jobs->count && !job_turn_is_over(p); i++) {
		struct listed_job *j = &jobs->at[i];

		if (job_waits_for(j, p->route) && !work_on_calendar_job(p, j))
			return false;
		if (!job_is_complete(j))
			continue;
		if (!collection_end_job(&p->task, &j->resource, &e))
			return false;
		p->has_progress = true;
	}
	return true;
}

/* Returns when the jobs that still wait are due, or 0. The newest one decides. */
static int64_t retry_time_of_pass(const struct job_pass *p, const struct job_list *jobs)
{
	for (size_t i = jobs->count; i > 0; i--) {
		if (job_waits_for(&jobs->at[i - 1], p->route))
			return job_retry_time(jobs->at[i - 1].resource.message.internaldate);
	}
	return 0;
}

static struct bytes account_id_of_pass(struct job_pass *p)
{
	struct registry_txn *t = registry_read();
	struct bytes id = BYTES_LIT("");
	struct account account;

	if (history_holder(t, p->backend->cfg, p->root, &account))
		id = arena_copy(&p->task.arena, bytes_of(account.id));
	registry_end(&t);
	return id;
}

/* NO_MAILBOX: HOME is deleted, or is no user's on this server. */
static enum attempt begin_job_pass(struct job_pass *p, mailbox_id_t home)
{
	struct backend *b = p->backend;
	const struct names names = mail_names(&b->mail, BYTES_NONE, false);
	struct buffer user = { 0 };
	struct mailbox m;
	struct store_view *v = backend_view(b, NULL);
	enum store_result result = v != NULL ? store_view_mailbox_by_id(v, home, &m, NULL) : STORE_FAILED;

	if (result == STORE_OK && (names_is_moving(m.name) || names_is_deleted(m.name, NULL, NULL) ||
	                           !names_is_user_root(names_above(m.name)) || !names_owner(&names, m.name, &user)))
		result = STORE_NO_MAILBOX;
	if (result == STORE_OK) {
		mail_task_init(&p->task, &b->shards[0], buffer_bytes(&user), "scheduling", "");
		p->root = arena_copy(&p->task.arena, names_above(m.name));
	}
	store_view_close(&v);
	buffer_fini(&user);
	if (result == STORE_OK)
		p->account_id = account_id_of_pass(p);
	if (result == STORE_NO_MAILBOX)
		return ATTEMPT_NO_MAILBOX;
	return result == STORE_OK && !move_gate_has_moved(b, p->root) ? ATTEMPT_DONE : ATTEMPT_LATER;
}

/* Progress is followed by another pass, since the other route may have finished the same job concurrently. */
static void run_job_pass(struct job_pass *p)
{
	struct job_turn *t = p->turn;
	struct job_list jobs = { 0 };
	const bool ok = list_users_jobs(p, &jobs) && work_through_jobs(p, &jobs);
	const int64_t retry = retry_time_of_pass(p, &jobs);

	if (!ok || p->has_progress)
		t->due_ms[TURN_NORMAL] = ok ? TURN_NOW : job_due_next_second();
	else if (retry != 0 && t->type == TURN_NORMAL && job_turn_is_braked(t))
		t->due_ms[TURN_RETRY] = TURN_NOW; /* frequent changes must not postpone the retry forever */
	else
		t->due_ms[p->route == JOB_MAIL ? TURN_RETRY : TURN_NORMAL] = 1000 * retry;
	/* A pass that has ended early has not met all deferred mailings. */
	if ((ok && !p->has_mta_failed) || p->deferred_mailings > t->deferred_count)
		t->deferred_count = p->deferred_mailings;
	t->retry_count += t->type == TURN_RETRY;
	for (size_t i = 0; p->route == JOB_LOCAL && p->has_progress && i < jobs.count; i++) {
		if (job_waits_for(&jobs.at[i], JOB_MAIL)) {
			job_queue_add(p->backend->job_queue, calendar_job_kinds[JOB_MAIL], t->id, t->id, TURN_NORMAL);
			break;
		}
	}
}

static void run_mail_pass(struct job_pass *p)
{
	struct move_sender sender = { .root = p->root };

	if (!move_source_begin_sending(p->backend->move_source, &sender)) {
		p->turn->due_ms[TURN_NORMAL] = job_due_next_second();
		return;
	}
	p->sender = &sender;
	run_job_pass(p);
	p->sender = NULL;
	move_source_end_sending(p->backend->move_source, &sender);
}

static void run_calendar_turn(struct job_turn *t, enum job_route route)
{
	struct job_pass p = { .turn = t,
		              .outbox = t->backend->outbox,
		              .backend = t->backend,
		              .route = route,
		              .until_ms = clock_mono_ms() + JOB_TURN_MS };
	const enum attempt found = begin_job_pass(&p, t->id);

	if (found == ATTEMPT_LATER)
		t->due_ms[TURN_NORMAL] = job_due_next_second();
	else if (found == ATTEMPT_DONE && job_turn_confirm_owner(t, p.task.user.names.user))
		(route == JOB_MAIL ? run_mail_pass : run_job_pass)(&p);
	map_fini(&p.blocked);
	buffer_fini(&p.mailed.hashes);
	mail_task_fini(&p.task);
}

static void run_itip_turn(struct job_turn *t)
{
	run_calendar_turn(t, JOB_LOCAL);
}

static void run_imip_turn(struct job_turn *t)
{
	run_calendar_turn(t, JOB_MAIL);
}

static void count_calendar_jobs(struct job_turn *t)
{
	struct job_pass p = { .backend = t->backend };
	struct job_list jobs = { 0 };

	/* The mail of a disabled user is meant to wait. */
	if (begin_job_pass(&p, t->id) == ATTEMPT_DONE &&
	    !account_is_muted(t->backend->cfg, p.task.user.names.user, NULL))
		(void)list_users_jobs(&p, &jobs);
	for (size_t i = 0; i < jobs.count; i++) {
		if (!job_is_complete(&jobs.at[i]))
			job_backlog_add(&t->backlog, 1, jobs.at[i].resource.message.internaldate);
	}
	mail_task_fini(&p.task);
}

static const struct job_kind calendar_job_counter = { LANE_COUNT, count_calendar_jobs, NULL };
static const struct job_kind itip_kind = { LANE_CALENDAR, run_itip_turn, &calendar_job_counter };
static const struct job_kind imip_kind = { LANE_MTA, run_imip_turn, &calendar_job_counter };
const struct job_kind *const calendar_job_kinds[] = { [JOB_LOCAL] = &itip_kind, [JOB_MAIL] = &imip_kind, NULL };
