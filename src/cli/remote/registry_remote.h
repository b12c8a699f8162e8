/* registry_remote.h - a command's connection to the registry at the directory. Each read is a round trip. Blocks. */
#ifndef ROOST_CLI_REGISTRY_REMOTE_H
#define ROOST_CLI_REGISTRY_REMOTE_H

#include "account.h"
#include "config.h"
#include "registry_txn.h"

struct registry_remote;

/* Connect. NULL with WHY: the directory cannot be reached, or the cluster keeps no accounts yet because some daemons
 * are of an earlier release. *IS_OLD_R, which may be NULL, is true only in the second case. */
struct registry_remote *registry_remote_open(const struct config *config, bool *is_old_r, struct fault *why);
/* If there were updates, first wait up to a second until every connected daemon has them. Sets *R to NULL; NULL is
 * allowed. */
void registry_remote_close(struct registry_remote **r);

/* Call FN and commit its changes, again and again while other updates interfere. FN may also only read. False with WHY
 * if FN or a read has failed, or the commit. */
bool registry_remote_run(struct registry_remote *r, registry_update_fn *fn, void *arg, struct fault *why);
/* The same on a connection of its own. */
bool registry_remote_once(const struct config *config, registry_update_fn *fn, void *arg, struct fault *why);
#define REGISTRY_REMOTE_MAX_UPDATES 32
/* registry_remote_run() for each of COUNT ARGS, in a few round trips for all. FN is first called with incomplete data,
 * to learn what it reads, and must not call registry_remote_account(). After a failure, some may be committed. */
bool registry_remote_run_all(struct registry_remote *r, registry_update_fn *fn, void *const *args, size_t count,
                             struct fault *why);
/* Whether the directory lists USER's INBOX. */
bool registry_remote_has_inbox(struct registry_remote *r, const struct config *config, struct bytes user);
/* As registry_remote_once(), for optional work. It does not wait until accounts are kept, and fails only if it cannot
 * connect. */
bool registry_remote_try(const struct config *config, registry_update_fn *fn, void *arg, struct fault *why);
/* As registry_remote_once(), for an update that nobody waits for. It fails quickly if the directory is down, and does
 * nothing if the directory has no registry. */
bool registry_remote_note(const struct config *config, registry_update_fn *fn, void *arg, struct fault *why);
/* Wait up to a second until every connected daemon has the updates so far. */
void registry_remote_wait(struct registry_remote *r);
/* The same on a connection of its own, for updates that the directory has made on a command's behalf. It does nothing
 * if the directory is down or has no registry. */
void registry_remote_wait_once(const struct config *config);

/* account_by_name() for a name that an operator has typed. It waits briefly for an INBOX that is about to get its
 * account. False with WHY: there is no such user. T is a transaction of registry_remote_run(). */
bool registry_remote_account(struct registry_txn *t, const struct config *config, const char *name,
                             struct account *account_r, struct fault *why);

#endif
