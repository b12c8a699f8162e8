/* registry_backup.h - the records of the registry that this server keeps in the journal of its first partition, so that
 * backups contain them (docs/internals/formats.md, "Accounts"). registry_journal.h writes them. */
#ifndef ROOST_BACKEND_ACCOUNTS_REGISTRY_BACKUP_H
#define ROOST_BACKEND_ACCOUNTS_REGISTRY_BACKUP_H

#include "backend_private.h"
#include "registry_batch.h"
#include "registry_txn.h"

/* V is a view of the first partition. Any thread. */

/* The stored line of the record KEY, lent by V. */
bool registry_backup_find(struct store_view *v, struct bytes key, struct registry_line *line_r);
/* Whether it has the record that makes a cluster keep accounts. */
bool registry_backup_has_site(struct store_view *v);
/* The change of a server attribute that stores LINE, or removes it. Its texts are allocated in A. */
struct attribute_change registry_backup_change(const struct registry_line *line, bool is_set, struct arena *a);

/* Whether the stored record KEY is newer than T's. */
bool registry_backup_is_newer(struct store_view *v, struct registry_txn *t, struct bytes key);
/* Append the keys of the next such records, each with a line feed. *BUCKET begins at 0. Returns whether more follow. */
bool registry_backup_list_newer(struct store_view *v, struct registry_txn *t, unsigned *bucket, struct buffer *keys);

typedef void registry_backup_fn(void *arg, bool is_ok);
/* Offer the stored records that are newer than the registry's copy, which must be current. If IS_RESTORED, an account
 * whose login is among them becomes held. On a loop, where DONE follows. */
void registry_backup_offer(struct backend *b, bool is_restored, registry_backup_fn *done, void *arg);

struct task;
/* Remove the stored tombstones that the registry has forgotten. Only the job that writes the records may call it. */
bool registry_backup_prune(struct task *t);

#endif
