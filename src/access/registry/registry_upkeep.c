/* registry_upkeep.c - each step has its own transaction, so that its failure fails no job. */
#include "registry_upkeep.h"

#include "clock.h"
#include "log.h"
#include "registry_index.h"
#include "registry_shortcuts.h"

/* Updates wait during a step, so a series of steps gets only a part of the thread's time. */
#define UPKEEP_PAUSE_FACTOR 4
#define RECORDS_PER_SWEEP 2000

static uint64_t end_of_pause(uint64_t began_ms, bool has_succeeded)
{
	const uint64_t now_ms = clock_mono_ms();

	return now_ms + UPKEEP_PAUSE_FACTOR * (now_ms - began_ms) + (has_succeeded ? 0 : REGISTRY_WRITE_RETRY_MS);
}

static void erase_old_values(struct registry_upkeep *u, uint64_t version)
{
	const uint64_t began_ms = clock_mono_ms();
	struct fault why;
	const bool ok = registry_store_erase(u->kv, version, u->is_stopping, &why);

	u->next_erasure_ms = end_of_pause(began_ms, ok);
	if (!ok && !u->has_erasure_failed && !atomic_load(u->is_stopping))
		log_event(LOG_WARNING, "registry.erasure.delayed", LOG_FAULT(&why));
	u->has_erasure_failed = !ok;
}

/* A copy that cannot be written is reported by its next job. */
static void tidy_tables(struct registry_upkeep *u, const struct registry_link *link)
{
	const uint64_t began_ms = clock_mono_ms();
	struct buffer dropped = { 0 };
	struct fault why;
	struct kv_txn *t = kv_write(u->kv, &why);
	bool ok = t != NULL;

	if (ok && !registry_shortcuts_are_valid(t))
		registry_shortcuts_rebuild(t);
	else if (ok)
		registry_store_sweep(t, RECORDS_PER_SWEEP, &dropped);
	if (ok && registry_index_needs_step(u->kv, t))
		registry_index_step(t);
	ok = ok && kv_commit(&t, &why);
	if (ok && dropped.n > 0 && link != NULL && link->forgotten != NULL)
		link->forgotten(buffer_bytes(&dropped));
	buffer_fini(&dropped);
	u->next_step_ms = end_of_pause(began_ms, ok);
}

void registry_upkeep_run(struct registry_upkeep *u, const struct registry_link *link, bool may_erase)
{
	struct kv_txn *t = kv_read(u->kv, NULL);
	const uint64_t erasure = t != NULL && may_erase ? registry_store_wanted_erasure(t) : 0;
	const bool needs_erasure = erasure != 0 && erasure != registry_store_last_erasure(t);
	const bool needs_step = t != NULL && (!registry_shortcuts_are_valid(t) || registry_store_needs_sweep(t) ||
	                                      registry_index_needs_step(u->kv, t));

	kv_end(&t);
	if (needs_erasure && clock_mono_ms() >= u->next_erasure_ms)
		erase_old_values(u, erasure);
	if (needs_step && clock_mono_ms() >= u->next_step_ms)
		tidy_tables(u, link);
	u->due_ms = needs_erasure ? u->next_erasure_ms : 0;
	if (needs_step && (u->due_ms == 0 || u->next_step_ms < u->due_ms))
		u->due_ms = u->next_step_ms;
}
