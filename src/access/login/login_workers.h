/* login_workers.h - threads that hash passwords, or ask saslauthd or an issuer of tokens. A check may take seconds, so
 * it must not run on a loop or in the pool that resolves names. The domains share the threads and the queue fairly
 * (check_share.h). */
#ifndef ROOST_LOGIN_LOGIN_WORKERS_H
#define ROOST_LOGIN_LOGIN_WORKERS_H

#include "fair_queue.h"
#include "loop.h"

struct workers;
struct worker;

struct work_item {
	/* On a worker's thread; it asks worker_is_stopping() while it waits. */
	void (*run)(struct work_item *w, struct worker *on);
	/* On LOOP, once, whatever came of it: WAS_RUN false where it waited too long for its turn or the workers are
	 * stopped. */
	void (*done)(struct work_item *w, bool was_run);
	struct loop *loop;
	uint64_t until_ms; /* clock_mono_ms() until when it may begin */
	uint64_t share;    /* its key in the fair queue */

	/* workers': */
	struct fair_item in_queue;
	bool was_run;
};

/* One domain may use SHARED threads, and RESERVE further ones are for the others. NULL with WHY. */
struct workers *workers_start(size_t shared, size_t reserve, struct fault *why);
/* W is the workers' until done() is called. False: too many wait; done() is not called. Any thread. */
bool workers_add(struct workers *ws, struct work_item *w);
/* End the threads; what waits is given back as not run. Before the items' loops are stopped. NULL is allowed; adding
 * goes on to be refused. */
void workers_stop(struct workers *ws);
void workers_free(struct workers **ws);
size_t workers_waiting(struct workers *ws);

bool worker_is_stopping(const struct worker *w);
/* Something of the worker's own that lasts from one item to the next (a connection), NULL at first; FREE is called at
 * its end. */
void **worker_own(struct worker *w, void (*free_own)(void *own));

#endif
