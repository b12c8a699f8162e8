/* user_remains_sweep.c - the partitions are searched only on request. The periodic pass compares the list that was
 * found with the registry and the clock, and ends when the list is empty. */
#include "user_remains_sweep.h"

#include "catch_up.h"
#include "change.h"
#include "registry.h"
#include "user_part.h"

#define SWEEP_INTERVAL_S 60
#define SWEEP_DELAY_MS 1000 /* after the start of a term */

static struct {
	struct remains_list list;
	uint64_t term; /* in which LIST was found */
	atomic_bool is_stale;
	bool is_returning; /* on the loop */
} sweeping;

/* A run of the job. */
struct sweep_pass {
	struct backend *backend;
	size_t next; /* in the list */
	bool may_judge;
	struct buffer heir; /* of the next remains; empty: they are discarded */
};

/* A partition that cannot be read is reported by its member. */
static void search_for_remains(const struct store_set *stores)
{
	struct registry_txn *t;

	sweeping.list.count = 0;
	for (size_t i = 0; i < stores->count; i++) {
		struct store_view *v = store_view_open(stores->stores[i], NULL);

		if (v != NULL)
			remains_list_add(&sweeping.list, v, BYTES_NONE);
		store_view_close(&v);
	}
	t = registry_read();
	remains_list_mark_purged(&sweeping.list, t);
	registry_end(&t);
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
	return p->heir.n > 0 || r->is_purged ||
	       (r->deletion < remains_kept_since(p->backend->cfg) && !registry_has_failed(t, NULL));
}

/* On the loop, so that no change begins between the decision and the flag. */
static void find_due_remains(void *arg)
{
	struct sweep_pass *p = arg;
	struct registry_txn *t = registry_read();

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
	while (p.may_judge && task_may_continue(t)) {
		if (atomic_exchange(&sweeping.is_stale, false) || sweeping.term != background_term()) {
			sweeping.term = background_term();
			search_for_remains(t->backend->stores);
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

struct background_job remains_sweep = {
	.name = "remains-sweep",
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
