/* user_remains_sweep.c - every member follows the remains, so a new master knows them. It searches for all of them
 * after a start, a snapshot or a comparison of the registry, and otherwise for those of the accounts that a commit or
 * the registry has changed. Remains are dormant while they only wait for their expiry. */
#include "user_remains_sweep.h"

#include <pthread.h>
#include <stdlib.h>

#include "alloc.h"
#include "catch_up.h"
#include "change.h"
#include "registry.h"
#include "store_records.h"
#include "user_part.h"
#include "view_others.h"

#define SWEEP_INTERVAL_S 60
#define SWEEP_DELAY_MS 1000 /* after the start of a term, or the change of an account */

static struct {
	struct remains_list list; /* those that are not dormant */
	struct map dormant;       /* by account id: the number of the first such deletion */
	uint64_t first_dormant;   /* none has a lower number */
	uint64_t term, cursor;    /* at the last update */
	atomic_bool is_complete;  /* otherwise all have to be found again */
	atomic_bool is_stale, has_remains;
	bool is_returning; /* on the loop */

	pthread_mutex_t lock; /* guards the rest */
	struct map accounts;  /* a set of the ids whose remains have to be found again */
} sweeping = { .lock = PTHREAD_MUTEX_INITIALIZER };

/* A run of the job. */
struct sweep_pass {
	struct backend *backend;
	size_t next; /* in the list */
	uint64_t kept_since;
	bool may_judge;
	struct buffer heir; /* of the next remains; empty: they are discarded */
};

static void note_dormant_remains(struct bytes account, uint64_t deletion)
{
	const uint64_t other = (uintptr_t)map_get(&sweeping.dormant, account);

	if (sweeping.dormant.n == 0 || deletion < sweeping.first_dormant)
		sweeping.first_dormant = deletion;
	if (other == 0 || deletion < other)
		(void)map_put(&sweeping.dormant, account, (void *)(uintptr_t)deletion);
}

static void list_found_remains(struct remains r, uint64_t kept_since)
{
	struct remains_list *l = &sweeping.list;
	struct registry_txn *t = registry_read();
	struct account a;

	remains_list_mark_purged(&(struct remains_list){ .at = &r, .count = 1 }, t);
	if (!r.is_purged && r.deletion > kept_since && account_by_id(t, bytes_of(r.account), &a) &&
	    a.state == ACCOUNT_DELETED) {
		note_dormant_remains(bytes_of(r.account), r.deletion);
	} else {
		l->at = must_grow(l->at, l->count, &l->cap, sizeof(*l->at));
		l->at[l->count++] = r;
	}
	registry_end(&t);
}

/* ACCOUNT is empty for all. A partition that cannot be read is reported by its member. */
static bool search_for_remains(const struct store_set *stores, struct bytes account, uint64_t kept_since)
{
	struct remains_list found = { 0 };
	bool ok = true;

	for (size_t i = 0; i < stores->count; i++) {
		struct store_view *v = store_view_open(stores->stores[i], NULL);

		if (v != NULL)
			remains_list_add(&found, v, account);
		ok = ok && v != NULL && !store_view_has_failed(v);
		store_view_close(&v);
	}
	for (size_t i = 0; i < found.count; i++)
		list_found_remains(found.at[i], kept_since);
	free(found.at);
	return ok;
}

static void add_expired_accounts(uint64_t kept_since, struct map *accounts)
{
	if (sweeping.first_dormant >= kept_since)
		return;
	sweeping.first_dormant = UINT64_MAX;
	MAP_EACH (entry, &sweeping.dormant) {
		const uint64_t deletion = (uintptr_t)entry.value;

		if (deletion < kept_since)
			(void)map_put(accounts, entry.key, &sweeping);
		else if (deletion < sweeping.first_dormant)
			sweeping.first_dormant = deletion;
	}
}

static void unlist_remains(const struct map *accounts)
{
	struct remains_list *l = &sweeping.list;
	size_t kept = 0;

	MAP_EACH (id, accounts)
		(void)map_take(&sweeping.dormant, id.key);
	for (size_t i = 0; i < l->count; i++) {
		if (map_get(accounts, bytes_of(l->at[i].account)) == NULL)
			l->at[kept++] = l->at[i];
	}
	l->count = kept;
}

static void update_remains_list(const struct backend *b)
{
	const uint64_t term = background_term(), cursor = catch_up_cursor(b->catch_up);
	const uint64_t kept_since = remains_kept_since(b->cfg);
	bool ok = atomic_exchange(&sweeping.is_complete, true);
	struct map accounts;

	atomic_store(&sweeping.has_remains, true); /* before an account is read, so that its next change is noted */
	(void)pthread_mutex_lock(&sweeping.lock);
	accounts = sweeping.accounts;
	sweeping.accounts = (struct map){ 0 };
	(void)pthread_mutex_unlock(&sweeping.lock);
	add_expired_accounts(kept_since, &accounts);
	unlist_remains(&accounts);
	MAP_EACH (id, &accounts)
		ok = ok && search_for_remains(b->stores, id.key, kept_since);
	if (!ok) {
		sweeping.list.count = 0;
		map_fini(&sweeping.dormant);
		if (!search_for_remains(b->stores, BYTES_NONE, kept_since))
			atomic_store(&sweeping.is_complete, false);
	}
	/* A move may have brought a folder or a subscriber for what could not be given back. */
	for (size_t i = 0; i < sweeping.list.count; i++)
		sweeping.list.at[i].is_returned &= sweeping.term == term && sweeping.cursor == cursor;
	sweeping.term = term;
	sweeping.cursor = cursor;
	atomic_store(&sweeping.has_remains, sweeping.list.count + sweeping.dormant.n > 0);
	map_fini(&accounts);
}

