/* outbox_turns.h - messages of one outbox that wait for a worker, in one queue for each user. Not thread-safe. */
#ifndef ROOST_BACKEND_SIEVE_OUTBOX_TURNS_H
#define ROOST_BACKEND_SIEVE_OUTBOX_TURNS_H

#include "list.h"
#include "map.h"
#include "store_types.h"

struct user_queue {
	struct list in_turns;
	uint64_t user;  /* a hash of the name */
	uint32_t *uids; /* those from HEAD to COUNT wait */
	size_t head, count, capacity;
	char last_id[OP_ID_MAX + 1]; /* the last job that was taken from the first message; empty: none */

	/* Of retries. A queue is refilled only by a pass that found it empty. */
	bool is_refilling;
	int64_t due_after_s, filled_s;
};

struct outbox_turns {
	struct map queues; /* by user; owned */
	struct list order; /* the user who has waited longest is first */
};

void outbox_turns_init(struct outbox_turns *t);
/* Frees all queues. T remains usable. */
void outbox_turns_clear(struct outbox_turns *t);
/* Adds an empty queue for USER, who has none. */
struct user_queue *outbox_turns_add(struct outbox_turns *t, uint64_t user);
void outbox_turns_remove(struct outbox_turns *t, struct user_queue *q);

/* Appends UID, unless it is the last one already. */
void user_queue_push(struct user_queue *q, uint32_t uid);
/* The first UID; 0: Q is empty or NULL. */
uint32_t user_queue_first(const struct user_queue *q);
void user_queue_pop(struct user_queue *q);

#endif
