/* registry_remote.h - a command's access to the registry at the directory, through the shared link (directory_link.h).
 * Each read is a round trip. The functions block, and a handle is for one thread at a time. */
#ifndef ROOST_CLI_REGISTRY_REMOTE_H
#define ROOST_CLI_REGISTRY_REMOTE_H

#include "account.h"
#include "arena.h"
#include "config.h"
#include "registry_txn.h"

struct registry_remote;

/* Connect. NULL with WHY: the directory cannot be reached, or the cluster keeps no accounts yet because some daemons
 * are of an earlier release. *IS_OLD_R, which may be NULL, is true only in the second case. */
struct registry_remote *registry_remote_open(const struct config *config, bool *is_old_r, struct fault *why);
/* The same for a handle that arena_fini(A) closes. */
struct registry_remote *registry_remote_open_in(struct arena *a, const struct config *config, bool *is_old_r,
                                                struct fault *why);
/* Like registry_remote_open(), on a link of its own, which the long calls of other threads cannot delay. */
struct registry_remote *registry_remote_open_separate(const struct config *config, struct fault *why);
/* If there were updates, first wait for the daemons (confirmation.h). Sets *R to NULL; NULL is allowed. */
void registry_remote_close(struct registry_remote **r);
/* The same without waiting. */
void registry_remote_abandon(struct registry_remote **r);

/* Call FN and commit its changes, again and again while other updates interfere. FN may also only read. False with WHY
 * if FN or a read has failed, or the commit. */
bool registry_remote_run(struct registry_remote *r, registry_update_fn *fn, void *arg, struct fault *why);
/* Open the registry, run FN, and close it. */
bool registry_remote_once(const struct config *config, registry_update_fn *fn, void *arg, struct fault *why);
/* The same, but it succeeds without calling FN if the cluster keeps no accounts yet. IS_OLD_R and WHY are then set as
 * by registry_remote_open(). */
bool registry_remote_if_kept(const struct config *config, registry_update_fn *fn, void *arg, bool *is_old_r,
                             struct fault *why);
#define REGISTRY_REMOTE_MAX_UPDATES 32
/* registry_remote_run() for each of COUNT ARGS, in a few round trips for all. FN is first called with incomplete data,
 * to learn what it reads, and must not call registry_remote_account(). After a failure, some may be committed. */
bool registry_remote_run_all(struct registry_remote *r, registry_update_fn *fn, void *const *args, size_t count,
                             struct fault *why);
/* Ask whether the directory lists USER's INBOX. False with WHY: it has not answered. */
bool registry_remote_find_inbox(struct registry_remote *r, const struct config *config, struct bytes user,
                                bool *exists_r, struct fault *why);
/* As registry_remote_once(), for optional work. It does not wait until accounts are kept, and may do nothing if the
 * directory or a daemon is of a release without a registry. */
bool registry_remote_try(const struct config *config, registry_update_fn *fn, void *arg, struct fault *why);
/* As registry_remote_once(), for an update that nobody waits for. It fails quickly if the directory is down, and does
 * nothing if the directory has no registry. */
bool registry_remote_note(const struct config *config, registry_update_fn *fn, void *arg, struct fault *why);
/* Wait for the daemons (confirmation.h) after updates that the directory has made on a
 * command's behalf. */
void registry_remote_wait_once(const struct config *config);

enum daemons_answer {
	DAEMONS_LISTED,
	DAEMONS_CONFIRMED, /* all that are connected; this and the next come from a mupdate server that names none */
	DAEMONS_LATE,
	DAEMONS_NOT_ASKED, /* with WHY */
};
/* Wait up to WAIT_MS until the connected daemons have the updates so far. With DAEMONS_LISTED, their states
 * (confirmation_line.h) are appended to LINES, and *POSITION_R is the directory's position. */
enum daemons_answer registry_remote_ask_daemons(struct registry_remote *r, uint64_t wait_ms, uint64_t *position_r,
                                                struct buffer *lines, struct fault *why);
/* Connect, and wait until that mupdate server has the updates that others with the same etcd have committed. NULL: it
 * does not answer. */
struct registry_remote *registry_remote_open_current(const struct config *config);

/* account_by_name() for a name that an operator has typed. It waits briefly for an INBOX that is about to get its
 * account. False with WHY: there is no such user, or a FAULT_TRANSIENT if that is not known. T is a transaction of
 * registry_remote_run(). */
bool registry_remote_account(struct registry_txn *t, const struct config *config, const char *name,
                             struct account *account_r, struct fault *why);

#endif
