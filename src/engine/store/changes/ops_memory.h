/* ops_memory.h - what `vacation` and `duplicate` remember (sieve_records.h). */
#ifndef ROOST_STORE_CHANGES_OPS_MEMORY_H
#define ROOST_STORE_CHANGES_OPS_MEMORY_H

#include "entry.h"
#include "turn_private.h"

/* Bytes of journal for one, with those that are forgotten beside it. */
#define MEMORY_COST 512

/* Give D, whose INBOX is set and which is to be E's next decision, the memories of WANTED. OK, FAILED; CONFLICT: a new
 * one is there already. */
enum store_result memories_decide(struct store_turn *turn, const struct append_decision *wanted, const struct entry *e,
                                  struct arena *a, struct entry_decision *d);

#endif
