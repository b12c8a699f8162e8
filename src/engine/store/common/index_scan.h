/* index_scan.h - the state of walks over the index. It is defined here so that the iterators of views can embed it;
 * only index/ reads or writes the members, except where a comment allows it. */
#ifndef ROOST_STORE_COMMON_INDEX_SCAN_H
#define ROOST_STORE_COMMON_INDEX_SCAN_H

#include "record_block.h"
#include "store_types.h"

struct kv_cursor;
struct kv_txn;

#define INDEX_SCAN_KEY 512 /* one byte more than the longest key */

/* The records of one row that have not been read yet. See index_rows.h. */
struct row_reader {
	size_t next, count;
	bool is_block;
	struct record_block block;
	struct block_record plain; /* of a plain row: its next record, */
	uint64_t more;             /* and bit I: another one follows whose last key column is higher by I + 1 */
};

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

	/* Of tables whose rows hold several records. */
	struct row_reader row;
	struct block_record from;
	bool is_before_from;
};

/* One step of a walk over the changes of a mailbox. */
struct view_change {
	uint32_t uid;
	modseq_t modseq;
	bool is_gone;
};

/* See index_modseq.h. */
struct modseq_walk {
	mailbox_id_t mailbox;
	modseq_t modseq; /* where it began */
	uint32_t uid;
	struct index_scan scan;
	struct view_change listed;    /* the next change from SCAN; uid 0: there is none */
	struct view_change *unlisted; /* owned and sorted */
	size_t unlisted_count, unlisted_at;
};

#endif
