/* user_remains_sweep.c - the partitions are searched for all remains in a new term and after a move to this server,
 * and otherwise for those of changed accounts. The periodic pass compares the list with the clock, and ends when the
 * list is empty. */
#include "user_remains_sweep.h"

#include <pthread.h>
#include <stdlib.h>
#include <string.h>

#include "alloc.h"
#include "catch_up.h"
#include "change.h"
#include "change_survey.h"
#include "registry.h"
#include "user_part.h"
#include "view_others.h"

#define SWEEP_INTERVAL_S 60
#define SWEEP_DELAY_MS 1000 /* after the start of a term, or the change of an account */

static struct {
	struct remains_list list;
	uint64_t term;    /* in which LIST was found */
	uint64_t cursor;  /* the last change that LIST reflects */
	bool is_complete; /* no search for LIST has failed */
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

static void list_found_remains(struct remains r, bool may_be_listed)
{
	struct remains_list *l = &sweeping.list;
	struct registry_txn *t = registry_read();
	size_t i = may_be_listed ? 0 : l->count;
	struct account a;

	remains_list_mark_purged(&(struct remains_list){ .at = &r, .count = 1 }, t);
	r.is_dormant = account_by_id(t, bytes_of(r.account), &a) && a.state == ACCOUNT_DELETED;
	registry_end(&t);
	while (i < l->count && (l->at[i].deletion != r.deletion || strcmp(l->at[i].account, r.account) != 0))
		i++;
	if (i == l->count)
		l->at = must_grow(l->at, l->count++, &l->cap, sizeof(*l->at));
	l->at[i] = r;
}

/* ACCOUNT is empty for all. A partition that cannot be read is reported by its member. */
static bool search_for_remains(const struct store_set *stores, struct bytes account)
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
		list_found_remains(found.at[i], account.n > 0);
	free(found.at);
	return ok;
}

/* Add those of the deletions since the last search to ACCOUNTS. False: the remains of any account may have arrived. */
static bool add_deleted_accounts(const struct backend *b, uint64_t cursor, struct map *accounts)
{
	struct registry_txn *t = registry_read();
	struct change c = { .number = sweeping.cursor };
	bool ok = true;

	while (ok && c.number < cursor && change_after(t, c.number, &c)) {
		if (c.kind == CHANGE_DELETE && c.account[0] != '\0')
			(void)map_put(accounts, bytes_of(c.account), &sweeping);
		ok = c.kind != CHANGE_MOVE || !is_this_server(b, c.server);
	}
	ok = ok && !registry_has_failed(t, NULL);
	registry_end(&t);
	return ok;
}

static void update_remains_list(const struct backend *b)
{
	const uint64_t term = background_term(), cursor = catch_up_cursor(b->catch_up);
	struct map accounts;
	bool ok;

	atomic_store(&sweeping.has_remains, true); /* before an account is read, so that its next change is noted */
	(void)pthread_mutex_lock(&sweeping.lock);
	accounts = sweeping.accounts;
	sweeping.accounts = (struct map){ 0 };
	(void)pthread_mutex_unlock(&sweeping.lock);
	ok = sweeping.term == term && sweeping.is_complete && add_deleted_accounts(b, cursor, &accounts);
	MAP_EACH (id, &accounts)
		ok = ok && search_for_remains(b->stores, id.key);
	if (!ok) {
		sweeping.list.count = 0;
		ok = search_for_remains(b->stores, BYTES_NONE);
	}
	sweeping.term = term;
	sweeping.is_complete = ok;
	sweeping.cursor = cursor;
	atomic_store(&sweeping.has_remains, sweeping.list.count > 0);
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

	if (r->is_dormant && !r->is_purged && r->deletion >= p->kept_since)
		return false;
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

static bool sweep_remains(struct task *t)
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

static uint64_t sweep_interval_ms(const struct backend *b)
{
	const uint64_t delay_s = config_number(b->cfg, "expunge_delay");

	return sweeping.list.count == 0 ? 0 : 1000 * (delay_s < SWEEP_INTERVAL_S ? delay_s + 1 : SWEEP_INTERVAL_S);
}

void remains_sweep_note_account(struct bytes id)
{
	(void)pthread_mutex_lock(&sweeping.lock);
	if (id.n > 0)
		(void)map_put(&sweeping.accounts, id, &sweeping);
	(void)pthread_mutex_unlock(&sweeping.lock);
}

/* It may have been undeleted. */
static void note_owner_of_remains(void *arg, struct bytes id)
{
	if (background_term() == 0 || !atomic_load(&sweeping.has_remains))
		return;
	remains_sweep_note_account(id);
	background_wake(&remains_sweep, SWEEP_DELAY_MS);
}

static void watch_owners_of_remains(struct backend *b)
{
	registry_watch(ACCOUNT_RECORDS, note_owner_of_remains, NULL);
}

struct background_job remains_sweep = {
	.name = "remains-sweep",
	.init = watch_owners_of_remains,
	.run = sweep_remains,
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
