/* fair_queue.c - a ring of domains, each with a ring of owners, each with a list of items. A domain and an owner go to
 * the end of their rings when they are served. */
#include "fair_queue.h"

#include <assert.h>
#include <stdlib.h>

#include "alloc.h"

#define MAX_HASHED_DOMAIN 256

struct fair_domain {
	struct list in_ready;
	struct list ready; /* owners */
	size_t items, active;
	uint32_t key;
};

struct fair_owner {
	struct list in_ready;
	struct list items;
	struct fair_domain *domain;
	size_t active;
	uint64_t key;
};

uint64_t fair_key_in(struct bytes domain, struct bytes owner)
{
	const uint32_t low = (uint32_t)map_hash(owner);
	uint8_t lower[MAX_HASHED_DOMAIN];

	if (domain.n == 0)
		return low;
	domain = bytes_sub(domain, 0, sizeof(lower));
	bytes_lower(lower, domain);
	return 1ull << 63 | map_hash(bytes_make(lower, domain.n)) << 32 | low;
}

uint64_t fair_key(struct bytes user)
{
	return fair_key_in(bytes_from(user, bytes_rfind(user, '@') + 1), user);
}

uint32_t fair_domain_of(uint64_t key)
{
	return (uint32_t)(key >> 32);
}

bool fair_limits_allow(const struct fair_limits *limits, uint32_t domain, size_t own, size_t total)
{
	return total < limits->shared || own + total < limits->shared + limits->reserve ||
	       (domain == FAIR_OPERATOR && own < limits->for_operator);
}

void fair_queue_init(struct fair_queue *q, size_t max_active)
{
	*q = (struct fair_queue){ .max_active = max_active, .limits.shared = SIZE_MAX };
	list_init(&q->ready);
}

void fair_queue_fini(struct fair_queue *q)
{
	assert(q->owners.n == 0);
	map_fini(&q->owners);
	map_fini(&q->domains);
}

static void update_ring(struct list *ring, struct list *member, bool is_ready)
{
	if (!is_ready)
		list_remove(member);
	else if (list_is_empty(member))
		list_push(ring, member);
}

static void update_owner(struct fair_queue *q, struct fair_owner *o)
{
	struct fair_domain *d = o->domain;

	update_ring(&d->ready, &o->in_ready, !list_is_empty(&o->items) && o->active < q->max_active);
	update_ring(&q->ready, &d->in_ready, !list_is_empty(&d->ready));
	if (list_is_empty(&o->items) && o->active == 0)
		free(map_take_u64(&q->owners, o->key));
	if (d->items == 0)
		free(map_take_u64(&q->domains, d->key));
}

static struct fair_domain *find_or_add_fair_domain(struct fair_queue *q, uint32_t key)
{
	struct fair_domain *d = map_get_u64(&q->domains, key);

	if (d == NULL) {
		d = must_calloc(1, sizeof(*d));
		list_init(&d->in_ready);
		list_init(&d->ready);
		d->key = key;
		(void)map_put_u64(&q->domains, key, d);
	}
	return d;
}

void fair_queue_push(struct fair_queue *q, uint64_t key, struct fair_item *item)
{
	struct fair_owner *o = map_get_u64(&q->owners, key);

	if (o == NULL) {
		o = must_calloc(1, sizeof(*o));
		list_init(&o->in_ready);
		list_init(&o->items);
		o->key = key;
		o->domain = find_or_add_fair_domain(q, fair_domain_of(key));
		(void)map_put_u64(&q->owners, key, o);
	}
	item->owner = o;
	o->domain->items++;
	list_push(&o->items, &item->in_owner);
	update_owner(q, o);
}

static void activate_item(struct fair_queue *q, struct fair_item *item)
{
	list_remove(&item->in_owner);
	item->owner->active++;
	item->owner->domain->active++;
	q->active++;
	update_owner(q, item->owner);
}

void fair_queue_add_active(struct fair_queue *q, uint64_t key, struct fair_item *item)
{
	fair_queue_push(q, key, item);
	activate_item(q, item);
}

static bool may_serve_domain(const struct fair_queue *q, const struct fair_domain *d)
{
	return d != NULL && !list_is_empty(&d->ready) && fair_limits_allow(&q->limits, d->key, d->active, q->active);
}

/* The search ends at the first domain without active items, so its length does not depend on how many are waiting. */
static struct fair_domain *next_fair_domain(const struct fair_queue *q)
{
	struct fair_domain *best = NULL;

	for (struct list *m = q->ready.next; m != &q->ready && (best == NULL || best->active > 0); m = m->next) {
		struct fair_domain *d = LIST_OBJECT(m, struct fair_domain, in_ready);

		if (best == NULL || d->active < best->active)
			best = d;
	}
	if (best == NULL || may_serve_domain(q, best))
		return best;
	best = map_get_u64(&q->domains, FAIR_OPERATOR);
	return may_serve_domain(q, best) ? best : NULL;
}

bool fair_queue_is_ready(const struct fair_queue *q)
{
	return next_fair_domain(q) != NULL;
}

struct fair_item *fair_queue_take(struct fair_queue *q)
{
	struct fair_domain *d = next_fair_domain(q);
	struct fair_owner *o;
	struct fair_item *item;

	if (d == NULL)
		return NULL;
	o = LIST_OBJECT(d->ready.next, struct fair_owner, in_ready);
	item = LIST_OBJECT(o->items.next, struct fair_item, in_owner);
	list_remove(&d->in_ready);
	list_remove(&o->in_ready);
	activate_item(q, item);
	return item;
}

void fair_queue_remove(struct fair_queue *q, struct fair_item *item)
{
	struct fair_owner *o = item->owner;

	if (o == NULL)
		return;
	if (list_is_empty(&item->in_owner)) {
		o->active--;
		o->domain->active--;
		q->active--;
	}
	o->domain->items--;
	list_remove(&item->in_owner);
	item->owner = NULL;
	update_owner(q, o);
}

size_t fair_queue_count(const struct fair_queue *q, uint32_t domain)
{
	const struct fair_domain *d = map_get_u64(&q->domains, domain);

	return d != NULL ? d->items : 0;
}
