/* turn_trace.h - what a turn has done to mail, for the log and `roost trace`. */
#ifndef ROOST_MEMBER_PARTITION_TURN_TRACE_H
#define ROOST_MEMBER_PARTITION_TURN_TRACE_H

#include "list.h"
#include "store_turn.h"

#define NAMED_OF_INTENT 100 /* messages that get a line each */

/* store_turn_commit(), and if that succeeds, tell what REQUESTS, the turn's struct member_request, have done. */
bool turn_trace_commit(struct store *store, const struct list *requests, lsn_t lsn, struct store_changes *changes_r,
                       struct fault *why);

#endif
