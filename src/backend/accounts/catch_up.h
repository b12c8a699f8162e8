/* catch_up.h - the master applies the cluster's renames, deletions and moves to its partitions in order, with or
 * without a job of the directory (docs/internals/accounts.md). Until it has, the names concerned are held (holds.h). */
#ifndef ROOST_BACKEND_ACCOUNTS_CATCH_UP_H
#define ROOST_BACKEND_ACCOUNTS_CATCH_UP_H

#include "backend_private.h"
#include "registry_txn.h"

/* Once B has its shards and holds, and before its member starts. It works on the first shard's loop. */
struct catch_up *catch_up_new(struct backend *b);
/* Whether the copy of the registry still has the changes that the previous process knew. Before the member starts. */
bool catch_up_knows_changes(const struct catch_up *c);
/* Nothing new is begun. While the loops run. */
void catch_up_stop(struct catch_up *c);
/* When they have ended. Sets *C to NULL; NULL is allowed. */
void catch_up_free(struct catch_up **c);

/* The member's events, on a writer's thread. CHANGES is NULL if the partition was replaced. */
void catch_up_set_serving(struct catch_up *c, bool serves);
void catch_up_note_commit(struct catch_up *c, size_t partition, const struct store_changes *changes);
void catch_up_note_directory(struct catch_up *c); /* a connection to it is established */
bool catch_up_may_report(struct catch_up *c);
/* The directory's jobs have changed. On the first shard's loop. */
void catch_up_note_jobs(struct catch_up *c);

/* The functions below are for any thread. */

/* All partitions of this master have applied the changes up to this number. 0 on a replica. */
uint64_t catch_up_cursor(const struct catch_up *c);
/* The LSN of a restore of PARTITION after which this member has followed another master, or 0. */
lsn_t catch_up_followed_restore(const struct catch_up *c, size_t partition);
/* Whether this master has recovered, and has applied all changes that it knows. */
bool catch_up_is_idle(const struct catch_up *c);
/* The same for all renames and deletions in T, and all moves from or to this server. Only then does an INBOX belong
 * to the account that has its name in T. */
bool catch_up_has_applied_all(const struct catch_up *c, struct registry_txn *t);
/* The same, and the registry's records are in the journal, so that a backup would have them. */
bool catch_up_has_journaled_all(const struct catch_up *c, struct registry_txn *t);
/* Whether the tree ROOT may move between this server and one whose cursor is OTHER: both have applied the same renames
 * and deletions, and no more are known. */
bool catch_up_may_move(const struct catch_up *c, struct bytes root, uint64_t other);

/* Append the members of a JSON object that report pending changes, quarantined copies and held accounts. */
void catch_up_status_json(struct catch_up *c, struct buffer *to);

#endif
