/* fe_lmtp_pool.h - shares a loop's LMTP links to a backend among the transactions that need one.
 *
 * A transaction waits for the first link that becomes available, whether it is a new one or one that another
 * transaction has returned, and recipients take turns. The number of links has no limit of its own, so transactions
 * that hang do not delay others. On the shard's loop. */
#ifndef ROOST_FRONTEND_LMTP_FE_LMTP_POOL_H
#define ROOST_FRONTEND_LMTP_FE_LMTP_POOL_H

#include "fair_queue.h"
#include "fe_lmtp.h"

/* A new link costs as much as several deliveries, so a burst opens only this many at a time for each loop and backend.
 */
#define LMTP_MAX_DIALS 32
/* A loop keeps this many idle links for a minute, and further ones only for the next wave of a burst. */
#define LMTP_MAX_LASTING_IDLE 128
#define LMTP_IDLE_MS 60000
#define LMTP_SURPLUS_IDLE_MS 5000
/* Transactions stop waiting for the links to a full backend if none has become available for this long. */
#define LMTP_STALLED_MS 2000

struct lmtp_lease_events {
	void (*on_ready)(void *arg); /* the lease has its link */
	void (*on_reply)(void *arg, const struct lmtp_reply *reply);
	/* The link is lost, or none could be opened. The lease has ended. */
	void (*on_lost)(void *arg, enum master_end end, const char *why);
};

/* A transaction's use of a link, or its wait for one. It must not move until it has ended. */
struct lmtp_lease {
	/* The owner sets these, and zeroes the rest. */
	const struct lmtp_lease_events *events;
	void *arg;
	uint64_t recipient; /* for the fair queue: lmtp_turn_key(), or 0 for the frontend's own transactions */

	struct lmtp_link *link;   /* from on_ready() to the end */
	bool is_shed, is_refused; /* in on_lost(), as in struct lmtp_link */

	/* Private. */
	struct lmtp_pool *pool; /* NULL: it has not begun, or has ended */
	struct fair_item in_queue;
};

/* Ask for a link to SERVER's member at ADDRESS. on_ready() or on_lost() follows, never from within this call. */
void lmtp_lease_begin(struct lmtp_lease *lease, struct fe_shard *sh, const char *server, const char *address);
/* Return the link for others to use if it IS_CLEAN, or else abort it. No event follows. Harmless if LEASE has ended. */
void lmtp_lease_end(struct lmtp_lease *lease, bool is_clean);

/* For fe_lmtp_link.c: a new link has logged in; a link has failed. */
void lmtp_pool_add_ready(struct lmtp_link *l);
void lmtp_pool_remove_lost(struct lmtp_link *l, const char *why);

/* The shard is ending: close the links that nobody uses. */
void lmtp_pools_stop(struct fe_shard *sh);

#endif
