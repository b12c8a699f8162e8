/* clock_history.h - the record of a wall clock's steps, from which time_trust.h derives how old a time stamp is at
 * least. Pure. All times are in seconds, and all wall times are moved with each step, so they are on today's clock. */
#ifndef ROOST_BASE_CLOCK_HISTORY_H
#define ROOST_BASE_CLOCK_HISTORY_H

#include "buffer.h"

/* Clocks that differ by more disagree, and a larger step is a jump. */
#define CLOCK_TOLERANCE_S 60
/* A longer gap across a reboot is a jump. */
#define CLOCK_MAX_DOWNTIME_S 86400
#define CLOCK_MAX_LAGS 16

/* Until the time UNTIL, data may have been stamped by a clock that was SECONDS behind. */
struct clock_lag {
	int64_t until, seconds;
};

struct clock_history {
	int64_t wall, mono;   /* at the last observation */
	int64_t since;        /* the first observation */
	int64_t jump;         /* the sum of the steps that nobody has confirmed; 0: the clock is steady */
	int64_t jumped_at;    /* the last of them */
	int64_t disputes;     /* the number of peers that disagree; maintained by the caller */
	int64_t confirmation; /* the number of the operator's last one; maintained by the caller */
	struct clock_lag lags[CLOCK_MAX_LAGS]; /* the oldest and largest first */
	size_t lag_count;
};

struct clock_history clock_history_begin(int64_t wall, int64_t mono);
/* Record the present values of both clocks. Returns the step of the wall clock since the last observation, or 0. */
int64_t clock_history_observe(struct clock_history *h, int64_t wall, int64_t mono);
/* The same after a reboot. The downtime cannot be measured, so it does not count towards any age. */
void clock_history_reboot(struct clock_history *h, int64_t wall, int64_t mono);
void clock_history_add_lag(struct clock_history *h, struct clock_lag lag);
/* Whether PEER has shown the time that H shows now, without an unconfirmed jump, since before H jumped. */
bool clock_history_is_confirmed_by(const struct clock_history *h, const struct clock_history *peer);
/* No data that is younger than AGE has a stamp before the result. */
int64_t clock_history_cutoff(const struct clock_history *h, int64_t age);

/* One line of text (docs/internals/formats.md). *H_R is unset if TEXT is not one. */
void clock_history_write(const struct clock_history *h, struct buffer *to);
bool clock_history_read(struct bytes text, struct clock_history *h_r);

#endif
