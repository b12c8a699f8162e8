/* meeting_sweep.c - the background job that lets meetings follow deleted and undeleted users and calendars.
 *
 * The job reads the deleted accounts from the log of changes. When they differ from those of the last complete sweep
 * (sweep_marks.h), it examines the calendars of all users of this server. It also examines a user whose calendar
 * arrives or is undeleted. Marks on each calendar record what has been done there. So a server that was down or was
 * restored catches up, and a failover reads no meeting twice. */
#include "account_history.h"
#include "background.h"
#include "catch_up.h"
#include "change.h"
#include "clock.h"
#include "job_pass.h"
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
	uint64_t state[3];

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
	all->has_absent |= !l->has_returned;
	if (map_get(&q->former_inboxes, bytes_of(c->mailbox)) == NULL)
		index_leavers_address(q, l);
	state[0] = all->digest;
	state[1] = c->number;
	state[2] = l->has_returned;
	all->digest = entry_hash(bytes_make(state, sizeof(state))) | 1;
	return true;
}

/* False: the copy of the registry may lack an undeletion, or the mailboxes do not match it yet. */
static bool read_leavers(struct backend *b, struct leavers *all)
{
	struct leaver_search q = { .backend = b, .txn = registry_read(), .leavers = all };
	bool is_certain;

	change_each(q.txn, 0, note_leaver, &q);
	is_certain = all->digest == 0 ||
	             (registry_is_certain(q.txn, REGISTRY_TO_DESTROY) && catch_up_has_applied_all(b->catch_up, q.txn));
	registry_end(&q.txn);
	map_fini(&q.former_inboxes);
	atomic_store(&meetings_swept.has_leavers, all->digest != 0);
	return is_certain;
}

/* ---- one user ---- */

struct home_sweep {
	struct backend *backend;
	struct leavers *leavers;
	struct mail_task task;
	struct bytes root;
	bool has_meetings;
	struct mail_error error;
};

/* Returns 0 unless the owner has been deleted and has returned. */
static uint64_t owners_last_deletion(const struct home_sweep *h)
{
	struct registry_txn *t = registry_read();
	const struct leaver *l = NULL;
	struct account account;

	if (history_holder(t, h->backend->cfg, h->root, &account))
		l = map_get(&h->leavers->by_id, bytes_of(account.id));
	registry_end(&t);
	return l != NULL ? (uint64_t)l->last_deletion : 0;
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
	return schedule_drop_leavers(v, h->leavers, e);
}

static bool drop_leavers_from_calendar(struct home_sweep *h, const struct collection *c)
{
	uint64_t digest;

	if (!collection_mark(&h->task, c, MARK_LEAVERS, &digest, &h->error))
		return false;
	if (digest == h->leavers->digest || !h->leavers->has_absent)
		return true;
	h->has_meetings = false;
	if (!schedule_each_meeting(h->backend, &h->task, c, drop_leavers_from_meeting, h, &h->error))
		return false;
	return (!h->has_meetings && c->mailbox.exists <= UNMARKED_MAX_ITEMS) ||
	       collection_set_mark(&h->task, c, MARK_LEAVERS, h->leavers->digest, &h->error);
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
static bool sweep_home(struct task *t, struct leavers *leavers, mailbox_id_t id)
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

static bool sweep_queued_homes(struct task *t, struct leavers *leavers)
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

static bool sweep_unless_marked(struct task *t, struct leavers *leavers)
{
	const uint64_t term = background_term();
	struct sweep_marks marks;
	bool is_done;

	sweep_marks_read(t, leavers->digest, &marks);
	if (marks.are_current) {
		meetings_swept.term = term;
		meetings_swept.digest = leavers->digest;
	}
	is_done = queue_all_homes(t, leavers->digest) && sweep_queued_homes(t, leavers);
	if (is_done && !marks.are_current)
		(void)task_submit(t, &marks.updates); /* otherwise the next master repeats the sweep */
	intent_batch_fini(&marks.updates);
	return is_done;
}

static bool sweep_meetings(struct task *t)
{
	struct leavers leavers = { 0 };
	const bool is_done = !job_serves_calendars(t->backend) ||
	                     (read_leavers(t->backend, &leavers) && sweep_unless_marked(t, &leavers));

	map_fini(&leavers.by_id);
	map_fini(&leavers.by_address);
	arena_fini(&leavers.arena);
	return is_done;
}

static bool find_logged_deletion(void *is_found, const struct change *c)
{
	*(bool *)is_found = c->kind == CHANGE_DELETE;
	return c->kind != CHANGE_DELETE;
}

/* Only an account with a deletion in the log of changes can be a leaver. */
static void wake_for_leaver(void *unused, struct bytes id)
{
	struct registry_txn *t = registry_read();
	bool may_be_leaver = id.n == 0;

	if (!may_be_leaver)
		change_each_of_account(t, id, 0, find_logged_deletion, &may_be_leaver);
	if (may_be_leaver || registry_has_failed(t, NULL))
		background_wake(&meeting_sweep, MEETING_SWEEP_DELAY_MS);
	registry_end(&t);
}

/* A change that has been removed may have been a deletion. */
static void wake_for_deletion(void *unused, struct bytes name)
{
	struct registry_txn *t = registry_read();
	struct change c;
	uint64_t number;

	if (!bytes_to_u64(name, UINT64_MAX, &number) || !change_after(t, number - 1, &c) || c.number != number ||
	    c.kind == CHANGE_DELETE)
		background_wake(&meeting_sweep, MEETING_SWEEP_DELAY_MS);
	registry_end(&t);
}

static void watch_leavers(struct backend *b)
{
	registry_watch(ACCOUNT_RECORDS, wake_for_leaver, NULL);
	registry_watch(CHANGE_RECORDS, wake_for_deletion, NULL);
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
	.init = watch_leavers,
	.run = sweep_meetings,
	.retry_ms = 2000,
	.on_new_term = true,
	.delay_ms = MEETING_SWEEP_DELAY_MS,
	.visit = find_returned_calendar,
	.has_work = has_called_off_meetings,
};
