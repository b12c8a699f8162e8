/* apply_private.h - changes of the index that several entry types make. For the files of this folder. */
#ifndef ROOST_STORE_ENTRIES_APPLY_PRIVATE_H
#define ROOST_STORE_ENTRIES_APPLY_PRIVATE_H

#include "apply.h"
#include "index.h"

/* Count MSG in what M says of all its messages (BY 1), or out of it (-1). The caller writes M. */
void apply_count(struct mailbox *m, const struct message *msg, int by);
/* The same for a message whose flags or modseq change. */
void apply_count_change(struct mailbox *m, const struct message *before, const struct message *after);
/* Add a message. UIDs only grow: one that would take another's place fails. The caller writes M. */
enum kv_result apply_add_message(struct kv_txn *t, struct mailbox *m, const struct message *msg);
/* Remove COUNT messages, and leave their tombstones at *MODSEQ; NULL: none. KEPT: the time as of which they can be had
 * back; NULL: they cannot. The caller writes M. */
enum kv_result apply_remove_messages(struct kv_txn *t, struct mailbox *m, const uint32_t *uids, size_t count,
                                     const modseq_t *modseq, const int64_t *kept, struct store_changes *changes);
/* Note each owner of remains whom TEXT may name. It is a user, or has users among other data. */
void changes_note_remains(struct store_changes *c, struct bytes text);
/* Set the attributes that come with what E makes. A message's modseq is that with which it comes. */
enum kv_result apply_given(struct kv_txn *t, const struct entry *e, struct store_changes *changes);

#endif
