/* meeting_sweep.c - the background job that lets meetings follow deleted and undeleted users and calendars.
 *
 * When the deleted accounts (leaver_count.h) differ from those of the last complete sweep (sweep_marks.h), the job
 * examines the calendars of all users of this server. It also examines a user whose calendar
 * arrives or is undeleted. Marks on each calendar record what has been done there. So a server that was down or was
 * restored catches up, and a failover reads no meeting twice. */
#include "account_history.h"
#include "background.h"
#include "catch_up.h"
#include "change.h"
#include "clock.h"
#include "job_pass.h"
#include "leaver_count.h"
#include "mailbox_tree.h"
#include "move_gate.h"
#include "option_words.h"
#include "own_address.h"
#include "registry.h"
#include "schedule_restore.h"
#include "view_find.h"
#include "view_others.h"
#include "work_survey.h"
#include "sweep_marks.h"

#define MARK_LEAVERS "leavers"   /* the digest of the leavers that were taken out of its meetings */
#define MARK_RETURNED "returned" /* the owner's last deletion, once their return has been announced */
#define MEETING_SWEEP_DELAY_MS 1000
#define MEETING_SWEEP_SLICE_MS 20 /* of work, after which it pauses for twice as long */
#define UNMARKED_MAX_ITEMS 50     /* a calendar without meetings and with no more items is not worth a mark */

extern struct background_job meeting_sweep;

static struct {
	atomic_bool has_leavers;
	uint64_t term, digest; /* for which all homes have been queued */
} meetings_swept;

/* ---- the leavers ---- */

/* Only a meeting needs the list, so a run that examines none does not read the log. */
struct swept_leavers {
	struct leaver_summary summary;
	struct leavers list;
	bool is_listed;
};

struct leaver_search {
	struct backend *backend;
	struct registry_txn *txn;
	struct leavers *leavers;
	struct map former_inboxes; /* of users who still exist, because meetings may have their old address */
};

static void index_leavers_address(const struct leaver_search *q, struct leaver *l)
{
	const struct bytes address = own_address_main(q->backend, q->txn, l->name, &q->leavers->arena);
	uint8_t *key = arena_alloc(&q->leavers->arena, address.n + 1);

	bytes_lower(key, address);
	(void)map_put(&q->leavers->by_address, bytes_make(key, address.n), l);
}

static bool note_leaver(void *arg, const struct change *c)
{
	struct leaver_search *q = arg;
	struct leavers *all = q->leavers;
	struct account account;
	struct leaver *l;

	if (c->kind == CHANGE_MOVE || !account_by_id(q->txn, bytes_of(c->account), &account))
		return true;
	if (account.state != ACCOUNT_DELETED)
		(void)map_put(&q->former_inboxes, bytes_of(c->mailbox), q);
	if (c->kind != CHANGE_DELETE)
		return true;
	if ((l = map_get(&all->by_id, bytes_of(account.id))) == NULL) {
		l = arena_alloc(&all->arena, sizeof(*l));
		*l = (struct leaver){ .id = arena_copy(&all->arena, bytes_of(account.id)),
			              .name = arena_copy(&all->arena, bytes_of(account.name)),
			              .departure = (int64_t)c->number,
			              .has_returned = account.state != ACCOUNT_DELETED };
		(void)map_put(&all->by_id, l->id, l);
	}
	l->last_deletion = (int64_t)c->number;
	if (!bytes_equal_str(option_words_find(bytes_of(c->options), "purge"), "1"))
		l->departure = l->last_deletion;
	if (map_get(&q->former_inboxes, bytes_of(c->mailbox)) == NULL)
		index_leavers_address(q, l);
	return true;
}

/* False: the copy of the registry may lack an undeletion, or the mailboxes do not match it yet. */
static bool are_leavers_certain(const struct backend *b, struct registry_txn *t)
{
	return registry_is_certain(t, REGISTRY_TO_DESTROY) && catch_up_has_applied_all(b->catch_up, t);
}

static bool summarize_leavers(const struct backend *b, struct leaver_summary *summary_r)
{
	struct registry_txn *t;
	bool is_certain;

	if (!leaver_count_read(summary_r))
		return false;
	atomic_store(&meetings_swept.has_leavers, summary_r->digest != 0);
	t = registry_read();
	is_certain = summary_r->digest == 0 || are_leavers_certain(b, t);
	registry_end(&t);
	return is_certain;
}

static void free_leavers(struct leavers *all)
{
	map_fini(&all->by_id);
	map_fini(&all->by_address);
	arena_fini(&all->arena);
}

static bool list_leavers(struct backend *b, struct swept_leavers *l)
{
	struct leaver_search q = { .backend = b, .txn = registry_read(), .leavers = &l->list };

	if (are_leavers_certain(b, q.txn)) {
		free_leavers(&l->list);
		change_each(q.txn, 0, note_leaver, &q);
		l->is_listed = are_leavers_certain(b, q.txn);
	}
	registry_end(&q.txn);
	map_fini(&q.former_inboxes);
	return l->is_listed;
}

