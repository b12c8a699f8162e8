/* fe_recheck.c - each loop lists its accounts, and the home loop does the rest. */
#include "fe_recheck.h"

#include <stdlib.h>

#include "alloc.h"
#include "api_token.h"
#include "clock.h"
#include "frontend_private.h"
#include "permit_watch.h"
#include "registry.h"
#include "sources.h"

#define RECHECK_BATCH 16
#define RECHECK_MIN_MS 1000

static struct {
	struct frontend *fe;
	struct timer *timer; /* NULL: it has stopped */
	struct source_asker asker;
	uint64_t began_ms;
	struct map accounts;   /* of this round, by id; empty between rounds */
	struct map_iter batch; /* the position before the accounts that are being looked up */
} recheck;

static void end_sessions_without_entry(struct fe_shard *shard, const char *account)
{
	permit_watches_end(account, "the user's entry was deleted, disabled or replaced");
}

/* False: the answer has yet to arrive. */
static bool recheck_account(struct bytes id)
{
	struct registry_txn *t = registry_read();
	enum source_standing standing = STANDING_GOOD;
	struct account a;

	if (account_by_id(t, id, &a) && a.state != ACCOUNT_DELETED)
		standing = sources_recheck(&recheck.asker, bytes_of(a.name), true);
	registry_end(&t);
	if (standing == STANDING_LOST)
		frontend_post_to_shards(recheck.fe, end_sessions_without_entry, id);
	return standing != STANDING_WAITS;
}

/* A tenth of the time is left for the lookups. */
static void await_next_recheck(void)
{
	const uint64_t cache_ms = config_number(recheck.fe->config, "account_cache_s") * 900;
	const uint64_t next_ms = recheck.began_ms + (cache_ms > RECHECK_MIN_MS ? cache_ms : RECHECK_MIN_MS);
	const uint64_t now_ms = clock_mono_ms();

	map_fini(&recheck.accounts);
	timer_start(recheck.timer, next_ms > now_ms ? next_ms - now_ms : 0, 0);
}

static void recheck_batch(void *arg)
{
	struct map_entry e = { .iter = recheck.batch };
	bool is_complete = true;
	size_t count = 0;

	for (; count < RECHECK_BATCH && map_next(&recheck.accounts, &e.iter, &e.key, &e.value); count++)
		is_complete = recheck_account(e.key) && is_complete;
	if (!is_complete)
		return;
	sources_end(&recheck.asker);
	recheck.batch = e.iter;
	if (count == RECHECK_BATCH)
		timer_start(recheck.timer, 0, 0);
	else
		await_next_recheck();
}

static bool add_requested_recheck(void *arg, struct bytes id, const json_t *record)
{
	if (json_get_number(record, "until") > (uint64_t)clock_wall_s())
		(void)map_put(&recheck.accounts, id, &recheck);
	return true;
}

static bool add_token_owner(void *arg, struct bytes id, const json_t *record)
{
	const struct bytes owner = json_get_bytes(record, "account");

	if (owner.n > 0)
		(void)map_put(&recheck.accounts, owner, &recheck);
	return true;
}

/* The interim copy would fetch these lists from the directory. */
static void add_stored_rechecks(void)
{
	struct registry_txn *t;

	if (on_demand_is_active())
		return;
	t = registry_read();
	registry_list(t, RECHECK_RECORDS, BYTES_NONE, BYTES_NONE, add_requested_recheck, NULL);
	registry_list(t, TOKEN_RECORDS, BYTES_NONE, BYTES_NONE, add_token_owner, NULL);
	registry_end(&t);
}

static void list_accounts_of_loop(void *maps, size_t i)
{
	permit_watches_list((struct map *)maps + i);
}

static void begin_recheck_round(void *arg)
{
	struct map *maps = arg;

	for (size_t i = 0; i < recheck.fe->loops.count; i++) {
		MAP_EACH (entry, &maps[i])
			(void)map_put(&recheck.accounts, entry.key, &recheck);
		map_fini(&maps[i]);
	}
	free(maps);
	loop_release(recheck.fe->home);
	if (recheck.timer == NULL) {
		map_fini(&recheck.accounts);
		return;
	}
	add_stored_rechecks();
	recheck.batch = (struct map_iter){ 0 };
	recheck_batch(NULL);
}

static void continue_rechecks(void *arg)
{
	const struct loops *loops = &recheck.fe->loops;

	if (recheck.accounts.n > 0) {
		recheck_batch(NULL);
		return;
	}
	recheck.began_ms = clock_mono_ms();
	loop_hold(recheck.fe->home);
	loops_each(loops, list_accounts_of_loop, begin_recheck_round, must_calloc(loops->count, sizeof(struct map)));
}

void fe_recheck_start(struct frontend *fe)
{
	if (!sources_are_used())
		return;
	recheck.fe = fe;
	recheck.asker.wake = recheck_batch;
	recheck.timer = timer_new(fe->home, continue_rechecks, NULL);
	timer_start(recheck.timer, RECHECK_MIN_MS, 0);
}

void fe_recheck_stop(void)
{
	timer_free(&recheck.timer);
	sources_end(&recheck.asker);
	map_fini(&recheck.accounts);
}
