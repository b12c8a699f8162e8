/* fe_pause.h - suspends a request that cannot be routed yet, and resumes it later.
 *
 * A request pauses for a time if its server has no master, and for the directory's latest changes if a name is missing
 * from the list. In both cases one function is then called from the loop, and tries again from the beginning. The
 * directory's barrier cannot be withdrawn, so it refers to the pause through a small allocation that outlives a
 * cancellation. The owner may therefore be freed immediately after fe_pause_cancel().
 *
 * All functions run on the owner's loop. The owner starts one pause at a time. */
#ifndef ROOST_FRONTEND_FE_PAUSE_H
#define ROOST_FRONTEND_FE_PAUSE_H

#include "frontend_private.h"

/* Set the first three fields, and zero the rest. It must not move. */
struct fe_pause {
	struct frontend *fe;
	loop_fn *fn;
	void *arg;
	uint64_t deadline_ms; /* of retries; if it is 0, the first retry sets it */
	struct fe_wait wait;
	bool is_pending;         /* FN has yet to be called */
	bool has_passed_barrier; /* the last wait for the directory has ended without giving up */

	struct timer *timer;
	struct pause_barrier *barrier;
};

/* Call FN(ARG) after MS; with 0, in the loop's next turn. */
void fe_pause_for(struct fe_pause *p, uint64_t ms);
/* Call it after a growing delay. Returns false, without a call, after the deadline, which by default is PATIENCE_MS
 * after the first retry. */
bool fe_pause_to_retry(struct fe_pause *p, uint64_t patience_ms);
/* Call it after locations_sync(), or after locations_refresh(), which does not wait for a slow directory. */
void fe_pause_to_sync(struct fe_pause *p);
void fe_pause_to_refresh(struct fe_pause *p);
/* Whether the directory has answered that pause, and the list is complete. Otherwise a mailbox that is not in the list
 * may still exist, so the client gets a temporary error. */
bool fe_pause_may_refuse(const struct fe_pause *p);
/* Cancel a pending call, and free what P owns. P can be used again. */
void fe_pause_cancel(struct fe_pause *p);

#endif