/* ---- one user ---- */

struct home_sweep {
	struct backend *backend;
	struct swept_leavers *leavers;
	struct mail_task task;
	struct bytes root;
	bool has_meetings;
	struct mail_error error;
};

/* Returns 0 unless the owner has been deleted and has returned. */
static uint64_t owners_last_deletion(const struct home_sweep *h)
{
	struct registry_txn *t = registry_read();
	uint64_t deletion = 0;
	struct account account;

	if (history_holder(t, h->backend->cfg, h->root, &account))
		deletion = leaver_last_deletion(t, bytes_of(account.id));
	registry_end(&t);
	return deletion;
}

static bool announce_owners_return(struct home_sweep *h, const struct collection *c)
{
	uint64_t deletion = owners_last_deletion(h);
	uint64_t announced;

	if (!collection_mark(&h->task, c, MARK_RETURNED, &announced, &h->error))
		return false;
	return announced >= deletion ||
	       (schedule_each_meeting(h->backend, &h->task, c, schedule_announce_return, &deletion, &h->error) &&
	        collection_set_mark(&h->task, c, MARK_RETURNED, deletion, &h->error));
}

static bool drop_leavers_from_meeting(const struct meeting_visit *v, struct mail_error *e)
{
	struct home_sweep *h = v->arg;

	h->has_meetings = true;
	if (!h->leavers->is_listed && !list_leavers(h->backend, h->leavers))
		return mail_unavailable(e, CAUSE_DIRECTORY, "this server's copy of the accounts may be out of date");
	return schedule_drop_leavers(v, &h->leavers->list, e);
}

static bool drop_leavers_from_calendar(struct home_sweep *h, const struct collection *c)
{
	uint64_t digest;

	if (!collection_mark(&h->task, c, MARK_LEAVERS, &digest, &h->error))
		return false;
	if (digest == h->leavers->summary.digest || h->leavers->summary.absent == 0)
		return true;
	h->has_meetings = false;
	if (!schedule_each_meeting(h->backend, &h->task, c, drop_leavers_from_meeting, h, &h->error))
		return false;
	return (!h->has_meetings && c->mailbox.exists <= UNMARKED_MAX_ITEMS) ||
	       collection_set_mark(&h->task, c, MARK_LEAVERS, h->leavers->summary.digest, &h->error);
}

/* Another attempt would not help a calendar that is gone, is damaged, or has no room for a mark. */
static bool sweep_calendar(struct home_sweep *h, const struct collection *c)
{
	struct collection_lock *lock = collection_lock(&h->task, h->root);
	const bool is_resumed = schedule_resume(h->backend, &h->task, c, &h->error);

	collection_unlock(&lock);
	return (is_resumed && drop_leavers_from_calendar(h, c) && announce_owners_return(h, c)) ||
	       h->error.code == MAIL_NO_MAILBOX || h->error.code == MAIL_DAMAGED || h->error.code == MAIL_LIMIT;
}

/* Scheduling would create a missing inbox or outbox, and so take its name from an undeletion that is under way. */
static bool sweep_calendars(struct home_sweep *h)
{
	struct collection *all;
	size_t count, boxes = 0;

	if (!collection_list(&h->task, h->root, MAILBOX_CALENDAR, &all, &count, &h->error))
		return false;
	for (size_t i = 0; i < count; i++)
		boxes += all[i].role == COLLECTION_INBOX || all[i].role == COLLECTION_OUTBOX;
	for (size_t i = 0; boxes == 2 && i < count; i++) {
		if (all[i].role == COLLECTION_PLAIN && all[i].mailbox.exists > 0 && !sweep_calendar(h, &all[i]))
			return false;
	}
	return true;
}

static bool is_users_calendar_home(struct bytes name)
{
	enum mailbox_type type;

	return dav_is_home(name, &type) && type == MAILBOX_CALENDAR && !names_is_moving(name) &&
	       !names_is_deleted(name, NULL, NULL) && names_is_user_root(names_above(name));
}

/* False: it has to be tried again. */
static bool sweep_home(struct task *t, struct swept_leavers *leavers, mailbox_id_t id)
{
	struct home_sweep h = { .backend = t->backend, .leavers = leavers };
	struct store_view *v = backend_view(t->backend, &t->why);
	struct arena a = { 0 };
	bool ok = v != NULL;
	struct mailbox m;

	if (ok && store_view_mailbox_by_id(v, id, &m, NULL) == STORE_OK && is_users_calendar_home(m.name))
		h.root = arena_copy(&a, names_above(m.name));
	store_view_close(&v);
	if (h.root.n > 0 && !move_gate_has_moved(t->backend, h.root)) {
		mail_task_init(&h.task, &t->backend->shards[0], mailbox_owner_in(&a, h.root), "scheduling", "");
		ok = job_serves_recipient(t->backend, h.root, h.task.user.names.user) && sweep_calendars(&h);
		if (!ok && h.error.code != MAIL_OK)
			t->why = h.error.why;
		mail_task_fini(&h.task);
	}
	arena_fini(&a);
	return ok;
}

