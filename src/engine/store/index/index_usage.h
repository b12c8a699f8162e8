/* index_usage.h - counters of what each user has stored on a partition, so that checking a limit is one lookup.
 *
 * They are derived from the index's records, and are stored and rebuilt together with the grants (index_grants.h).
 *
 * A mailbox and its shared attributes are charged to its owner or, if it is shared, to its top-level mailbox. Private
 * attributes are charged to their user, whichever mailbox they are in. Mailboxes that are deleted or still arriving are
 * not charged, nor are the attributes that the server keeps for itself. */
#ifndef ROOST_STORE_INDEX_INDEX_USAGE_H
#define ROOST_STORE_INDEX_INDEX_USAGE_H

#include "index.h"

enum usage_kind { USAGE_FOLDERS, USAGE_SUBSCRIPTIONS, USAGE_METADATA };

/* Identifies who is charged; 0: nobody. */
typedef uint64_t account_t;
account_t index_usage_user(struct bytes user);
account_t index_usage_owner(struct bytes mailbox);
/* The bytes that an attribute is charged with. */
uint64_t index_usage_size(struct bytes user, struct bytes name, struct bytes value);

enum kv_result index_usage(struct kv_txn *t, enum usage_kind kind, account_t account, uint64_t *used_r);
/* The bytes of the shared attributes of mailbox ID and of its messages. */
enum kv_result index_usage_shared(struct kv_txn *t, mailbox_id_t id, uint64_t *bytes_r);
/* The same including the private ones of all users. */
uint64_t index_usage_of_mailbox(struct kv_txn *t, mailbox_id_t id);

/* Probe the counters of ACCOUNT, and those of mailbox ID; either may be 0. */
struct index_probe;
void index_usage_probe(const struct index_probe *p, account_t account, mailbox_id_t id);

#endif
