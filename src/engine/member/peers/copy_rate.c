/* copy_rate.c - what is read for members that nobody waits for is no more than copy_rate bytes a second. */
#include "copy_rate.h"

#include "clock.h"
#include "member_private.h"

/* So much time of copy_rate may be spent at once. */
#define PACE_BURST_NS 100000000u

bool copy_rate_allows(const struct writer *w)
{
	return clock_mono_ns() + PACE_BURST_NS >= atomic_load(&w->member->paced_until_ns);
}

void copy_rate_note(struct writer *w, uint64_t bytes)
{
	uint64_t rate = config_number(w->o->config, "copy_rate"), now = clock_mono_ns();
	uint_fast64_t until = atomic_load(&w->member->paced_until_ns);

	if (rate == 0)
		return;
	/* Where the exchange fails another writer has just done it. */
	if (until < now)
		(void)atomic_compare_exchange_strong(&w->member->paced_until_ns, &until, now);
	(void)atomic_fetch_add(&w->member->paced_until_ns, (uint64_t)((double)bytes * 1e9 / (double)rate));
}
