/* index_grants.h - the index of grants (grants.h) in "meta": derived from the mailboxes' records, and local.
 *
 * It is in no checkpoint and no digest. An earlier version changes mailboxes without it, so a mark says up to which
 * entry it was kept; it counts while that is the entry that was applied last. The counters of index_usage.h
 * share the prefix and the mark. */
#ifndef ROOST_STORE_INDEX_INDEX_GRANTS_H
#define ROOST_STORE_INDEX_INDEX_GRANTS_H

#include "index_tables.h"

/* Whether KEY of TABLE is one of these, or their mark. */
bool index_grants_own(size_t table, struct bytes key);
/* The record with KEY in the table of mailboxes is about to become RECORD, which T does not lend; empty: it goes. */
enum kv_result index_grants_change(struct kv_txn *t, struct bytes key, struct bytes record);
/* Entry LSN was applied. */
enum kv_result index_grants_advance(struct kv_txn *t, lsn_t lsn);
bool index_grants_are_complete(struct kv_txn *t);
/* Rebuild them unless they are complete, in transactions of their own. False with WHY: they stay incomplete. */
bool index_grants_complete(struct kv *kv, struct fault *why);

#endif
