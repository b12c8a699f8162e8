/* purge_erasure.h - asks the members to erase a partition after a user was purged from it. An erasure makes the next
 * backup a full one, so partitions that cannot have had the user's mail are left alone. */
#ifndef ROOST_BACKEND_ACCOUNTS_PURGE_ERASURE_H
#define ROOST_BACKEND_ACCOUNTS_PURGE_ERASURE_H

#include "backend_private.h"
#include "registry_txn.h"
#include "user_plan.h"

/* The change that precedes the deletion of mailboxes, so that the next master knows of them after a failover. */
struct attribute_changes purge_erasure_note(struct arena *a);
/* The change that requests an erasure of S in any case. Its value belongs to A. Not on a loop. */
struct attribute_change purge_erasure_next(struct store *s, struct arena *a);
/* The changes that request the erasure, once nothing of the user is left in PARTITION; none if it is not needed.
 * HAS_DELETED: this master has deleted mailboxes. The result belongs to A. Not on a loop. */
struct attribute_changes purge_erasure_request(const struct backend *b, size_t partition, const struct user_change *c,
                                               bool has_deleted, struct arena *a);
/* Whether this server may have journaled the details of the purged account ID: as its home, or because they were kept
 * for a time after a deletion. */
bool purge_erasure_concerns(const struct backend *b, struct registry_txn *t, struct bytes id);

#endif
