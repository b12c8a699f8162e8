/* outbox_turns.c - a waiting message costs four bytes; its jobs are read from the index when it is first. */
#include "outbox_turns.h"

#include <stdlib.h>
#include <string.h>

#include "alloc.h"

void outbox_turns_init(struct outbox_turns *t)
{
	t->queues = (struct map){ 0 };
	list_init(&t->order);
}

void outbox_turns_clear(struct outbox_turns *t)
{
	LIST_EACH(at, &t->order)
	{
		outbox_turns_remove(t, LIST_OBJECT(at, struct user_queue, in_turns));
	}
	map_fini(&t->queues);
}

struct user_queue *outbox_turns_add(struct outbox_turns *t, uint64_t user)
{
	struct user_queue *q = must_calloc(1, sizeof(*q));

	q->user = user;
	(void)map_put_u64(&t->queues, user, q);
	list_push(&t->order, &q->in_turns);
	return q;
}

void outbox_turns_remove(struct outbox_turns *t, struct user_queue *q)
{
	(void)map_take_u64(&t->queues, q->user);
	list_remove(&q->in_turns);
	free(q->uids);
	free(q);
}

void user_queue_push(struct user_queue *q, uint32_t uid)
{
	if (q->count > q->head && q->uids[q->count - 1] == uid)
		return;
	if (q->count == q->capacity && q->head > q->count / 2) {
		q->count -= q->head;
		memmove(q->uids, q->uids + q->head, q->count * sizeof(*q->uids));
		q->head = 0;
	} else if (q->count == q->capacity) {
		q->capacity = q->capacity == 0 ? 4 : 2 * q->capacity;
		q->uids = must_realloc(q->uids, q->capacity, sizeof(*q->uids));
	}
	q->uids[q->count++] = uid;
}

uint32_t user_queue_first(const struct user_queue *q)
{
	return q != NULL && q->head < q->count ? q->uids[q->head] : 0;
}

void user_queue_pop(struct user_queue *q)
{
	q->head++;
	q->last_id[0] = '\0';
}
