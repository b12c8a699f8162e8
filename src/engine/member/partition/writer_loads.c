/* writer_loads.c - requests wait in one queue, in the order of their arrival. All of them load concurrently. */
#include "writer_loads.h"

#include <stdlib.h>

#include "alloc.h"
#include "intent_prefetch.h"
#include "pool.h"
#include "turn.h"
#include "view_find.h"
#include "writer.h"

#define BUSY_TICKS_PER_LOCK 200

struct held_request {
	struct list in_queue;
	struct member_partition *partition;
	struct member_request *request; /* NULL: it was withdrawn while it was loading */
	struct writer_load load;
};

struct writer_loads {
	struct list queue; /* struct held_request */
	struct writer_load digest, entries, deleted;
	lsn_t tick_lsn; /* applied at the last tick */
	unsigned ticks;
};

void writer_loads_open(struct member_partition *p)
{
	struct writer_loads *l = p->loads = must_calloc(1, sizeof(*l));

	list_init(&l->queue);
}

void writer_loads_free(struct member_partition *p)
{
	free(p->loads);
	p->loads = NULL;
}

/* Pages that commits keep rewriting stay in memory without a lock. */
void writer_loads_tick(struct member_partition *p)
{
	struct writer_loads *l = p->loads;
	const lsn_t applied = store_applied_lsn(p->store);

	if (l->ticks++ % BUSY_TICKS_PER_LOCK == 0 || applied == l->tick_lsn)
		prefetch_lock_roots(p->store);
	l->tick_lsn = applied;
}

/* loop_fn on a pool thread. */
static void run_load(void *arg)
{
	prefetch_load(((struct writer_load *)arg)->misses);
}

static void end_load(void *arg)
{
	struct writer_load *load = arg;

	prefetch_free(&load->misses);
	if (load->loaded != NULL)
		load->loaded(load->arg);
}

/* Without a view the store has failed, which the next access reports. */
static bool begin_probing(struct member_partition *p, struct prefetch *prefetch_r)
{
	struct fault why;

	*prefetch_r = (struct prefetch){ .view = store_view_open(p->store, &why) };
	return prefetch_r->view != NULL;
}

static bool start_load(struct writer_load *load, struct prefetch *prefetch, struct bytes owner)
{
	load->misses = prefetch_end(prefetch, &load->rounds);
	store_view_close(&prefetch->view);
	if (load->misses != NULL)
		(void)pool_run(loop_current(), POOL_READ, owner, run_load, end_load, load);
	return load->misses != NULL;
}

bool writer_load_start(struct writer_load *load, struct prefetch *prefetch)
{
	return start_load(load, prefetch, BYTES_NONE);
}

/* ---- requests ---- */

static void probe_request(struct held_request *h)
{
	struct intent *in = h->request->intent;
	const bool has_user = in->origin != NULL && in->origin->user.n > 0;
	struct prefetch prefetch;

	if (!begin_probing(h->partition, &prefetch))
		return;
	intent_prefetch(&prefetch, in);
	(void)start_load(&h->load, &prefetch,
	                 has_user ? in->origin->user : bytes_make(&in->session, sizeof(in->session)));
}

static bool must_follow(const struct writer_loads *l, const struct held_request *h)
{
	const struct intent *in = h->request->intent;
	const bool follows_all = in->session == 0 || in->op == INTENT_BARRIER;

	for (const struct list *at = h->in_queue.prev; at != &l->queue; at = at->prev) {
		if (follows_all ||
		    LIST_OBJECT(at, struct held_request, in_queue)->request->intent->session == in->session)
			return true;
	}
	return false;
}

/* Move H to READY if it need not wait. */
static void release_request(struct writer_loads *l, struct held_request *h, struct list *ready)
{
	if (h->load.misses != NULL || must_follow(l, h))
		return;
	list_remove(&h->in_queue);
	list_push(ready, &h->request->waiting);
	free(h);
}

static void request_loaded(void *arg)
{
	struct held_request *h = arg;
	struct member_partition *p = h->partition;
	struct list ready;

	if (h->request == NULL) {
		free(h);
		return;
	}
	probe_request(h);
	if (h->load.misses != NULL)
		return;
	list_init(&ready);
	for (struct list *at = &h->in_queue, *next; at != &p->loads->queue; at = next) {
		next = at->next;
		release_request(p->loads, LIST_OBJECT(at, struct held_request, in_queue), &ready);
	}
	turn_submit(p, &ready);
}

void writer_loads_submit(struct member_partition *p, struct member_request *request)
{
	struct held_request *h = must_alloc(sizeof(*h));
	struct list ready;

	*h = (struct held_request){ .request = request,
		                    .partition = p,
		                    .load = { .loaded = request_loaded, .arg = h } };
	list_push(&p->loads->queue, &h->in_queue);
	list_init(&ready);
	probe_request(h);
	release_request(p->loads, h, &ready);
	turn_submit(p, &ready);
}

void writer_loads_withdraw(struct member_partition *p, struct list *to)
{
	struct list *at;

	while ((at = list_shift(&p->loads->queue)) != NULL) {
		struct held_request *h = LIST_OBJECT(at, struct held_request, in_queue);

		list_push(to, &h->request->waiting);
		h->request = NULL;
		if (h->load.misses == NULL)
			free(h);
	}
}

/* ---- digests and entries ---- */

bool writer_loads_digest(struct member_partition *p)
{
	struct writer_load *load = &p->loads->digest;
	struct prefetch prefetch;

	if (load->misses != NULL)
		return false;
	if (!begin_probing(p, &prefetch))
		return true;
	prefetch_commit(&prefetch);
	prefetch_digest(&prefetch);
	return !writer_load_start(load, &prefetch);
}

bool writer_loads_deleted(struct member_partition *p)
{
	struct writer_load *load = &p->loads->deleted;
	struct prefetch prefetch;

	if (load->misses != NULL)
		return false;
	if (!begin_probing(p, &prefetch))
		return true;
	prefetch_deleted(&prefetch);
	return !writer_load_start(load, &prefetch);
}

bool writer_loads_entries(struct member_partition *p, lsn_t lsn, loop_fn *loaded)
{
	struct writer_load *load = &p->loads->entries;
	struct prefetch prefetch;

	if (!begin_probing(p, &prefetch))
		return true;
	load->loaded = loaded;
	load->arg = p;
	prefetch_entries(&prefetch, lsn);
	return !writer_load_start(load, &prefetch);
}
