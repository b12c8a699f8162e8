/* index_file.h - opening the index, emptying it, and filling it from a checkpoint. */
#ifndef ROOST_STORE_INDEX_INDEX_FILE_H
#define ROOST_STORE_INDEX_INDEX_FILE_H

#include "index.h"

/* The format of the records, which is stored in "meta". An index in another format is rebuilt from the newest
 * checkpoint, and a compacted partition has no other source. So a change of a record's format must convert the records
 * of older checkpoints in load_record() (index_file.c), and must keep the old format below the format level that
 * introduces it. Neither is needed for fields at the end of a record, or for a new table. */
#define INDEX_FORMAT 2

/* Open the index in DIR, with a map of MAP_SIZE bytes. For a writer, one that is found damaged is replaced by an
 * empty one. NULL with WHY. */
struct kv *index_open(const char *dir, uint64_t map_size, bool is_reader, struct fault *why);
/* Delete all records, and store INDEX_FORMAT. */
enum kv_result index_clear(struct kv_txn *t);
/* Add the records of checkpoint LSN in DIR to the empty index KV, except for "applied". This commits the write
 * transaction *T from time to time and replaces it; the caller ends the last one. False with WHY: the checkpoint is
 * damaged or of another format, or the index cannot be written. */
bool index_load(struct kv *kv, struct kv_txn **t, const char *dir, lsn_t lsn, struct fault *why);
/* Whether that checkpoint is intact and of this format, so that only writing can make index_load() fail. */
bool index_can_load(const char *dir, lsn_t lsn);

#endif