/* An account is judged only by a registry that has exactly the renames and deletions that the partitions have. */
static bool may_judge_remains(const struct backend *b, struct registry_txn *t)
{
	return catch_up_has_applied_all(b->catch_up, t) && change_last(t) >= catch_up_cursor(b->catch_up);
}

static bool are_remains_due(struct sweep_pass *p, struct registry_txn *t, const struct remains *r)
{
	struct account a;

	if (!r->is_purged && !r->is_returned && account_by_id(t, bytes_of(r->account), &a) && a.state == ACCOUNT_ACTIVE)
		buffer_add_str(&p->heir, a.name);
	return p->heir.n > 0 || r->is_purged || (r->deletion < p->kept_since && !registry_has_failed(t, NULL));
}

/* On the loop, so that no change begins between the decision and the flag. */
static void find_due_remains(void *arg)
{
	struct sweep_pass *p = arg;
	struct registry_txn *t = registry_read();

	p->kept_since = remains_kept_since(p->backend->cfg);
	p->may_judge = !atomic_load(&sweeping.is_stale) && may_judge_remains(p->backend, t);
	while (p->may_judge && p->next < sweeping.list.count && !are_remains_due(p, t, &sweeping.list.at[p->next]))
		p->next++;
	sweeping.is_returning = p->heir.n > 0;
	registry_end(&t);
}

static void end_returning(void *backend)
{
	sweeping.is_returning = false;
	catch_up_note_jobs(((struct backend *)backend)->catch_up);
}

/* After a failure the next pass tries again. */
static void end_due_remains(struct task *t, struct sweep_pass *p)
{
	struct remains *r = &sweeping.list.at[p->next];
	const struct user_order order = {
		.account = r->account, .deletion = r->deletion, .ends_remains = true, .heir = buffer_bytes(&p->heir)
	};
	size_t omissions = 0;
	const enum user_part_result result = user_part_run(t, &order, &omissions);

	if (p->heir.n > 0) {
		/* Once they have expired, whatever could not be given back is discarded. */
		r->is_returned = result == USER_PART_DONE ||
		                 (result == USER_PART_LEFT && r->deletion < remains_kept_since(t->backend->cfg));
		loop_call(t->loop, end_returning, t->backend);
	}
	if (p->heir.n == 0 && result == USER_PART_DONE)
		*r = sweeping.list.at[--sweeping.list.count];
	else
		p->next++;
	buffer_fini(&p->heir);
}

static bool sweep_remains_as_master(struct task *t)
{
	struct registry_txn *txn = registry_read();
	struct sweep_pass p = { .backend = t->backend, .may_judge = may_judge_remains(t->backend, txn) };

	registry_end(&txn);
	atomic_store(&sweeping.is_stale, true); /* accounts may have changed */
	while (p.may_judge && task_may_continue(t)) {
		if (atomic_exchange(&sweeping.is_stale, false) || sweeping.term != background_term()) {
			update_remains_list(t->backend);
			p.next = 0;
		}
		loop_call(t->loop, find_due_remains, &p);
		if (p.next == sweeping.list.count)
			return true;
		if (p.may_judge)
			end_due_remains(t, &p);
	}
	return false;
}

static bool sweep_remains(struct task *t)
{
	if (background_term() != 0) {
		t->tenure = backend_tenure(t->backend);
		return backend_may_serve(t->backend) && sweep_remains_as_master(t);
	}
	if (registry_is_current())
		update_remains_list(t->backend);
	return true;
}

static uint64_t sweep_interval_ms(const struct backend *b)
{
	const uint64_t delay_s = config_number(b->cfg, "expunge_delay");

	if (!atomic_load(&sweeping.has_remains))
		return 0;
	return 1000 * (delay_s < SWEEP_INTERVAL_S ? delay_s + 1 : SWEEP_INTERVAL_S);
}

void remains_sweep_note_account(struct bytes id)
{
	(void)pthread_mutex_lock(&sweeping.lock);
	if (id.n > 0)
		(void)map_put(&sweeping.accounts, id, &sweeping);
	(void)pthread_mutex_unlock(&sweeping.lock);
}

/* An empty ID stands for all accounts. */
static void request_remains_search(struct bytes id)
{
	if (id.n == 0)
		atomic_store(&sweeping.is_complete, false);
	remains_sweep_note_account(id);
	background_wake(&remains_sweep, SWEEP_DELAY_MS);
}

void remains_sweep_note_commit(const struct store_changes *changes)
{
	if (changes == NULL) {
		request_remains_search(BYTES_NONE);
		return;
	}
	for (struct bytes lines = buffer_bytes(&changes->records); lines.n > 0;) {
		struct bytes line = bytes_cut(&lines, '\n');

		if (bytes_equal_str(bytes_cut(&line, ':'), REMAINS_USER) && line.n == ACCOUNT_ID_LENGTH)
			request_remains_search(line);
	}
}

/* It may have been undeleted or purged. */
static void note_owner_of_remains(void *arg, struct bytes id)
{
	if (id.n == 0 || atomic_load(&sweeping.has_remains))
		request_remains_search(id);
}

static void watch_owners_of_remains(struct backend *b)
{
	registry_watch(ACCOUNT_RECORDS, note_owner_of_remains, NULL);
}

struct background_job remains_sweep = {
	.name = "remains-sweep",
	.init = watch_owners_of_remains,
	.run = sweep_remains,
	.runs_on_replicas = true,
	.on_new_term = true,
	.delay_ms = SWEEP_DELAY_MS,
	.interval_ms = sweep_interval_ms,
};

void remains_sweep_request(uint64_t delay_ms)
{
	atomic_store(&sweeping.is_stale, true);
	background_wake(&remains_sweep, delay_ms);
}

bool remains_sweep_is_returning(void)
{
	return sweeping.is_returning;
}
