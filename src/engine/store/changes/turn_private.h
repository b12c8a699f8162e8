/* turn_private.h - the open turn, which is all that an intent sees of the store. */
#ifndef ROOST_STORE_CHANGES_TURN_PRIVATE_H
#define ROOST_STORE_CHANGES_TURN_PRIVATE_H

#include "entry.h"
#include "store_turn.h"

struct store_turn {
	struct store *store;
	unsigned keywords_max; /* this and the next: as in struct store_options */
	uint64_t expunge_delay;
	const struct store_quotas *quotas; /* NULL: there is only this partition */

	struct kv_txn *txn;
	epoch_t epoch;
	lsn_t first;
	size_t count;                /* entries, in the pending or flushing batch */
	uint64_t numbers;            /* store_turn_numbers() */
	bool is_flushed;             /* its flush has begun */
	struct store_entry *entries; /* a copy of the rows, as long as the turn */
	struct arena arena;          /* heads and rows */
	struct store_changes changes;

	mailbox_id_t crowded_mailbox; /* for store_take_crowded_mailbox(): of this turn */
	mailbox_id_t crowded_before;  /* of the turns that are over */
	lsn_t crowded_lsn;            /* views see that change from this entry on */
	const struct intent *intent;  /* the current one, as it was submitted */
	bool has_effect;              /* it has made an entry that cannot be made again */
	bool needs_segment;           /* turn_reserve() has refused it because the segment is full */

	/* The intent at hand, until one of its entries carries its id and ANSWER; NULL: none has to. */
	const struct intent *operation;
	const struct intent_answer *answer;
	const struct intent_event *event; /* of the current intent; NULL: it causes none */

	/* ops_limit.c: of the current intent, including those that it consists of. */
	struct user_limits limits;
	struct limit_hit limit_hit;
};

/* Journal and apply E; its lsn, epoch and committed are filled in. */
enum store_result turn_entry(struct store_turn *turn, struct entry *e);
/* Reserve BYTES more of journal, for an intent that finds out in the turn how much it needs. OK, NO_SPACE or FAILED. A
 * failure is logged, unless it only requires the next turn (answer.needs_next_turn). */
enum store_result turn_reserve(struct store_turn *turn, uint64_t bytes);

/* ops_expunged.c: whether INTENT_RECLAIM would find anything in T. */
bool turn_has_reclaimable(struct kv_txn *t, int64_t before);
/* See store_weigh_expunged(). */
struct kept_weight turn_weigh_expunged(struct kv_txn *t, uint64_t enough);

#endif
