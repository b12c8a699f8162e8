/* transfer_queue.h - runs blocking transfers concurrently, within limits on their number and their memory.
 *
 * One thread adds transfers. Each runs on a thread of its own, and they are finished on the adding thread, in the order
 * in which they were added. Zero-initialize a queue, and call transfer_queue_wait() before it is discarded. */
#ifndef ROOST_OBJECTS_TRANSFER_QUEUE_H
#define ROOST_OBJECTS_TRANSFER_QUEUE_H

#include <pthread.h>
#include <stdint.h>

#include "fault.h"

#define TRANSFERS_MAX 16
#define TRANSFER_BYTES_MAX (128u << 20) /* a larger transfer runs alone */

struct transfer {
	void (*run)(void *arg);
	/* Called exactly once, and may free ARG. False with WHY fails the queue. */
	bool (*finish)(void *arg, struct fault *why);
	void *arg;
	uint64_t bytes; /* of the content that it keeps in memory */
};

struct transfer_queue {
	struct running_transfer {
		struct transfer transfer;
		pthread_t thread;
		bool has_thread;
	} ring[TRANSFERS_MAX];
	size_t first, count;
	uint64_t bytes;
	struct fault failure; /* the first one */
};

/* Wait for room, and start T. False with WHY: an earlier transfer has failed. T is then finished without being run, so
 * ARG must start with a result that means failure. */
bool transfer_queue_add(struct transfer_queue *q, struct transfer t, struct fault *why);
/* Finish all transfers. False with WHY, which may be NULL: one has failed, now or earlier. */
bool transfer_queue_wait(struct transfer_queue *q, struct fault *why);

#endif
