/* timing.h - the recent durations of one kind of operation. Pure.
 *
 * Samples are collected in rounds of about a second. A round's value is their mean, weighted by their duration, which
 * is what a request that arrives at a random moment meets. Rounds without samples do not count. */
#ifndef ROOST_REPLICA_TIMING_H
#define ROOST_REPLICA_TIMING_H

#include <stddef.h>
#include <stdint.h>

#define TIMING_ROUND_MS 1000
#define TIMING_ROUNDS 12
#define TIMING_UNKNOWN UINT32_MAX

/* Zero-initialise. */
struct timing {
	uint32_t rounds[TIMING_ROUNDS]; /* the newest first */
	size_t count;
	uint64_t sum, squares; /* of the open round */
	bool has_samples;
};

/* In milliseconds. The window is the newest rounds that cover TIMING_ROUNDS seconds, and at least three of them. */
struct timing_summary {
	uint32_t last;
	uint32_t low;  /* three quarters of the window took at least this long; 0 until the window is full */
	uint32_t high; /* three quarters took at most this long; TIMING_UNKNOWN before the third round */
};

void timing_add(struct timing *t, uint64_t ms);
void timing_end_round(struct timing *t);
struct timing_summary timing_summarize(const struct timing *t);
/* The larger value of each field. */
struct timing_summary timing_worst(struct timing_summary a, struct timing_summary b);

#endif
