/* fair_queue.h - a queue that serves its owners in turn, and each owner's items in order. Not thread-safe. */
#ifndef ROOST_NET_FAIR_QUEUE_H
#define ROOST_NET_FAIR_QUEUE_H

#include "list.h"
#include "map.h"

struct fair_owner;

/* Embedded in the queued object. Zero-initialise. */
struct fair_item {
	struct list in_owner;
	struct fair_owner *owner; /* NULL: neither queued nor active */
};

struct fair_queue {
	struct map owners; /* key -> struct fair_owner, while it has items */
	struct list ready; /* owners that have a queued item and may have another active one */
	size_t max_active; /* for each owner */
};

void fair_queue_init(struct fair_queue *q, size_t max_active);
/* The queue has no items. */
void fair_queue_fini(struct fair_queue *q);
/* Append ITEM to the items of the owner KEY. */
void fair_queue_push(struct fair_queue *q, uint64_t key, struct fair_item *item);
/* Add ITEM as if it had been taken, so that it counts against the limit of the owner KEY. */
void fair_queue_add_active(struct fair_queue *q, uint64_t key, struct fair_item *item);
/* Whether fair_queue_take() would return an item. */
bool fair_queue_is_ready(const struct fair_queue *q);
/* The oldest item of the next owner, or NULL. It is active until it is removed. */
struct fair_item *fair_queue_take(struct fair_queue *q);
/* Remove a queued or active item. Any other item is ignored. */
void fair_queue_remove(struct fair_queue *q, struct fair_item *item);

#endif
