/* fe_lmtp_pool.c - keeps a pool for each backend's address while it has links or waiting leases. All changes only
 * start the pool's timer, which then matches leases with links, so no owner is called from within its own call. */
#include "fe_lmtp_pool.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "alloc.h"

#define REDIAL_WHEN_FULL_MS 1000

struct lmtp_pool {
	struct fe_shard *shard;
	struct timer *timer;
	struct fair_queue waiting; /* struct lmtp_lease */
	struct list dials;         /* struct lmtp_link that have not logged in yet, the oldest first */
	struct list idle;          /* the last one is used next, so that a surplus expires */
	size_t waiting_count, dial_count, busy_count;
	uint64_t full_until_ms; /* the backend has refused a further link */
	uint64_t granted_ms;    /* when a lease last got a link, or else when the pool was created */
	char server[LOCATIONS_SERVER_MAX], address[LOCATIONS_ADDRESS_MAX];
};

static void review_pool_soon(struct lmtp_pool *p)
{
	timer_start(p->timer, 0, 0);
}

static struct lmtp_link *link_in_pool(struct list *member)
{
	return LIST_OBJECT(member, struct lmtp_link, in_pool);
}

static void remove_dial(struct lmtp_link *l)
{
	list_remove(&l->in_pool);
	l->pool->dial_count--;
}

static void add_idle_link(struct lmtp_link *l)
{
	struct fe_shard *sh = l->pool->shard;
	const bool is_surplus = sh->lmtp_idle_count >= LMTP_MAX_LASTING_IDLE;

	list_remove(&l->base.in_shard);
	list_push(&l->pool->idle, &l->in_pool);
	sh->lmtp_idle_count++;
	fe_link_set_timeout(&l->base, is_surplus ? LMTP_SURPLUS_IDLE_MS : LMTP_IDLE_MS);
}

static void remove_idle_link(struct lmtp_link *l)
{
	list_remove(&l->in_pool);
	l->pool->shard->lmtp_idle_count--;
}

static void remove_waiting_lease(struct lmtp_lease *lease)
{
	fair_queue_remove(&lease->pool->waiting, &lease->in_queue);
	lease->pool->waiting_count--;
}

static struct lmtp_lease *dequeue_lease(struct lmtp_pool *p)
{
	struct lmtp_lease *lease = LIST_OBJECT(fair_queue_take(&p->waiting), struct lmtp_lease, in_queue);

	remove_waiting_lease(lease);
	return lease;
}

static void grant_idle_link(struct lmtp_pool *p)
{
	struct lmtp_link *l = link_in_pool(p->idle.prev);
	struct lmtp_lease *lease = dequeue_lease(p);

	remove_idle_link(l);
	list_push(&p->shard->links, &l->base.in_shard);
	fe_link_set_timeout(&l->base, FE_LINK_REPLY_MS);
	fe_link_check_master(&l->base);
	p->busy_count++;
	p->granted_ms = loop_now_ms(p->shard->loop);
	l->lease = lease;
	lease->link = l;
	lease->events->on_ready(lease->arg);
}

static void separate_link_and_lease(struct lmtp_link *l)
{
	l->lease->link = NULL;
	l->lease = NULL;
	l->pool->busy_count--;
}

static void dial_for_waiting_leases(struct lmtp_pool *p)
{
	const uint64_t now_ms = loop_now_ms(p->shard->loop);

	if (p->waiting_count == 0)
		return;
	if (now_ms < p->full_until_ms && p->busy_count + p->dial_count > 0) {
		timer_start(p->timer, p->full_until_ms - now_ms, 0);
		return;
	}
	while (p->dial_count < MIN(p->waiting_count, LMTP_MAX_DIALS)) {
		struct lmtp_link *l = lmtp_link_dial(p->shard, p->server, p->address);

		l->pool = p;
		list_push(&p->dials, &l->in_pool);
		p->dial_count++;
	}
}

/* The oldest dial stays while a lease waits, because its time-out limits that wait. */
static void abort_surplus_dials(struct lmtp_pool *p)
{
	while (p->dial_count > p->waiting_count) {
		struct lmtp_link *l = link_in_pool(p->dials.prev);

		remove_dial(l);
		fe_link_abort(&l->base);
	}
}

static void close_unused_links(struct lmtp_pool *p)
{
	abort_surplus_dials(p);
	while (!list_is_empty(&p->idle)) {
		struct lmtp_link *l = link_in_pool(p->idle.next);

		remove_idle_link(l);
		fe_link_close(&l->base, BYTES_LIT("QUIT\r\n"));
	}
}

