/* index_modseq.h - the table "modseq": which UID of a mailbox had its last change when, and which went when.
 *
 * A row speaks of one UID. From format level 5 on it may speak of some of the next 64, too, if they were changed
 * together: so a STORE of many messages writes few rows. The rows of one modseq never overlap. */
#ifndef ROOST_STORE_INDEX_INDEX_MODSEQ_H
#define ROOST_STORE_INDEX_INDEX_MODSEQ_H

#include "index.h"

enum kv_result index_put_modseq(struct kv_txn *t, mailbox_id_t mailbox, modseq_t modseq, uint32_t uid, bool is_gone);
/* The same, quicker, for a message whose UID is above all that the mailbox has had. */
enum kv_result index_put_new_modseq(struct kv_txn *t, mailbox_id_t mailbox, modseq_t modseq, uint32_t uid);
/* NOT_FOUND: the table does not have that change. */
enum kv_result index_del_modseq(struct kv_txn *t, mailbox_id_t mailbox, modseq_t modseq, uint32_t uid);

/* Delete all rows of MAILBOX. */
enum kv_result index_drop_modseqs(struct kv_txn *t, mailbox_id_t mailbox);

/* As index_put_modseq() for COUNT messages of M, which is as it was before they got MODSEQ. They share rows if they
 * ascend, and M has not had that modseq. */
enum kv_result index_put_modseqs(struct kv_txn *t, const struct mailbox *m, modseq_t modseq, const uint32_t *uids,
                                 size_t count, bool are_gone);

/* As index_del_modseq() for many messages, much quicker in the order of their UIDs. A batch holds one row back, so
 * nothing else uses the table until modseq_batch_end(). Begin with T and MAILBOX, and the rest zero. */
struct modseq_batch {
	struct kv_txn *t;
	mailbox_id_t mailbox;
	struct modseq_row row; /* what is left of the one that is held back; uid 0: nothing */
	uint32_t stored_uid;   /* under which the table has it; 0: none is held */
};
enum kv_result modseq_batch_remove(struct modseq_batch *b, modseq_t modseq, uint32_t uid);
enum kv_result modseq_batch_end(struct modseq_batch *b);

/* The changes of MAILBOX from MODSEQ on, of that one without the UIDs below UID, in the order of modseqs and UIDs. */
void modseq_walk_begin(struct kv_txn *t, mailbox_id_t mailbox, modseq_t modseq, uint32_t uid, struct modseq_walk *w_r);
/* False: there is no more, or T has failed. */
bool modseq_walk_next(struct modseq_walk *w, struct view_change *c_r);
void modseq_walk_end(struct modseq_walk *w);

#endif
