/* pipeline.h - the turns of a master that await their commit, and when another one may begin behind them. On the writer
 * loop.
 *
 * The index has one write transaction, and readers see whatever it commits. A turn that begins behind others therefore
 * applies their entries again first. That work pays only if replicas are far away, so it is limited here. */
#ifndef ROOST_MEMBER_PIPELINE_H
#define ROOST_MEMBER_PIPELINE_H

#include "list.h"
#include "store_types.h"

/* The limits of a turn. All turns of the pipeline together stay within them, because they may be committed together. */
#define TURN_BYTES (16u << 20)
#define TURN_INTENTS 2048
#define PIPELINE_TURNS 16

struct turn_size {
	uint64_t bytes; /* intent_cost() */
	size_t intents;
};

struct pipeline_turn {
	struct list requests; /* struct member_request */
	lsn_t last;
	struct turn_size size;
	uint64_t began_ns;
	uint64_t synced_ns; /* when the master's own disk had it; 0: not yet */
	bool is_exclusive;  /* it is committed in one step, and before the next turn begins */
	bool is_measured;
};

/* Zero-initialize. */
struct pipeline {
	struct pipeline_turn turns[PIPELINE_TURNS]; /* a ring */
	size_t first, count;
	struct turn_size size;  /* of all */
	uint64_t next_ns;       /* the next one does not begin earlier */
	uint64_t near_until_ns; /* the replicas count as near until then */
	uint64_t delay_ns;      /* how long turns usually wait for replicas after the master's own sync */
};

/* Add the turn that began at BEGAN_NS and ends with entry LAST, and move REQUESTS to it. */
void pipeline_add(struct pipeline *l, struct list *requests, lsn_t last, uint64_t began_ns, uint64_t now_ns,
                  bool is_exclusive);
/* Whether the replicas are so far away that turns overlap, and are committed in parts. */
bool pipeline_is_active(const struct pipeline *l, uint64_t now_ns);
/* The master's own disk has all turns. */
void pipeline_note_synced(struct pipeline *l, uint64_t now_ns);
/* When a turn whose first request costs BYTES may begin. UINT64_MAX: not before a commit. */
uint64_t pipeline_next_ns(const struct pipeline *l, uint64_t bytes);
/* Move the requests that can be answered when entry COMMITTED is to TO. Returns the entry up to which the index is to
 * be committed for them, or 0. */
lsn_t pipeline_commit(struct pipeline *l, lsn_t committed, uint64_t now_ns, struct list *to);
/* Remove all turns, and append their requests to TO. */
void pipeline_clear(struct pipeline *l, struct list *to);

#endif
