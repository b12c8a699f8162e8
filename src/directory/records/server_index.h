/* server_index.h - where each server's records are, and their digests by range (docs/internals/directory.md, "The index
 * of servers"). record_put() keeps it current. It is built in steps if it is missing, or if a released version has
 * written the store since. */
#ifndef ROOST_DIRECTORY_SERVER_INDEX_H
#define ROOST_DIRECTORY_SERVER_INDEX_H

#include "list_digest.h"
#include "record_store.h"

/* The key of the state, and the beginning of all other keys. */
#define SERVER_INDEX_KEY BYTES_LIT("\002\000index")

bool server_index_is_complete(struct kv_txn *t);
/* Index up to MAX more records in the write transaction T. */
enum kv_result server_index_build(struct kv_txn *t, size_t max);

/* As record_cursor_next(), but may skip records that are not on SERVER. While the index is complete, at most one such
 * record follows each run of the server's, unless names are very long. An empty SERVER skips nothing. */
void server_index_next(struct record_cursor *c, struct bytes server);

/* These two need a complete index, and return false if it cannot be read. */
bool server_index_digest(struct kv_txn *t, struct bytes server, struct list_digest *digest_r);
/* Append up to MAX of SERVER's ranges with digest_range_write(), beginning with the one that contains FROM. */
bool server_index_write_ranges(struct kv_txn *t, struct bytes server, struct bytes from, size_t max, struct buffer *to);

/* For record_put(), which prepares before it writes the record, and applies afterwards. */
struct indexed_record {
	uint64_t server; /* a hash of its name; 0: there is no record */
	struct list_digest digest;
};
struct index_update {
	bool is_needed;
	struct indexed_record before, after;
};
struct index_update server_index_prepare(struct kv_txn *t, struct bytes name, const struct record *record);
enum kv_result server_index_apply(struct kv_txn *t, struct bytes name, const struct index_update *update);

#endif
