/* apply.h - applying an entry of the journal to the index. Nothing else changes the index. */
#ifndef ROOST_STORE_ENTRIES_APPLY_H
#define ROOST_STORE_ENTRIES_APPLY_H

#include "entry.h"
#include "kv.h"

/* False with WHY (NULL is allowed), and logged: the transaction can only be aborted. */
bool apply_entry(struct kv_txn *t, const struct entry *e, struct store_changes *changes, struct fault *why);
void changes_note(struct store_changes *c, mailbox_id_t mailbox, uint32_t what);

/* Read a mailbox, and copy into A what the next change of the index could move. */
enum kv_result apply_read_mailbox(struct kv_txn *t, mailbox_id_t id, struct arena *a, struct mailbox *m_r);

#endif
