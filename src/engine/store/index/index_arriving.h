/* index_arriving.h - the index's records of trees that come from another server (transfer/parcel.h), and are not all
 * here yet. Bytes are lent as long as the transaction's page. */
#ifndef ROOST_STORE_INDEX_INDEX_ARRIVING_H
#define ROOST_STORE_INDEX_INDEX_ARRIVING_H

#include "index.h"

/* Of a whole tree. */
struct arriving_tree {
	uint64_t serial, last; /* of the last parcel: its number and hash */
	uint64_t tree;         /* hash of its list of mailboxes */
	struct bytes limits;   /* of its quota roots: each bytes32 name, limits */
};
/* One of its mailboxes. */
struct arriving {
	mailbox_id_t source;  /* its number there; */
	mailbox_id_t mailbox; /* and here */
	struct bytes name;    /* that it is to have */
	struct bytes place;   /* what the source has to know of it (parcel_form.h) */
};

enum kv_result index_arriving_tree(struct kv_txn *t, struct bytes root, struct arriving_tree *r_r);
enum kv_result index_put_arriving_tree(struct kv_txn *t, struct bytes root, const struct arriving_tree *r);
enum kv_result index_arriving(struct kv_txn *t, struct bytes root, mailbox_id_t source, struct arriving *r_r);
enum kv_result index_put_arriving(struct kv_txn *t, struct bytes root, const struct arriving *r);
enum kv_result index_del_arriving(struct kv_txn *t, struct bytes root, mailbox_id_t source);
/* The mailbox with the lowest number above AFTER, 0: the first. NOT_FOUND: there is none. */
enum kv_result index_next_arriving(struct kv_txn *t, struct bytes root, mailbox_id_t after, struct arriving *r_r);
/* Append the first root after AFTER (empty: of all) that has records. False: there is none. */
bool index_next_arriving_root(struct kv_txn *t, struct bytes after, struct buffer *root_r);
/* All records of ROOT go. */
enum kv_result index_drop_arriving(struct kv_txn *t, struct bytes root);

#endif
