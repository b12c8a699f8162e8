/* registry_index.h - the index behind registry_find.h; private to the registry. It is local to one copy, changes in
 * the same transaction as the records, and is rebuilt after a program without it has written the file. A failed access
 * marks the transaction. */
#ifndef ROOST_REGISTRY_REGISTRY_INDEX_H
#define ROOST_REGISTRY_REGISTRY_INDEX_H

#include "kv.h"
#include "registry_source.h"

/* Released versions refuse another table, but ignore the keys of the buckets' table that begin with no digit. */
#define INDEXED_TABLE 0
#define INDEX_TABLE 1
#define INDEX_MARK 'i'

/* The second byte of a key. Numbers are big-endian. */
enum index_entry {
	INDEX_COUNT = 'c',  /* list: its length */
	INDEX_DIGEST = 'd', /* list: the sum of its digests */
	INDEX_FREE = 'f',   /* slot: it can be used again */
	INDEX_RECORD = 'k', /* slot: the key of its record */
	INDEX_ITEM = 'l',   /* list, order, NUL and slot */
	INDEX_LAST = 'n',   /* the highest slot; they begin at 1 */
	INDEX_SLOT = 's',   /* key of a record: its slot */
	INDEX_SET = 't',    /* slot_sets.h */
};

/* The record KEY is about to get VALUE, which is empty for a removal. T must lend neither. */
void registry_index_update(struct kv_txn *t, struct bytes key, struct bytes value);

bool registry_index_is_complete(struct kv_txn *t);
/* Whether the index is incomplete, and there is room to build it. */
bool registry_index_needs_step(struct kv *kv, struct kv_txn *t);
void registry_index_step(struct kv_txn *t);

/* False: the index is not complete. */
bool registry_index_look_up(struct kv_txn *t, struct index_lookup *l);

#endif
