/* writer_timings.h - times one writer's loop and disk. On that loop. */
#ifndef ROOST_MEMBER_WRITER_TIMINGS_H
#define ROOST_MEMBER_WRITER_TIMINGS_H

#include "timing.h"

struct writer;

/* Zero-initialise. */
struct writer_timings {
	struct timing syncs, loop;
	uint64_t round_ms;       /* when the open round began */
	uint64_t probe_began_ms; /* 0: no probe is running */
	/* A running probe's thread writes these. */
	uint64_t probe_ms;
	bool has_probe_failed;
	/* Under the member's lock. */
	struct timing_summary sync_summary, loop_summary;
	uint64_t latest_sync_ms; /* of the last round, or of the running sync if that is longer */
};

/* The writer's timer, which was set for DUE_MS, has fired or is being set again. */
void writer_timings_note_timer(struct writer *w, uint64_t due_ms);
/* Ends the round if it is old enough. Call this when the timer has fired or a beacon has arrived, outside the core. */
void writer_timings_advance(struct writer *w);

#endif
