/* ops_repetition.h - decides whether a recipient has had a message, so that a delivery is a repetition. */
#ifndef ROOST_STORE_CHANGES_OPS_REPETITION_H
#define ROOST_STORE_CHANGES_OPS_REPETITION_H

#include "turn_private.h"

#define REPETITION_MAX_MEMORIES 2

/* Whether the message was stored in MAILBOX. *UID_R is its UID then, and otherwise 0 or the mark of a script. */
bool repetition_was_stored(struct store_turn *turn, const struct intent_append *in, mailbox_id_t mailbox,
                           uint32_t *uid_r);
/* Whether the target T, whose mailbox is MAILBOX, was served before, even if its scripts stored the message elsewhere
 * or nowhere. Sets T's `uid`. */
bool repetition_was_served(struct store_turn *turn, const struct intent_append *in, struct append_target *t,
                           mailbox_id_t mailbox);
/* T's decision, with the memories by which repetition_was_served() recognizes it later. They are in A. */
struct append_decision repetition_remember(const struct intent_append *in, const struct append_target *t, int64_t now,
                                           struct arena *a);
/* The same for a target with `has_script_failed`, whose scripts may succeed for another route. */
struct append_decision repetition_remember_failure(const struct intent_append *in, const struct append_target *t,
                                                   int64_t now, struct arena *a);

#endif
