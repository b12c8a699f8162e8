/* turn.h - what clients want becomes entries of the journal, many at a time. On the writer loop of a master. */
#ifndef ROOST_MEMBER_TURN_H
#define ROOST_MEMBER_TURN_H

#include "fault.h"
#include "replica.h"
#include "store.h"

struct list;
struct member_partition;

void turn_open(struct member_partition *p);
void turn_free(struct member_partition *p);

/* Move REQUESTS, a list of struct member_request that may be empty, to the next turn. */
void turn_submit(struct member_partition *p, struct list *requests);
/* The next turn begins with the entry of the term that ACTION (ACTION_APPEND_EPOCH) names; or need not any more. */
void turn_want_term(struct member_partition *p, const struct replica_action *action);
/* The same for a term that is resumed (ACTION_APPEND_MARK). */
void turn_want_mark(struct member_partition *p);
void turn_forget_term(struct member_partition *p);

/* Begin a turn if there is something to do, and nothing in the way. */
void turn_run(struct member_partition *p);
/* All up to LSN is committed: answer the requests that were waiting for that. */
void turn_commit(struct member_partition *p, lsn_t lsn);
/* This member is no master any more: the outcome of the turns' requests is unknown; those that wait had no effect. */
void turn_abort(struct member_partition *p);
void turn_fail_waiting(struct member_partition *p);

/* Whether a turn awaits its commit. */
bool turn_is_open(const struct member_partition *p);
/* Whether a part of a turn is committed as soon as the replicas have it. */
bool turn_is_pipelined(const struct member_partition *p);
/* The entries of the newest turn. The first is 0 if store_turn_entries() does not have them any more. */
lsn_t turn_first_lsn(const struct member_partition *p);
lsn_t turn_last_lsn(const struct member_partition *p);

/* Why the newest turn that brought mail or the like was refused for want of room; NULL: it was not. */
const struct fault *turn_no_room(const struct member_partition *p);
struct turn_counts {
	uint64_t turns, intents; /* since the start */
};
struct turn_counts turn_counts(const struct member_partition *p);

#endif
