/* on_demand.c - a mark is the sum of two counters. */
#include "on_demand.h"

#include <stdatomic.h>

#include "clock.h"

/* Longer than a frontend waits for a silent directory, so that it can fall back on its old copies in time. */
#define PATIENCE_MS 6000
#define MAX_DELAY_MS 100

static atomic_uint_fast64_t activity_changes; /* odd while it is active */
static thread_local uint64_t thread_misses;

void on_demand_set_active(bool is_active)
{
	if (is_active != on_demand_is_active())
		(void)atomic_fetch_add(&activity_changes, 1);
}

void on_demand_count_miss(void)
{
	thread_misses++;
}

bool on_demand_is_active(void)
{
	return atomic_load(&activity_changes) % 2 == 1;
}

uint64_t on_demand_mark(void)
{
	return atomic_load(&activity_changes) + thread_misses;
}

enum on_demand_result on_demand_check(struct on_demand_wait *w, uint64_t mark)
{
	uint64_t waited_ms;

	if (mark == on_demand_mark()) {
		w->since_ms = 0;
		return ON_DEMAND_COMPLETE;
	}
	if (w->since_ms == 0)
		w->since_ms = clock_mono_ms();
	waited_ms = clock_mono_ms() - w->since_ms;
	w->delay_ms = waited_ms / 16 < MAX_DELAY_MS ? 1 + waited_ms / 16 : MAX_DELAY_MS;
	return waited_ms < PATIENCE_MS ? ON_DEMAND_RETRY : ON_DEMAND_LATE;
}
