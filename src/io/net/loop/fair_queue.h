/* fair_queue.h - a queue that is shared fairly among domains, and within each domain among its owners. Not thread-safe.
 *
 * The domain with the fewest active items is served next, and equal domains take turns. So do a domain's owners, and
 * each owner's items keep their order. The upper half of an owner's key is its domain, so a plain hash gives each owner
 * a domain of its own. */
#ifndef ROOST_NET_FAIR_QUEUE_H
#define ROOST_NET_FAIR_QUEUE_H

#include "list.h"
#include "map.h"

/* The domain of names that have none: the cluster's administrators, the daemons, and users of the default domain. */
#define FAIR_OPERATOR 0u

struct fair_owner;

/* Embedded in the queued object. Zero-initialise. */
struct fair_item {
	struct list in_owner;
	struct fair_owner *owner; /* NULL: neither queued nor active */
};

/* The division of a resource that cannot be taken back, such as threads. */
struct fair_limits {
	size_t shared;       /* one domain may have all of these */
	size_t reserve;      /* further ones, for each domain that has fewer than remain free; at most SHARED */
	size_t for_operator; /* FAIR_OPERATOR may have this many in any case */
};

struct fair_queue {
	struct map owners, domains; /* by key, while they have items */
	struct list ready;          /* domains with an owner that has a queued item and may have another active one */
	size_t max_active;          /* for each owner */
	size_t active;
	struct fair_limits limits; /* of active items; there are none unless the caller sets them */
};

/* The key of USER, whose domain follows the last '@'. These functions are for any thread. */
uint64_t fair_key(struct bytes user);
/* The key of OWNER in DOMAIN, which may be empty. */
uint64_t fair_key_in(struct bytes domain, struct bytes owner);
uint32_t fair_domain_of(uint64_t key);
/* Whether DOMAIN, which has OWN of the TOTAL that are in use, may have another. */
bool fair_limits_allow(const struct fair_limits *limits, uint32_t domain, size_t own, size_t total);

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
/* The number of DOMAIN's queued and active items. */
size_t fair_queue_count(const struct fair_queue *q, uint32_t domain);

#endif
