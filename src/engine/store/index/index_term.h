/* index_term.h - the newest term that was applied, and the ids of the newest terms. */
#ifndef ROOST_STORE_INDEX_INDEX_TERM_H
#define ROOST_STORE_INDEX_INDEX_TERM_H

#include "index.h"

/* The newest EPOCH entry that was applied. NOT_FOUND: none. */
enum kv_result index_term(struct kv_txn *t, struct store_term *r_r);
enum kv_result index_put_term(struct kv_txn *t, const struct store_term *r);

/* A list of ids is a buffer with rows of an epoch and an id, ordered by epoch. It has at most 1000 rows. */

/* Replace IDS with the list in the index. False: it is damaged. */
bool index_term_ids(struct kv_txn *t, struct buffer *ids);
/* term_ids_add() for the list in the index. False: it cannot be read or written. */
bool index_add_term_id(struct kv_txn *t, epoch_t epoch, uint64_t id);

/* Remove the rows from EPOCH on, whose entries have been truncated, and add ID unless it is 0. */
void term_ids_add(struct buffer *ids, epoch_t epoch, uint64_t id);
/* The id of EPOCH; 0: the list has none. */
uint64_t term_ids_find(const struct buffer *ids, epoch_t epoch);

#endif
