/* kept_fetch.h - copies one deleted mailbox, or all of a tree, from another server or partition. The names stay. A
 * deleted mailbox does not change and is not in the directory, so this needs neither a job nor a freeze. On a shard's
 * loop. */
#ifndef ROOST_BACKEND_MOVE_KEPT_FETCH_H
#define ROOST_BACKEND_MOVE_KEPT_FETCH_H

#include "task.h"

struct kept_fetch {
	struct backend *backend;
	struct bytes name, source_partition;   /* borrowed until DONE */
	struct bytes root;                     /* of the batches: NAME, without the final dot of a tree */
	const char *source;                    /* its server; borrowed too */
	char address[SERVICE_ADDRESS_MAX + 1]; /* of the source's master */
	size_t partition;                      /* that gets the copy */
	loop_fn *done;                         /* called exactly once, never from within */
	void *arg;

	/* The result. */
	bool has_failed;
	struct fault why;

	/* Private; zero at the start. */
	struct completion received;
	uint64_t tenure;
	struct imap_peer *peer;
	size_t in_flight;
	bool names_level; /* in its request */
	uint64_t archive; /* that it names there; 0: none */
};

/* F must stay until DONE. */
void kept_fetch_start(struct kept_fetch *f);

#endif
