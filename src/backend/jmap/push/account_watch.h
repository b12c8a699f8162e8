/* account_watch.h - reports that a JMAP state of an account may have changed: after a commit that touches any mailbox
 * of its tree or the user's subscriptions, and after a change of its records in the registry. Reports are coalesced,
 * and some have no cause. */
#ifndef ROOST_BACKEND_JMAP_PUSH_ACCOUNT_WATCH_H
#define ROOST_BACKEND_JMAP_PUSH_ACCOUNT_WATCH_H

#include "account_watcher.h"

/* For the main thread: once B has its shards, and after their loops have ended. The second allows NULL. */
struct account_watches *account_watches_new(struct backend *b);
void account_watches_free(struct account_watches **all);

/* W is zeroed except for CHANGED, which is also called once when the watch is in force, and never from within. The tree
 * ROOT need not exist. On the loop of S, as is the next. */
void account_watcher_start(struct account_watcher *w, struct shard *s, struct bytes root, struct bytes user);
void account_watcher_stop(struct account_watcher *w);

#endif
