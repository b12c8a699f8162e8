/* grant_index.h - the index of grants (grants.h) in the directory's store, for frontends that do not have the list yet.
 * record_put() keeps it current. It is built together with the index of servers, and is complete when that is. */
#ifndef ROOST_DIRECTORY_GRANT_INDEX_H
#define ROOST_DIRECTORY_GRANT_INDEX_H

#include "grants.h"
#include "record_store.h"

/* The record NAME is about to be replaced with RECORD. A failure marks T, as in the next function. */
void grant_index_update(struct kv_txn *t, struct bytes name, const struct record *record);
/* Add the keys of the record at C. */
void grant_index_add(const struct record_cursor *c);

/* As kv_seek(). The table has other keys too, for which grants_key_name() is empty. */
struct kv_cursor *grant_index_seek(struct kv_txn *t, struct bytes from, struct bytes *key_r, struct bytes *value_r);
void grant_index_each_group(struct kv_txn *t, struct bytes from, grants_group_fn *fn, void *arg);

#endif
