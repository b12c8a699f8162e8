/* index_listed.h - the digest of the mailboxes that the directory should list, so that a master need not read them to
 * find that it does. It is stored and rebuilt together with the grants (index_grants.h). */
#ifndef ROOST_STORE_INDEX_INDEX_LISTED_H
#define ROOST_STORE_INDEX_INDEX_LISTED_H

#include "grants.h"
#include "index.h"
#include "list_digest.h"

#define LISTED_KEY BYTES_LIT(GRANTS_MARK "\x1f") /* no grantee has a control character */

struct listed_sum {
	struct list_digest digest; /* with the partitions that the mailboxes' records name */
	uint64_t count;
	uint64_t partition_hashes; /* the sum of entry_hash() of those partitions */
	uint64_t calendars;        /* the sum of the hashes of the ids and names of the calendars */
};

/* False: it is not complete, or cannot be read. */
bool index_listed(struct kv_txn *t, struct listed_sum *sum_r);
/* Add or subtract a mailbox that is neither deleted nor moving. RECORD may be lent by T. */
enum kv_result index_listed_count(struct kv_txn *t, mailbox_id_t id, struct bytes record, bool is_added);

#endif