static void free_pool_if_empty(struct lmtp_pool *p)
{
	struct map *pools = &p->shard->lmtp_pools;

	if (p->waiting_count + p->dial_count + p->busy_count > 0 || !list_is_empty(&p->idle))
		return;
	(void)map_take(pools, bytes_of(p->address));
	if (pools->n == 0)
		map_fini(pools);
	timer_free(&p->timer);
	fair_queue_fini(&p->waiting);
	free(p);
}

static void review_pool(void *arg)
{
	struct lmtp_pool *p = arg;

	while (p->waiting_count > 0 && !list_is_empty(&p->idle))
		grant_idle_link(p);
	dial_for_waiting_leases(p);
	if (p->shard->is_ending)
		close_unused_links(p);
	free_pool_if_empty(p);
}

static struct lmtp_pool *find_or_add_pool(struct fe_shard *sh, const char *address)
{
	struct lmtp_pool *p = map_get(&sh->lmtp_pools, bytes_of(address));

	if (p != NULL)
		return p;
	p = must_calloc(1, sizeof(*p));
	p->shard = sh;
	p->granted_ms = loop_now_ms(sh->loop);
	p->timer = timer_new(sh->loop, review_pool, p);
	fair_queue_init(&p->waiting, SIZE_MAX);
	list_init(&p->dials);
	list_init(&p->idle);
	(void)snprintf(p->address, sizeof(p->address), "%s", address);
	(void)map_put(&sh->lmtp_pools, bytes_of(p->address), p);
	return p;
}

void lmtp_lease_begin(struct lmtp_lease *lease, struct fe_shard *sh, const char *server, const char *address)
{
	struct lmtp_pool *p = find_or_add_pool(sh, address);

	if (strcmp(p->server, server) != 0)
		(void)snprintf(p->server, sizeof(p->server), "%s", server);
	lease->pool = p;
	fair_queue_push(&p->waiting, lease->recipient, &lease->in_queue);
	p->waiting_count++;
	review_pool_soon(p);
}

/* The owner may have given up because a dial hangs, so later leases must not depend on that dial. */
static void cancel_waiting_lease(struct lmtp_lease *lease)
{
	remove_waiting_lease(lease);
	abort_surplus_dials(lease->pool);
}

static void return_link(struct lmtp_link *l, bool is_clean)
{
	separate_link_and_lease(l);
	if (is_clean)
		add_idle_link(l);
	else
		fe_link_abort(&l->base);
}

void lmtp_lease_end(struct lmtp_lease *lease, bool is_clean)
{
	if (lease->pool == NULL)
		return;
	if (lease->link == NULL)
		cancel_waiting_lease(lease);
	else
		return_link(lease->link, is_clean);
	review_pool_soon(lease->pool);
	lease->pool = NULL;
}

void lmtp_pool_add_ready(struct lmtp_link *l)
{
	remove_dial(l);
	add_idle_link(l);
	review_pool_soon(l->pool);
}

static void report_lost_link(struct lmtp_lease *lease, const struct lmtp_link *l, const char *why)
{
	lease->pool = NULL;
	lease->is_shed = l->is_shed;
	lease->is_refused = l->is_refused;
	lease->events->on_lost(lease->arg, l->base.end, why);
}

/* Whether waiting leases can expect a link soon, although the backend accepts no further one. */
static bool has_working_links(const struct lmtp_pool *p)
{
	if (p->busy_count + p->dial_count == 0)
		return false;
	return loop_now_ms(p->shard->loop) < p->granted_ms + LMTP_STALLED_MS;
}

/* All waiting leases fail with the dial L, because each further batch of dials could take as long to fail. But a
 * backend that is only full continues to serve them through the links that it has accepted. */
static void handle_failed_dial(const struct lmtp_link *l, const char *why)
{
	struct lmtp_pool *p = l->pool;

	if (!list_is_empty(&p->idle))
		return;
	if (l->is_shed && has_working_links(p)) {
		p->full_until_ms = loop_now_ms(p->shard->loop) + REDIAL_WHEN_FULL_MS;
		return;
	}
	for (size_t left = p->waiting_count; left > 0 && p->waiting_count > 0; left--)
		report_lost_link(dequeue_lease(p), l, why);
	abort_surplus_dials(p);
}

void lmtp_pool_remove_lost(struct lmtp_link *l, const char *why)
{
	struct lmtp_lease *lease = l->lease;

	review_pool_soon(l->pool);
	if (lease != NULL) {
		separate_link_and_lease(l);
		report_lost_link(lease, l, why);
	} else if (l->base.state == LINK_READY) {
		remove_idle_link(l);
	} else {
		remove_dial(l);
		handle_failed_dial(l, why);
	}
}

void lmtp_pools_stop(struct fe_shard *sh)
{
	MAP_EACH (entry, &sh->lmtp_pools)
		review_pool_soon(entry.value);
}
