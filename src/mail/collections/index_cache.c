/* index_cache.c - the indexes of collections. Those that nobody has open stay until their memory is needed. */
#include <pthread.h>
#include <stdlib.h>

#include "alloc.h"
#include "collection_private.h"

struct cached_index {
	struct resource_index index; /* first: resource_index_close() */
	pthread_mutex_t lock;        /* held while it is open; guards the index */
	mailbox_id_t mailbox;

	/* Guarded by the cache's lock. */
	unsigned users;
	size_t size;
	struct list in_unused;
};

static struct {
	pthread_mutex_t lock;
	struct map indexes;
	struct list unused; /* the most recently used is last */
	size_t size;
} index_cache = { .lock = PTHREAD_MUTEX_INITIALIZER, .unused = { &index_cache.unused, &index_cache.unused } };

static struct cached_index *hold_cached_index(mailbox_id_t mailbox)
{
	struct cached_index *x;

	(void)pthread_mutex_lock(&index_cache.lock);
	x = map_get_u64(&index_cache.indexes, mailbox);
	if (x == NULL) {
		x = must_calloc(1, sizeof(*x));
		x->mailbox = mailbox;
		resource_index_clear(&x->index);
		(void)pthread_mutex_init(&x->lock, NULL);
		list_init(&x->in_unused);
		(void)map_put_u64(&index_cache.indexes, mailbox, x);
	}
	x->users++;
	list_remove(&x->in_unused);
	(void)pthread_mutex_unlock(&index_cache.lock);
	return x;
}

static void free_cached_indexes(struct list *evicted)
{
	LIST_EACH(at, evicted)
	{
		struct cached_index *x = LIST_OBJECT(at, struct cached_index, in_unused);

		resource_index_clear(&x->index);
		(void)pthread_mutex_destroy(&x->lock);
		free(x);
	}
}

/* Unlock X. It stays in the cache even if it is larger than the limit. */
static void release_cached_index(struct cached_index *x, const struct config *cfg)
{
	const uint64_t max = config_number(cfg, "dav_cache");
	const size_t size = sizeof(*x) + x->index.size;
	struct list evicted;

	list_init(&evicted);
	(void)pthread_mutex_unlock(&x->lock);
	(void)pthread_mutex_lock(&index_cache.lock);
	index_cache.size += size - x->size;
	x->size = size;
	while (index_cache.size > max && !list_is_empty(&index_cache.unused)) {
		struct cached_index *old = LIST_OBJECT(list_shift(&index_cache.unused), struct cached_index, in_unused);

		(void)map_take_u64(&index_cache.indexes, old->mailbox);
		index_cache.size -= old->size;
		list_push(&evicted, &old->in_unused);
	}
	if (--x->users == 0)
		list_push(&index_cache.unused, &x->in_unused);
	(void)pthread_mutex_unlock(&index_cache.lock);
	free_cached_indexes(&evicted);
}

bool resource_index_open(struct mail_task *t, const struct collection *c, struct open_index *o_r, struct mail_error *e)
{
	struct cached_index *x = hold_cached_index(c->mailbox.id);

	(void)pthread_mutex_lock(&x->lock);
	o_r->index = &x->index;
	o_r->view = resource_index_follow(&x->index, t, c, &o_r->mailbox, e);
	if (o_r->view == NULL)
		release_cached_index(x, t->user.server->cfg);
	return o_r->view != NULL;
}

bool resource_index_close(struct mail_task *t, struct open_index *o, struct mail_error *e)
{
	release_cached_index((struct cached_index *)o->index, t->user.server->cfg);
	o->index = NULL;
	return collection_close_view(&o->view, e);
}
