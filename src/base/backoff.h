/* backoff.h - how long to wait before something that failed is tried again, and how often its reason is logged.
 *
 * The pause is a quarter of the time that it has not worked, between two bounds: who comes back after T is met at most
 * T / 4 later, and who stays away is asked ever more seldom. Success alone does not begin this again, for there are
 * peers that accept a connection and end it at once: only success that lasted as long as the longest pause does.
 * Not shared between threads. */
#ifndef ROOST_BASE_BACKOFF_H
#define ROOST_BASE_BACKOFF_H

#include <stdint.h>

/* Reasons that are told apart: several addresses may fail in turn, each in its own way. */
#define BACKOFF_REASONS 4

struct backoff {
	uint32_t first_ms, last_ms; /* shortest and longest pause */
	uint64_t since_ms;          /* the first failure in a row; 0: none */
	uint64_t up_ms;             /* when it began to work; 0: it does not */
	struct backoff_reason {
		uint64_t hash;
		uint64_t next_ms, every_ms; /* when it is logged again, and how long after the last time that is */
		uint64_t times;             /* it came up since it was logged */
	} reasons[BACKOFF_REASONS];
	unsigned next_reason; /* that gives way to a new one */
};

/* FIRST_MS 1 or more. Times given to the others are monotonic milliseconds, not 0, and never go back. */
void backoff_init(struct backoff *b, uint32_t first_ms, uint32_t last_ms);
/* It failed, or what had worked has ended: milliseconds until the next try, a little different each time so that many
 * who lost the same peer do not come back at once. */
uint64_t backoff_failed(struct backoff *b, uint64_t now_ms);
/* It works: since now, or still. */
void backoff_worked(struct backoff *b, uint64_t now_ms);
/* Something has changed that gives hope: quick tries, and every reason is news again. */
void backoff_reset(struct backoff *b);
/* Whether WHY is to be logged: when it is new, and then after a minute, two, four, up to an hour. TIMES_R: how often it
 * has come up since it was logged last, this time included. */
bool backoff_tells(struct backoff *b, const char *why, uint64_t now_ms, uint64_t *times_r);

#endif
