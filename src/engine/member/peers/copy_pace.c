/* copy_pace.c - a token bucket whose rate is adjusted with each commit. */
#include "copy_pace.h"

#include <string.h>

#include "order.h"

#define PACE_MS 1000000ull
#define PACE_BURST_NS (20 * PACE_MS)   /* how far copying may be ahead of its rate */
#define PACE_PERIOD_NS (100 * PACE_MS) /* for measuring the speed, and between two reductions */
#define PACE_SETTLE_NS (30 * PACE_MS)  /* for which a copied piece may still delay commits */
#define PACE_PAUSE_NS (200 * PACE_MS)
#define PACE_CYCLE_NS (4000 * PACE_MS)  /* between two pauses */
#define PACE_IDLE_NS (5000 * PACE_MS)   /* without a commit, after which the rate has no limit */
#define PACE_MIN_LIMIT_NS (4 * PACE_MS) /* at any rate, a commit may find a piece at each disk */
#define PACE_MIN_SAMPLES 8
#define PACE_TOLERANCE 1.8
#define PACE_FALL 0.85
#define PACE_LATE_COST 200 /* one of so many commits may be late without lowering the rate */
#define PACE_MAX_DEBT (2 * PACE_LATE_COST)
#define PACE_RISE_PER_COMMIT 0.0007
#define PACE_RISE_PER_SECOND 0.02

static uint64_t delay_limit(struct copy_pace *p)
{
	const size_t count = p->quiet_count < COPY_PACE_SAMPLES ? (size_t)p->quiet_count : COPY_PACE_SAMPLES;
	const size_t p99 = count * 99 / 100;
	uint64_t sorted[COPY_PACE_SAMPLES];

	if (p->limit_ns == 0) {
		memcpy(sorted, p->quiet_ns, sizeof(sorted));
		order_sort(sorted, count, sizeof(*sorted), order_u64);
		p->limit_ns = (uint64_t)((double)sorted[p99] * PACE_TOLERANCE);
	}
	return p->limit_ns > PACE_MIN_LIMIT_NS ? p->limit_ns : PACE_MIN_LIMIT_NS;
}

static void pause_if_due(struct copy_pace *p, uint64_t now_ns)
{
	if (now_ns >= p->paused_until_ns + PACE_CYCLE_NS)
		p->paused_until_ns = now_ns + PACE_PAUSE_NS;
}

/* A rate that is far above the speed has no effect, so the reduction then starts from the speed. */
static void lower_rate(struct copy_pace *p, uint64_t now_ns)
{
	if (p->speed <= 0 || now_ns < p->lowered_ns + PACE_PERIOD_NS)
		return;
	if (p->rate > 0)
		pause_if_due(p, now_ns);
	p->rate = PACE_FALL * (p->rate > 0 && p->rate < 2 * p->speed ? p->rate : p->speed);
	if (p->rate < COPY_PACE_MIN_RATE)
		p->rate = COPY_PACE_MIN_RATE;
	p->lowered_ns = now_ns;
}

/* Single late commits also happen without a copy. */
static void note_late_commit(struct copy_pace *p, uint64_t now_ns)
{
	if (p->debt + PACE_LATE_COST <= PACE_MAX_DEBT)
		p->debt += PACE_LATE_COST;
	else
		lower_rate(p, now_ns);
}

void copy_pace_note_commit(struct copy_pace *p, uint64_t began_ns, uint64_t now_ns)
{
	const double seconds = (double)(now_ns - p->committed_ns) / 1e9;

	p->committed_ns = now_ns;
	p->debt -= p->debt > 0;
	if (began_ns >= p->copied_ns + PACE_SETTLE_NS) {
		p->quiet_ns[p->quiet_count++ % COPY_PACE_SAMPLES] = now_ns - began_ns;
		p->limit_ns = 0;
	} else if (p->quiet_count < PACE_MIN_SAMPLES) {
		pause_if_due(p, now_ns);
	} else if (now_ns - began_ns > delay_limit(p)) {
		note_late_commit(p, now_ns);
	} else if (p->rate < 2 * p->speed) {
		p->rate *= 1 + PACE_RISE_PER_COMMIT + PACE_RISE_PER_SECOND * seconds;
	}
}

/* A period that includes a pause does not count. */
static void measure_speed(struct copy_pace *p, uint64_t bytes, uint64_t now_ns)
{
	p->period_bytes += bytes;
	if (now_ns < p->period_ns + PACE_PERIOD_NS)
		return;
	if (now_ns < p->copied_ns + PACE_PAUSE_NS / 2) {
		const double speed = (double)p->period_bytes * 1e9 / (double)(now_ns - p->period_ns);

		p->speed = p->speed > 0 ? (3 * p->speed + speed) / 4 : speed;
	}
	p->period_ns = now_ns;
	p->period_bytes = 0;
}

void copy_pace_note_copy(struct copy_pace *p, uint64_t bytes, uint64_t ceiling, uint64_t now_ns)
{
	double rate;

	if (now_ns >= p->committed_ns + PACE_IDLE_NS || now_ns >= p->copied_ns + PACE_IDLE_NS)
		p->rate = 0;
	measure_speed(p, bytes, now_ns);
	p->copied_ns = now_ns;
	rate = ceiling != 0 && (p->rate <= 0 || (double)ceiling < p->rate) ? (double)ceiling : p->rate;
	if (p->spent_until_ns < now_ns)
		p->spent_until_ns = now_ns;
	/* A burst after a pause would delay commits again. */
	if (p->rate > 0 && p->spent_until_ns < p->paused_until_ns + PACE_BURST_NS)
		p->spent_until_ns = p->paused_until_ns + PACE_BURST_NS;
	if (rate > 0)
		p->spent_until_ns += (uint64_t)((double)bytes * 1e9 / rate);
}

uint64_t copy_pace_next_ns(const struct copy_pace *p)
{
	return p->spent_until_ns > p->paused_until_ns + PACE_BURST_NS ? p->spent_until_ns - PACE_BURST_NS
	                                                              : p->paused_until_ns;
}