/* ---- the job ---- */

static bool queue_all_homes(struct task *t, uint64_t digest)
{
	const uint64_t term = background_term();
	struct found_mailboxes homes;
	struct arena a = { 0 };
	struct store_view *v;
	bool has_failed;

	if (digest == 0 || (meetings_swept.term == term && meetings_swept.digest == digest))
		return true;
	if ((v = backend_view(t->backend, &t->why)) == NULL)
		return false;
	homes = store_view_find_homes(v, BYTES_LIT("#calendars"), &a);
	has_failed = store_view_has_failed(v);
	store_view_close(&v);
	for (size_t i = 0; i < homes.count; i++)
		background_add_mailbox(&meeting_sweep, homes.ids[i], STORE_CHANGE_NAME);
	arena_fini(&a);
	if (has_failed || !task_may_continue(t))
		return false;
	meetings_swept.term = term;
	meetings_swept.digest = digest;
	return true;
}

static bool sweep_queued_homes(struct task *t, struct swept_leavers *leavers)
{
	struct store_changes homes = background_take_mailboxes(&meeting_sweep);
	uint64_t began_ms = clock_mono_ms();
	bool is_done = true;

	for (size_t i = 0; i < homes.n; i++) {
		if (!task_may_continue(t) || !sweep_home(t, leavers, homes.of[i].mailbox)) {
			background_add_mailbox(&meeting_sweep, homes.of[i].mailbox, STORE_CHANGE_NAME);
			is_done = false;
		}
		if (clock_mono_ms() - began_ms >= MEETING_SWEEP_SLICE_MS) {
			(void)task_sleep(t, 2 * MEETING_SWEEP_SLICE_MS);
			began_ms = clock_mono_ms();
		}
	}
	store_changes_fini(&homes);
	return is_done;
}

static bool sweep_unless_marked(struct task *t, struct swept_leavers *leavers)
{
	const uint64_t term = background_term();
	struct sweep_marks marks;
	bool is_done;

	sweep_marks_read(t, leavers->summary.digest, &marks);
	if (marks.are_current) {
		meetings_swept.term = term;
		meetings_swept.digest = leavers->summary.digest;
	}
	is_done = queue_all_homes(t, leavers->summary.digest) && sweep_queued_homes(t, leavers);
	if (is_done && !marks.are_current)
		(void)task_submit(t, &marks.updates); /* otherwise the next master repeats the sweep */
	intent_batch_fini(&marks.updates);
	return is_done;
}

static bool sweep_meetings(struct task *t)
{
	struct swept_leavers leavers = { 0 };
	const bool is_done = !job_serves_calendars(t->backend) ||
	                     (summarize_leavers(t->backend, &leavers.summary) && sweep_unless_marked(t, &leavers));

	free_leavers(&leavers.list);
	return is_done;
}

static void find_returned_calendar(struct backend *b, struct store_view *v, mailbox_id_t id, uint32_t what)
{
	const bool has_arrived = (what & (STORE_CHANGE_CREATED | STORE_CHANGE_NAME)) != 0 &&
	                         atomic_load(&meetings_swept.has_leavers);
	struct mailbox m, home;

	if (store_view_mailbox_by_id(v, id, &m, NULL) != STORE_OK || mailbox_type_of(m.acl) != MAILBOX_CALENDAR)
		return;
	if ((has_arrived || (what & STORE_CHANGE_DELETED) != 0) && atomic_load(&meetings_swept.has_leavers))
		background_wake(&meeting_sweep, MEETING_SWEEP_DELAY_MS); /* for the marks */
	if (!has_arrived &&
	    store_view_value(v, id, 0, BYTES_LIT(COLLECTION_USER), BYTES_LIT(SCHEDULE_CALLED_OFF)).n == 0)
		return;
	if (is_users_calendar_home(names_above(m.name)) &&
	    store_view_mailbox(v, names_above(m.name), &home, NULL) == STORE_OK) {
		background_add_mailbox(&meeting_sweep, home.id, STORE_CHANGE_NAME);
		background_wake(&meeting_sweep, MEETING_SWEEP_DELAY_MS);
	}
}

static bool has_called_off_meetings(const struct survey_reader *r, const struct mailbox *m, uint32_t what)
{
	return mailbox_type_of(m->acl) == MAILBOX_CALENDAR && !names_is_deleted(m->name, NULL, NULL) &&
	       store_view_value(r->view, m->id, 0, BYTES_LIT(COLLECTION_USER), BYTES_LIT(SCHEDULE_CALLED_OFF)).n > 0;
}

struct background_job meeting_sweep = {
	.name = "meeting-sweep",
	.run = sweep_meetings,
	.retry_ms = 2000,
	.on_new_term = true,
	.delay_ms = MEETING_SWEEP_DELAY_MS,
	.visit = find_returned_calendar,
	.has_work = has_called_off_meetings,
};
