/* outcome_row.h - what the recent requests for one service got, and whether its users are served. Pure.
 *
 * The verdict counts users and not requests, so that one busy client cannot outweigh the others. Users who store mail
 * are also judged among themselves, so that readers cannot outweigh them.
 * docs/reference/status.md has the rules. */
#ifndef ROOST_BASE_OUTCOME_ROW_H
#define ROOST_BASE_OUTCOME_ROW_H

#include <stdint.h>

#define OUTCOME_USERS 128
#define OUTCOME_PERIODS 6
#define OUTCOME_LATE_MS 2000

enum outcome {
	OUTCOME_SERVED,
	OUTCOME_LATE,
	OUTCOME_FAILED,
	OUTCOME_UNANSWERED,
	OUTCOME_SHED,    /* it has failed for a cause that a failover cannot cure, such as a limit */
	OUTCOME_OVERDUE, /* it is still waiting, and is not counted yet */
	OUTCOME_IGNORED, /* the client's own mistake, or another server's request */
};
#define OUTCOME_COUNTERS (OUTCOME_UNANSWERED + 1)

struct outcome_counts {
	uint64_t of[OUTCOME_COUNTERS];
	uint64_t wait_ms;
};

struct outcome_event {
	uint64_t user;    /* a hash */
	uint32_t wait_ms; /* the longest time without progress */
	uint16_t kind;    /* such as the command; only a success of the same kind ends a user's trouble */
	bool is_bulk;     /* its work grows with the mailbox, so it may take longer */
	bool is_write;    /* it stores mail, as a delivery does */
};

enum outcome_group { OUTCOME_GROUP_ALL, OUTCOME_GROUP_WRITES, OUTCOME_GROUPS };

/* Zero-initialise. */
struct outcome_row {
	struct outcome_counts total;
	uint64_t answered_ms; /* the last success */
	uint64_t late_ms;     /* the last late success, except of bulk requests */
	uint64_t reset_ms;

	/* Private. */
	struct outcome_period {
		uint64_t number;
		struct outcome_counts counts;
		uint32_t slowest_ms[2]; /* of the successes, by is_bulk */
	} periods[OUTCOME_PERIODS];
	struct outcome_sample {
		struct outcome_series {
			uint64_t first_ms, last_ms;
		} series[OUTCOME_FAILED + 1];
		struct outcome_user {
			uint64_t user, at_ms, since_ms;
			uint32_t repeats, other_successes;
			uint16_t kind;
			enum outcome outcome;
		} users[OUTCOME_USERS];
	} samples[OUTCOME_GROUPS];
};

enum outcome_state { OUTCOMES_OK, OUTCOMES_SLOW, OUTCOMES_PARTIAL, OUTCOMES_FAILING };

struct outcome_verdict {
	enum outcome_state state;
	unsigned users; /* at least so many are affected */
	uint64_t since_ms;
	bool blames_server;       /* it is failing now, for several users, and not because of a limit */
	bool is_silent;           /* most of them get no answer, as opposed to an error */
	enum outcome_group group; /* the requests for which it is blamed */
};

/* OUTCOME_SERVED becomes OUTCOME_LATE by the event's wait. */
void outcome_row_add(struct outcome_row *r, const struct outcome_event *e, enum outcome outcome, uint64_t now_ms);
/* The cause of the failures so far is gone. The counts stay. */
void outcome_row_reset(struct outcome_row *r, uint64_t now_ms);
/* Whether a request that has waited as long as E has missed its answer. The limit grows with the recent delays. */
bool outcome_row_is_overdue(const struct outcome_row *r, const struct outcome_event *e, uint64_t now_ms);
/* Whether late answers are arriving, which shows that the service is overloaded and not broken. */
bool outcome_row_is_strained(const struct outcome_row *r, uint64_t now_ms);
bool outcome_row_has_failed(const struct outcome_row *r, uint64_t user, uint64_t now_ms);
struct outcome_verdict outcome_row_judge(const struct outcome_row *r, uint64_t now_ms);
/* Whether users have been served in GROUP since SINCE_MS, and no more have failed. */
bool outcome_row_has_served(const struct outcome_row *r, enum outcome_group group, uint64_t since_ms, uint64_t now_ms);
struct outcome_counts outcome_row_last_minute(const struct outcome_row *r, uint64_t now_ms);

void outcome_counts_add(struct outcome_counts *to, const struct outcome_counts *c);
uint64_t outcome_counts_sum(const struct outcome_counts *c);

#endif
