/* index_scan.h - the state of walks over the index. It is defined here so that the iterators of views can embed it;
 * only index/ reads or writes the members, except where a comment allows it. */
#ifndef ROOST_STORE_COMMON_INDEX_SCAN_H
#define ROOST_STORE_COMMON_INDEX_SCAN_H

#include "store_types.h"

struct kv_cursor;
struct kv_txn;

#define INDEX_SCAN_KEY 512 /* one byte more than the longest key */

/* A range of records of one kind, in the order of their keys. See index.h. */
struct index_scan {
	bool is_damaged; /* callers may read this: a record that cannot be decoded has been skipped */

	struct kv_txn *txn;
	struct kv_cursor *cursor;
	struct bytes key, value; /* of the current record */
	size_t table;
	bool is_started;
	size_t start_length, prefix_length; /* the range has the keys from START on that share its prefix */
	uint8_t start[INDEX_SCAN_KEY];
};

/* One step of a walk over the changes of a mailbox. */
struct view_change {
	uint32_t uid;
	modseq_t modseq;
	bool is_gone;
};

/* See index_modseq.h. */
struct modseq_row {
	modseq_t modseq;
	uint32_t uid;
	bool is_gone;
	uint64_t more; /* bit I: UID + 1 + I, too */
};
struct modseq_walk {
	struct kv_cursor *cursor; /* NULL: it is over */
	mailbox_id_t mailbox;
	modseq_t modseq; /* where it began */
	uint32_t uid;
	struct modseq_row row; /* what is left of the cursor's */
};

#endif
