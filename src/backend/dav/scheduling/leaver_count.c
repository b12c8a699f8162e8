/* leaver_count.c - the digest is a sum with a term for each deletion, so one term can be replaced. A deletion whose
 * account stays deleted needs no memory. A change that arrives late or is forgotten causes a new count. */
#include "leaver_count.h"

#include <pthread.h>

#include "account.h"
#include "background.h"
#include "change.h"
#include "registry.h"

#define LEAVER_COUNT_DELAY_MS 1000
#define DELETIONS_PER_READ 256

extern struct background_job leaver_count, meeting_sweep;

enum leaver_state { LEAVER_ABSENT, LEAVER_RETURNED, LEAVER_UNKNOWN };

static struct {
	pthread_mutex_t lock;
	struct leaver_summary summary;
	uint64_t last;     /* the last deletion that is counted */
	struct map states; /* by the number of a deletion, unless it is counted as LEAVER_ABSENT */
} counted_leavers = { .lock = PTHREAD_MUTEX_INITIALIZER };

/* It has its own lock, so that the registry's thread never waits for a count. */
static struct {
	uint64_t last_change; /* only that thread uses it */
	atomic_bool needs_recount;
	pthread_mutex_t lock;
	struct map accounts; /* a set of the ids of leavers whose records have changed */
} leaver_news = { .lock = PTHREAD_MUTEX_INITIALIZER };

static uint64_t digest_of_deletion(uint64_t number, enum leaver_state state)
{
	const uint64_t parts[] = { number, state };

	return state == LEAVER_UNKNOWN ? 0 : entry_hash(bytes_make(parts, sizeof(parts)));
}

static void count_deletion(struct registry_txn *t, const struct change *c, enum leaver_state old)
{
	struct leaver_summary *s = &counted_leavers.summary;
	enum leaver_state state = LEAVER_UNKNOWN;
	struct account account;

	if (account_by_id(t, bytes_of(c->account), &account))
		state = account.state == ACCOUNT_DELETED ? LEAVER_ABSENT : LEAVER_RETURNED;
	s->digest += digest_of_deletion(c->number, state) - digest_of_deletion(c->number, old);
	s->absent = s->absent + (state == LEAVER_ABSENT) - (old == LEAVER_ABSENT);
	if (state != LEAVER_ABSENT)
		(void)map_put_u64(&counted_leavers.states, c->number, (void *)(uintptr_t)state);
}

static bool recount_deletion(void *t, const struct change *c)
{
	if (c->kind == CHANGE_DELETE && c->number <= counted_leavers.last)
		count_deletion(t, c, (enum leaver_state)(uintptr_t)map_take_u64(&counted_leavers.states, c->number));
	return true;
}

/* A transaction keeps the records that it has read in memory, so each one reads only some. */
struct deletion_batch {
	struct registry_txn *txn;
	size_t count;
};

static bool count_new_deletion(void *arg, const struct change *c)
{
	struct deletion_batch *b = arg;

	count_deletion(b->txn, c, LEAVER_UNKNOWN);
	counted_leavers.last = c->number;
	return ++b->count < DELETIONS_PER_READ;
}

static bool count_new_deletions(void)
{
	struct deletion_batch b;
	bool ok;

	do {
		b = (struct deletion_batch){ .txn = registry_read() };
		change_each_of_kind(b.txn, CHANGE_DELETE, counted_leavers.last, count_new_deletion, &b);
		ok = !registry_has_failed(b.txn, NULL);
		registry_end(&b.txn);
	} while (ok && b.count == DELETIONS_PER_READ);
	return ok;
}

static bool recount_changed_leavers(void)
{
	struct map accounts;
	bool ok = true;

	(void)pthread_mutex_lock(&leaver_news.lock);
	accounts = leaver_news.accounts;
	leaver_news.accounts = (struct map){ 0 };
	(void)pthread_mutex_unlock(&leaver_news.lock);
	MAP_EACH (id, &accounts) {
		struct registry_txn *t = registry_read();

		change_each_of_account(t, id.key, 0, recount_deletion, t);
		ok = ok && !registry_has_failed(t, NULL);
		registry_end(&t);
	}
	map_fini(&accounts);
	return ok;
}

bool leaver_count_read(struct leaver_summary *summary_r)
{
	bool ok;

	(void)pthread_mutex_lock(&counted_leavers.lock);
	if (atomic_exchange(&leaver_news.needs_recount, false)) {
		counted_leavers.summary = (struct leaver_summary){ 0 };
		counted_leavers.last = 0;
		map_fini(&counted_leavers.states);
	}
	ok = recount_changed_leavers() && count_new_deletions();
	if (!ok)
		atomic_store(&leaver_news.needs_recount, true);
	*summary_r = counted_leavers.summary;
	(void)pthread_mutex_unlock(&counted_leavers.lock);
	return ok;
}

static bool note_leavers_deletion(void *number, const struct change *c)
{
	if (c->kind == CHANGE_DELETE)
		*(uint64_t *)number = c->number;
	return true;
}

uint64_t leaver_last_deletion(struct registry_txn *t, struct bytes id)
{
	uint64_t number = 0;

	change_each_of_account(t, id, 0, note_leavers_deletion, &number);
	return number;
}

/* ---- following the registry ---- */

static void wake_leaver_jobs(void)
{
	background_wake(&leaver_count, LEAVER_COUNT_DELAY_MS);
	background_wake(&meeting_sweep, LEAVER_COUNT_DELAY_MS);
}

static void note_changed_leaver(void *unused, struct bytes id)
{
	struct registry_txn *t = registry_read();

	if (id.n > 0 && (leaver_last_deletion(t, id) != 0 || registry_has_failed(t, NULL))) {
		(void)pthread_mutex_lock(&leaver_news.lock);
		(void)map_put(&leaver_news.accounts, id, &leaver_news);
		(void)pthread_mutex_unlock(&leaver_news.lock);
		wake_leaver_jobs();
	}
	registry_end(&t);
}

static void note_logged_change(void *unused, struct bytes name)
{
	struct registry_txn *t = registry_read();
	struct change c;
	uint64_t number;
	const bool is_appended = bytes_to_u64(name, UINT64_MAX, &number) && number > leaver_news.last_change &&
	                         change_after(t, number - 1, &c) && c.number == number;

	leaver_news.last_change = is_appended ? number : change_last(t);
	if (!is_appended)
		atomic_store(&leaver_news.needs_recount, true);
	if (!is_appended || c.kind == CHANGE_DELETE)
		wake_leaver_jobs();
	registry_end(&t);
}

static void watch_leavers(struct backend *b)
{
	registry_watch(ACCOUNT_RECORDS, note_changed_leaver, NULL);
	registry_watch(CHANGE_RECORDS, note_logged_change, NULL);
}

/* The watcher wakes the job when the copy has become current. */
static bool count_leavers(struct task *t)
{
	return !registry_can_update() || leaver_count_read(&(struct leaver_summary){ 0 });
}

struct background_job leaver_count = {
	.name = "leaver-count",
	.init = watch_leavers,
	.run = count_leavers,
	.runs_on_replicas = true,
};
