/* fair_queue.c - a ring of owners, each with a list of items. An owner goes to the end of the ring when it is served.
 */
#include "fair_queue.h"

#include <assert.h>
#include <stdlib.h>

#include "alloc.h"

struct fair_owner {
	struct list in_ready;
	struct list items;
	size_t active;
	uint64_t key;
};

void fair_queue_init(struct fair_queue *q, size_t max_active)
{
	*q = (struct fair_queue){ .max_active = max_active };
	list_init(&q->ready);
}

void fair_queue_fini(struct fair_queue *q)
{
	assert(q->owners.n == 0);
	map_fini(&q->owners);
}

static void update_owner(struct fair_queue *q, struct fair_owner *o)
{
	if (list_is_empty(&o->items) || o->active >= q->max_active)
		list_remove(&o->in_ready);
	else if (list_is_empty(&o->in_ready))
		list_push(&q->ready, &o->in_ready);
	if (list_is_empty(&o->items) && o->active == 0)
		free(map_take_u64(&q->owners, o->key));
}

void fair_queue_push(struct fair_queue *q, uint64_t key, struct fair_item *item)
{
	struct fair_owner *o = map_get_u64(&q->owners, key);

	if (o == NULL) {
		o = must_calloc(1, sizeof(*o));
		list_init(&o->in_ready);
		list_init(&o->items);
		o->key = key;
		(void)map_put_u64(&q->owners, key, o);
	}
	item->owner = o;
	list_push(&o->items, &item->in_owner);
	update_owner(q, o);
}

void fair_queue_add_active(struct fair_queue *q, uint64_t key, struct fair_item *item)
{
	fair_queue_push(q, key, item);
	list_remove(&item->in_owner);
	item->owner->active++;
	update_owner(q, item->owner);
}

bool fair_queue_is_ready(const struct fair_queue *q)
{
	return !list_is_empty(&q->ready);
}

struct fair_item *fair_queue_take(struct fair_queue *q)
{
	struct list *next = list_shift(&q->ready);
	struct fair_owner *o;
	struct fair_item *item;

	if (next == NULL)
		return NULL;
	o = LIST_OBJECT(next, struct fair_owner, in_ready);
	item = LIST_OBJECT(list_shift(&o->items), struct fair_item, in_owner);
	o->active++;
	update_owner(q, o);
	return item;
}

void fair_queue_remove(struct fair_queue *q, struct fair_item *item)
{
	struct fair_owner *o = item->owner;

	if (o == NULL)
		return;
	if (list_is_empty(&item->in_owner))
		o->active--;
	list_remove(&item->in_owner);
	item->owner = NULL;
	update_owner(q, o);
}
