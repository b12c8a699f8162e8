/* store_digest.h - comparing what members have by sums of hashes over the records of the index. */
#ifndef ROOST_STORE_INDEX_STORE_DIGEST_H
#define ROOST_STORE_INDEX_STORE_DIGEST_H

#include "bytes.h"

struct entry;
struct kv_txn;
struct store;

/* Compare what the DIGEST entry E says with what T has; what differs is logged and counted. */
void digest_check(struct store *s, struct kv_txn *t, const struct entry *e);

/* Fill the DIGEST entry E, whose slice has room for DIGEST_MAILBOXES, with the next mailboxes of T. False: the index
 * has failed. */
#define DIGEST_MAILBOXES 64
bool digest_fill(struct store *s, struct kv_txn *t, struct entry *e);
/* This member has journaled E. */
void digest_note_written(struct store *s, const struct entry *e);

#endif
