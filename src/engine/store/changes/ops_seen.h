/* ops_seen.h - whose \Seen an intent changes, and what is written down before it is changed for the first time
 * (docs/internals/storage.md, "Seen state"). */
#ifndef ROOST_STORE_CHANGES_OPS_SEEN_H
#define ROOST_STORE_CHANGES_OPS_SEEN_H

#include "arena.h"
#include "ops_message.h"

/* Whether READER, as intents name him, has a \Seen of his own in MAILBOX; else the common one is his. */
bool seen_is_own(struct store_turn *turn, mailbox_id_t mailbox, struct bytes reader);

/* The common \Seen of messages in MAILBOX is about to change, or messages come that have it: readers who have changed
 * nothing yet go on with what they see now. To be called before the entry that does it. OK, NO_SPACE or FAILED. */
enum store_result seen_keep_common(struct store_turn *turn, mailbox_id_t mailbox, struct arena *a);
/* MAILBOX has ACL from now on. Who could not read it before has seen nothing of it. */
enum store_result seen_keep_from(struct store_turn *turn, const struct mailbox *m, struct bytes acl);
/* USER, who has a \Seen of his own in MAILBOX, is about to change it. The same results. */
enum store_result seen_begin(struct store_turn *turn, mailbox_id_t mailbox, struct bytes user, struct arena *a);

/* READER has seen the messages in UIDS, which came to MAILBOX with MODSEQ. The same results. */
enum store_result seen_come(struct store_turn *turn, mailbox_id_t mailbox, struct bytes reader, modseq_t modseq,
                            const struct uid_list *uids, struct arena *a);

#endif
