/* user_remains_sweep.h - the master gives the remains of deleted users (user_remains.h) back once their accounts are
 * revived, and discards those that have expired or were purged. It runs on the first shard's loop. */
#ifndef ROOST_BACKEND_ACCOUNTS_USER_REMAINS_SWEEP_H
#define ROOST_BACKEND_ACCOUNTS_USER_REMAINS_SWEEP_H

#include "backend_private.h"
#include "user_remains.h"

/* Set BACKEND, and zero the rest. */
struct remains_sweep {
	struct backend *backend;
	bool is_returning; /* no user may be renamed or deleted meanwhile, or the data could end up under a free name */

	/* Private. */
	struct timer *timer;
	struct remains_list list;
	size_t next; /* the first of LIST that the present pass has not looked at */
	size_t omissions;
	bool is_busy, is_stale, is_stopping;
};

/* Search the partitions again after DELAY_MS: this member has become the master, or has applied a change. */
void remains_sweep_request(struct remains_sweep *s, uint64_t delay_ms);
/* While the loop runs. */
void remains_sweep_stop(struct remains_sweep *s);
void remains_sweep_fini(struct remains_sweep *s);

#endif
