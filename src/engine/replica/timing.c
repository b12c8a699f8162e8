/* timing.c - quartiles of recent rounds. */
#include "timing.h"

#include <string.h>

#define TIMING_LEAST_ROUNDS 3
#define TIMING_WINDOW_MS (TIMING_ROUNDS * TIMING_ROUND_MS)
#define TIMING_SAMPLE_MAX_MS 3600000

static uint32_t longer_of(uint32_t a, uint32_t b)
{
	return a > b ? a : b;
}

void timing_add(struct timing *t, uint64_t ms)
{
	ms = ms < TIMING_SAMPLE_MAX_MS ? ms : TIMING_SAMPLE_MAX_MS;
	t->sum += ms;
	t->squares += ms * ms;
	t->has_samples = true;
}

void timing_end_round(struct timing *t)
{
	if (!t->has_samples)
		return;
	memmove(t->rounds + 1, t->rounds, sizeof(t->rounds) - sizeof(t->rounds[0]));
	t->rounds[0] = t->sum == 0 ? 0 : (uint32_t)(t->squares / t->sum);
	t->count += t->count < TIMING_ROUNDS;
	t->sum = t->squares = 0;
	t->has_samples = false;
}

struct timing_summary timing_summarize(const struct timing *t)
{
	uint32_t sorted[TIMING_ROUNDS] = { 0 }, covered_ms = 0;
	size_t n;

	if (t->count < TIMING_LEAST_ROUNDS)
		return (struct timing_summary){ .last = t->rounds[0], .high = TIMING_UNKNOWN };
	for (n = 0; n < t->count && (n < TIMING_LEAST_ROUNDS || covered_ms < TIMING_WINDOW_MS); n++) {
		size_t at = n;

		for (; at > 0 && sorted[at - 1] > t->rounds[n]; at--)
			sorted[at] = sorted[at - 1];
		sorted[at] = t->rounds[n];
		covered_ms += longer_of(t->rounds[n], TIMING_ROUND_MS);
	}
	return (struct timing_summary){ .last = t->rounds[0],
		                        .low = covered_ms >= TIMING_WINDOW_MS ? sorted[n / 4] : 0,
		                        .high = sorted[n - 1 - n / 4] };
}

struct timing_summary timing_worst(struct timing_summary a, struct timing_summary b)
{
	return (struct timing_summary){ longer_of(a.last, b.last), longer_of(a.low, b.low), longer_of(a.high, b.high) };
}
