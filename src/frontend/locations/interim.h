/* interim.h - the interim copy: the parts of the mailbox list and of the registry that a frontend's sessions have
 * needed while its complete copies are loading or behind (docs/internals/frontend.md).
 *
 * It has a connection of its own, on which it receives every change and the answers to its questions in one order. So
 * each record in it is current, and it remembers the ranges of keys in which a missing record does not exist. It is
 * emptied when the connection is lost. It is written on the home loop, and read on any loop. */
#ifndef ROOST_FRONTEND_INTERIM_H
#define ROOST_FRONTEND_INTERIM_H

#include "kv.h"
#include "mupdate_client.h"

struct interim;

/* Its tables T_MAILBOX and T_META are those of the complete copy. These hold the known ranges of other keys. */
enum interim_ranges {
	KNOWN_NAMES = 2,
	KNOWN_GRANTS, /* keys of grants.h; their mailboxes are in the copy */
	KNOWN_GROUPS, /* the groups that any ACL names */
	KNOWN_REGISTRY,
};

/* On the home loop. CHANGED(ARG) is called when interim_is_active() or interim_has_awaited() may have changed, and
 * WANTED(ARG) when a reader has found the registry's copy behind. CONFIG and TLS are lent. */
struct interim *interim_new(struct loop *home, const struct config *config, struct tls_context *tls, loop_fn *changed,
                            loop_fn *wanted, void *arg);
/* Connect unless it is connected, and drop a connection that has left a question unanswered for long. Call it
 * regularly. */
void interim_run(struct interim *i);
/* Disconnect. It can be run again. */
void interim_stop(struct interim *i);
/* After it was stopped, and all loops have ended. Sets *I to NULL; NULL is allowed. */
void interim_free(struct interim **i);
/* While it is active: its connection, for a NOOP. */
struct mupdate_client *interim_client(struct interim *i);
/* Make what it has received visible to readers. */
void interim_commit(struct interim *i);

/* Any thread. */

bool interim_is_active(const struct interim *i);
/* Whether the directory awaits the mailboxes of a server. */
bool interim_has_awaited(const struct interim *i);
/* A snapshot, which the caller ends. NULL: it is not active, or this is not a loop's thread. */
struct kv_txn *interim_read(struct interim *i);

#define INTERIM_FEW 32    /* records: enough for the tree of most users */
#define INTERIM_MANY 1000 /* for a range that is needed completely */
/* Ask for up to MAX records from the key FROM up to TO (empty: no end), and count a miss (on_demand.h). */
void interim_ask(struct interim *i, enum interim_ranges ranges, struct bytes from, struct bytes to, unsigned max);
/* Whether the snapshot T has all of that range. If not, it asks for the first gap. */
bool interim_require(struct interim *i, struct kv_txn *t, enum interim_ranges ranges, struct bytes from,
                     struct bytes to);

#endif
