/* index_modseq.h - the modseq at which each message of a mailbox was last changed, or expunged. The functions that
 * write messages (index.h) keep it current. */
#ifndef ROOST_STORE_INDEX_INDEX_MODSEQ_H
#define ROOST_STORE_INDEX_INDEX_MODSEQ_H

#include "index.h"

/* Record that COUNT messages were expunged at MODSEQ. Ascending UIDs are fastest. */
enum kv_result index_put_gone(struct kv_txn *t, mailbox_id_t mailbox, modseq_t modseq, const uint32_t *uids,
                              size_t count);
/* Delete all rows of MAILBOX, which has no messages. */
enum kv_result index_drop_modseqs(struct kv_txn *t, mailbox_id_t mailbox);

/* The changes of MAILBOX from MODSEQ on, of that one without the UIDs below UID, in the order of modseqs and UIDs.
 * scan.is_damaged of the walk is set if a damaged row has been skipped. */
void modseq_walk_begin(struct kv_txn *t, mailbox_id_t mailbox, modseq_t modseq, uint32_t uid, struct modseq_walk *w_r);
/* False: there is no more, or T has failed. */
bool modseq_walk_next(struct modseq_walk *w, struct view_change *c_r);
void modseq_walk_end(struct modseq_walk *w);

#endif
