/* fe_recheck.c - each loop lists its accounts, and the home loop does the rest. A round is one run of the job. */
#include "fe_recheck.h"

#include <stdlib.h>

#include "alloc.h"
#include "api_token.h"
#include "clock.h"
#include "frontend_private.h"
#include "permit_watch.h"
#include "registry.h"
#include "runner.h"
#include "source_presence.h"
#include "sources.h"

#define RECHECK_BATCH 16
#define RECHECK_MIN_MS 1000
#define RECHECK_RETRY_MS 5000

static struct {
	struct frontend *fe;
	bool has_stopped;
	struct source_asker asker;
	uint64_t next_round_ms;
	struct map unrecorded; /* the lost accounts whose records do not show that yet */
	bool was_unrecorded;   /* one of them has been so since an earlier run */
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
	if (standing == STANDING_LOST && !source_presence_is_lost(&a)) {
		(void)map_put(&recheck.unrecorded, id, &recheck.unrecorded);
		if (map_get(&recheck.accounts, id) == &recheck.unrecorded)
			recheck.was_unrecorded = true;
	}
	registry_end(&t);
	if (standing == STANDING_LOST)
		frontend_post_to_shards(recheck.fe, end_sessions_without_entry, id);
	return standing != STANDING_WAITS;
}

static void end_recheck_run(struct runner_job *job)
{
	static const struct fault why = { .kind = FAULT_TRANSIENT,
		                          .what = "the loss of a user's entry cannot be recorded" };
	const uint64_t now_ms = clock_mono_ms();

	map_fini(&recheck.accounts);
	if (recheck.unrecorded.n > 0)
		runner_fail(job, recheck.was_unrecorded && registry_can_update() ? &why : NULL);
	runner_wake(job, recheck.next_round_ms > now_ms ? recheck.next_round_ms - now_ms : 0);
	runner_release(job);
}

static void recheck_batch(void *arg)
{
	struct map_entry e = { .iter = recheck.batch };
	bool is_complete = true;
	size_t count = 0;

	if (recheck.has_stopped)
		return;
	fe_recheck_job.progress_ms = clock_mono_ms();
	for (; count < RECHECK_BATCH && map_next(&recheck.accounts, &e.iter, &e.key, &e.value); count++)
		is_complete = recheck_account(e.key) && is_complete;
	if (!is_complete)
		return;
	sources_end(&recheck.asker);
	recheck.batch = e.iter;
	if (count == RECHECK_BATCH)
		loop_post(recheck.fe->home, recheck_batch, NULL);
	else
		end_recheck_run(&fe_recheck_job);
}

static void begin_recheck_batches(void)
{
	MAP_EACH (entry, &recheck.unrecorded)
		(void)map_put(&recheck.accounts, entry.key, entry.value);
	map_fini(&recheck.unrecorded);
	recheck.was_unrecorded = false;
	recheck.batch = (struct map_iter){ 0 };
	recheck_batch(NULL);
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
	if (recheck.has_stopped)
		return;
	add_stored_rechecks();
	begin_recheck_batches();
}

static void run_rechecks(struct runner_job *job)
{
	const struct loops *loops = &recheck.fe->loops;
	/* A tenth of the time is left for the lookups. */
	const uint64_t cache_ms = config_number(job->config, "account_cache_s") * 900;

	runner_hold(job);
	if (clock_mono_ms() < recheck.next_round_ms) {
		begin_recheck_batches();
		return;
	}
	recheck.next_round_ms = clock_mono_ms() + (cache_ms > RECHECK_MIN_MS ? cache_ms : RECHECK_MIN_MS);
	loop_hold(recheck.fe->home);
	loops_each(loops, list_accounts_of_loop, begin_recheck_round, must_calloc(loops->count, sizeof(struct map)));
}

static void start_rechecks(struct runner_job *job)
{
	recheck.fe = job->arg;
	recheck.asker.wake = recheck_batch;
	if (sources_are_used())
		runner_wake(job, RECHECK_MIN_MS);
}

static void stop_rechecks(struct runner_job *job)
{
	recheck.has_stopped = true;
	sources_end(&recheck.asker);
}

struct runner_job fe_recheck_job = {
	.name = "source-recheck",
	.processes = RUNS_IN_FRONTEND,
	.run = run_rechecks,
	.start = start_rechecks,
	.stop = stop_rechecks,
	.runs_offline = true,
	.retry_ms = RECHECK_RETRY_MS,
};
