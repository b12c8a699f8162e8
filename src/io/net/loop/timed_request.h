/* timed_request.h - follows a client's request until its outcome, and enters that in a row that all loops share.
 *
 * A request that hangs has no outcome, so each loop also looks at its open requests once a second while it has any. A
 * request stays on one loop. */
#ifndef ROOST_NET_TIMED_REQUEST_H
#define ROOST_NET_TIMED_REQUEST_H

#include <pthread.h>
#include <stdatomic.h>

#include "bytes.h"
#include "list.h"
#include "loop.h"
#include "outcome_row.h"

#define OUTCOME_WHY_SIZE 200

struct shared_outcomes {
	/* A request has failed, or is slow to answer. Called on its loop, without the lock. */
	loop_fn *on_trouble;
	void *arg;
	atomic_uint open; /* requests */

	pthread_mutex_t lock;       /* guards the rest */
	char why[OUTCOME_WHY_SIZE]; /* of the last failure */
	uint64_t why_ms;
	struct outcome_row row;
};

enum request_wait {
	REQUEST_WAITS,     /* for the service */
	REQUEST_EXCUSED,   /* for its client, so this time does not count */
	REQUEST_DELEGATED, /* for another process, which knows whether it is overdue */
};

/* Zero-initialise. It must not move while it is open. */
struct timed_request {
	enum request_wait (*waits_for)(const struct timed_request *r); /* the owner may set it */

	/* Private. */
	struct shared_outcomes *outcomes; /* NULL: it is not open */
	struct list in_loop;
	struct outcome_event event;
	uint64_t progress_ms;
	enum outcome excuse; /* of this attempt; OUTCOME_SERVED: it has none */
	bool is_overdue;
};

/* A request that is open in OUTCOMES continues, so each attempt may call this. One that is open elsewhere is dropped.
 * SIZE bytes have to be sent first, for which it gets more time. */
void timed_request_begin(struct timed_request *r, struct shared_outcomes *outcomes, struct outcome_event event,
                         size_t size);

/* These do nothing if R is not open. */
/* A part of the answer has arrived. */
void timed_request_progress(struct timed_request *r);
/* The server has refused this attempt with an error that counts as OUTCOME. Unless that is OUTCOME_FAILED, the pause
 * before the next attempt does not make R overdue, and OUTCOME replaces a failure with which R ends instead. */
void timed_request_refused(struct timed_request *r, enum outcome outcome);
/* An attempt has failed because of WHY, and another one follows. */
void timed_request_retry(struct timed_request *r, const char *why);
/* WHY describes a failure for the operator. */
void timed_request_end(struct timed_request *r, enum outcome outcome, struct bytes why);
/* The client has left. The request counts only if it was overdue. */
void timed_request_abandon(struct timed_request *r);

/* The calling loop is about to end. */
void timed_requests_stop(void);

#endif
