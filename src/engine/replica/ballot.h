/* ballot.h - a member has a core for each partition, and one term for all. The cores' questions (ACTION_ASK) are put
 * together here, and the directory is asked one at a time (docs/internals/replication.md, "Several partitions"). Pure.
 */
#ifndef ROOST_REPLICA_BALLOT_H
#define ROOST_REPLICA_BALLOT_H

#include "replica.h"

#define BALLOT_CORES_MAX 32
typedef uint32_t core_set_t;

enum vote_kind {
	VOTE_NONE,
	VOTE_DROP,       /* a member leaves the in-sync set: one core is enough */
	VOTE_ADD,        /* a member enters it: all, as each must wait for that member before the set names it */
	VOTE_HAND_OVER,  /* all, as each must have stopped */
	VOTE_TAKE,       /* this member becomes master: one is enough, after a moment for the others */
	VOTE_TAKE_EMPTY, /* the same from an empty partition, which the master may not have yet: it only agrees */
};

struct vote {
	enum vote_kind kind;
	uint64_t epoch;
	size_t master;
	member_set_t in_sync;
	uint64_t since_ms;
};

/* Set COUNT and LEASE_MS, zero the rest. The owner writes VOTES and ABLE_IN. */
struct ballot {
	size_t count;
	uint64_t lease_ms;
	struct vote votes[BALLOT_CORES_MAX]; /* each core's open question, unless the directory has it */
	uint64_t able_in[BALLOT_CORES_MAX];  /* the epoch that the core knows; 0: it could not be master */
	struct vote asked;                   /* what the directory has to answer, */
	core_set_t voters;                   /* and for whom; none: nothing is asked */
};

/* What ASK, an action of R, which is the member's core number CORE, comes to. */
struct vote ballot_vote(const struct replica *r, size_t core, const struct replica_action *ask, uint64_t now_ms);
/* Whether the directory is to be asked b->asked now. Until ballot_answered() nothing else is; if the answer is lost the
 * same is asked again, as it may have been granted. */
bool ballot_decide(struct ballot *b, uint64_t now_ms);
/* The cores that get the directory's answer. */
core_set_t ballot_answered(struct ballot *b);
/* The cores are about to withdraw their requests for a new master (EVENT_ROLL_CALL). True: ASKED was one of those, and
 * must not be repeated. */
bool ballot_withdraw(struct ballot *b);
/* Take back CORE's question if it has waited long enough. The directory has not heard of it, so it is refused. */
bool ballot_expire(struct ballot *b, size_t core, uint64_t now_ms);

#endif
