/* ledger_cache.c - opening and closing ledgers. Those that nobody has open stay in memory until their space is needed.
 */
#include "ledger_cache.h"

#include <malloc.h>
#include <stdlib.h>
#include <string.h>

#include "clock.h"
#include "ledger_private.h"
#include "log.h"

#define MAX_FREED_LEDGER_BYTES (32u << 20)

struct cached_ledger {
	struct ledger_content content; /* first: cached_ledger_of() */
	struct ledger_storage storage;
	pthread_mutex_t lock;   /* held while it is open; guards the above and the next two */
	struct mail_task *task; /* which has it open */
	bool has_reported_damage;
	atomic_bool is_indexing; /* in the background */
	struct ledger_cache *cache;
	char *key, *root;

	/* Guarded by the cache's lock. */
	unsigned users;
	size_t size;
	struct list in_unused;
};

struct ledger_cache {
	pthread_mutex_t lock;
	struct map ledgers;
	struct list unused; /* the most recently used is last */
	size_t size;
	atomic_size_t freed; /* since memory was last returned */
};

struct background_indexing {
	struct mail_task task;
	struct cached_ledger *ledger; /* held; NULL: the job has ended */
};

static struct cached_ledger *cached_ledger_of(struct ledger *l)
{
	return (struct cached_ledger *)l;
}

struct ledger_cache *ledger_cache_new(void)
{
	struct ledger_cache *cache = must_calloc(1, sizeof(*cache));

	(void)pthread_mutex_init(&cache->lock, NULL);
	list_init(&cache->unused);
	return cache;
}

static void note_freed_memory(struct ledger_cache *cache, size_t bytes)
{
	if (bytes >= LARGE_LEDGER_BYTES)
		atomic_fetch_add(&cache->freed, bytes);
}

static void evict_ledger(struct ledger_cache *cache, struct cached_ledger *x)
{
	list_remove(&x->in_unused);
	(void)map_take(&cache->ledgers, bytes_of(x->key));
	cache->size -= x->size;
	note_freed_memory(cache, x->size);
	ledger_content_fini(&x->content);
	buffer_fini(&x->storage.head);
	(void)pthread_mutex_destroy(&x->lock);
	free(x->storage.viewer);
	free(x->key);
	free(x->root);
	free(x);
}

static struct cached_ledger *oldest_ledger(struct ledger_cache *cache)
{
	return LIST_OBJECT(cache->unused.next, struct cached_ledger, in_unused);
}

void ledger_cache_free(struct ledger_cache **cache)
{
	if (*cache == NULL)
		return;
	while (!list_is_empty(&(*cache)->unused))
		evict_ledger(*cache, oldest_ledger(*cache));
	map_fini(&(*cache)->ledgers);
	(void)pthread_mutex_destroy(&(*cache)->lock);
	free(*cache);
	*cache = NULL;
}

static struct cached_ledger *hold_ledger(struct ledger_cache *cache, struct bytes root, const char *viewer)
{
	char *key = must_printf("%s/%.*s", viewer, BYTES_FMT(root));
	struct cached_ledger *x;

	(void)pthread_mutex_lock(&cache->lock);
	x = map_get(&cache->ledgers, bytes_of(key));
	if (x == NULL) {
		x = must_calloc(1, sizeof(*x));
		x->cache = cache;
		x->key = must_strdup(key);
		x->root = bytes_to_str(root);
		x->storage.viewer = must_strdup(viewer);
		(void)pthread_mutex_init(&x->lock, NULL);
		list_init(&x->in_unused);
		(void)map_put(&cache->ledgers, bytes_of(key), x);
	}
	x->users++;
	list_remove(&x->in_unused);
	(void)pthread_mutex_unlock(&cache->lock);
	free(key);
	return x;
}

/* SIZE is 0 if it has not changed. The most recently used ledger stays, unless it would have to be loaded anyway,
 * or is larger than the cache and has an image. A lost page is remembered, so that the next use replaces the image. */
static void release_ledger(struct cached_ledger *x, size_t size, const struct config *cfg)
{
	struct ledger_cache *cache = x->cache;
	const uint64_t max = config_number(cfg, "jmap_cache");

	(void)pthread_mutex_lock(&cache->lock);
	if (size != 0) {
		cache->size += size - x->size;
		x->size = size;
	}
	if (--x->users == 0 && !x->content.l.pages.is_lost &&
	    (x->storage.mailbox == 0 ||
	     (x->size > max && x->storage.imaged_bytes > 0 && x->storage.number == x->content.number))) {
		evict_ledger(cache, x);
	} else {
		while (cache->size > max && !list_is_empty(&cache->unused))
			evict_ledger(cache, oldest_ledger(cache));
		if (x->users == 0)
			list_push(&cache->unused, &x->in_unused);
	}
	(void)pthread_mutex_unlock(&cache->lock);
	if (atomic_load(&cache->freed) > MAX_FREED_LEDGER_BYTES && atomic_exchange(&cache->freed, 0) > 0)
		(void)malloc_trim(0);
}

/* The mailbox that stores the ledgers of ROOT: that one, or else the first below it. */
static bool find_ledger_mailbox(struct store_view *v, struct bytes root, mailbox_id_t *mailbox_r, struct mail_error *e)
{
	struct buffer below = { 0 }, first = { 0 };
	struct mailbox m = { .id = 0 };
	enum store_result result = store_view_mailbox(v, root, &m, NULL);

	if (result == STORE_NO_MAILBOX) {
		buffer_addf(&below, "%.*s.", BYTES_FMT(root));
		if (mail_first_mailbox(v, buffer_bytes(&below), &first))
			result = store_view_mailbox(v, buffer_bytes(&first), &m, NULL);
	}
	buffer_fini(&below);
	buffer_fini(&first);
	*mailbox_r = m.id;
	if (result == STORE_OK && __builtin_popcount(store_view_partitions_below(v, root)) > 1)
		return mail_fail(e, MAIL_CANNOT, "the account is on several partitions; an administrator has to %s",
		                 names_is_user_root(root)
		                         ? "run `roost user gather`"
		                         : "move its folders to one with `roost user move --shared --partition`");
	return mail_store_succeeded(result, e);
}

/* After a failure to save, the next use loads what is stored. */
static bool save_cached_ledger(struct cached_ledger *x, bool may_compact, struct mail_error *e)
{
	if (ledger_save(&x->content, &x->storage, may_compact, x->task, e))
		return true;
	x->storage.mailbox = 0;
	return false;
}

static enum ledger_progress follow_and_save(struct cached_ledger *x, struct mail_error *e)
{
	const struct mail_user *u = &x->task->user;
	enum ledger_progress progress = LEDGER_FAILED;
	struct fault why, unreadable = { 0 };
	struct store_view *v = mail_view(u, &why);
	mailbox_id_t mailbox;

	if (v == NULL)
		(void)mail_fail_with(e, &why);
	else if (find_ledger_mailbox(v, bytes_of(x->root), &mailbox, e) &&
	         ledger_load(&x->content, &x->storage, v, mailbox, e))
		progress = ledger_follow(&x->content, u, v, bytes_of(x->root), &unreadable, e);
	store_view_close(&v);
	/* A stranger's ledger is not worth keeping, and one with too many keywords could never shrink. */
	if (progress == LEDGER_FAILED && (e->code == MAIL_LIMIT || (e->code == MAIL_NO_MAILBOX && x->storage.is_new)))
		x->storage.mailbox = 0;
	if (unreadable.kind != FAULT_NONE && !x->has_reported_damage)
		log_event(LOG_ERROR, "jmap.message.unreadable", LOG_STR("mbox", x->root), LOG_FAULT(&unreadable));
	x->has_reported_damage = unreadable.kind != FAULT_NONE;
	return progress != LEDGER_FAILED && save_cached_ledger(x, progress == LEDGER_FOLLOWED, e) ? progress
	                                                                                          : LEDGER_FAILED;
}

/* Each round is a task of its own, so those who already wait for the lock learn soon that they have to come back. */
static void index_one_round(void *arg)
{
	struct background_indexing *job = arg;
	struct cached_ledger *x = job->ledger;
	struct ledger *l = &x->content.l;
	struct mail_error e;

	(void)pthread_mutex_lock(&x->lock);
	x->task = &job->task;
	if (!atomic_load(&job->task.is_abandoned) && follow_and_save(x, &e) == LEDGER_HAS_MORE) {
		(void)pthread_mutex_unlock(&x->lock);
		return;
	}
	job->ledger = NULL;
	atomic_store(&x->is_indexing, false);
	ledger_close(&l);
}

static void continue_indexing(void *arg)
{
	struct background_indexing *job = arg;

	if (job->ledger != NULL) {
		atomic_store(&job->task.is_abandoned, job->task.shard->is_ending);
		mail_task_start(&job->task, index_one_round, continue_indexing, job);
		return;
	}
	mail_task_fini(&job->task);
	free(job);
}

static void start_background_indexing(struct mail_step *s, const struct mail_user *u, mail_done_fn *done)
{
	struct background_indexing *job = must_calloc(1, sizeof(*job));
	const struct cached_ledger *x = s->arg;

	(void)done;
	job->ledger = hold_ledger(x->cache, bytes_of(x->root), x->storage.viewer);
	atomic_store(&job->ledger->is_indexing, true);
	mail_task_init(&job->task, u->client->shard, u->names.user, x->task->via, "");
	continue_indexing(job);
	mail_step_end(s, NULL);
}

static bool fail_as_indexing(struct mail_error *e)
{
	return mail_fail(e, MAIL_INDEXING, "the account's mail is being indexed");
}

bool ledger_is_intact(const struct ledger *l, struct mail_error *e)
{
	return l == NULL || !l->pages.is_lost || fail_as_indexing(e);
}

static bool update_cached_ledger(struct cached_ledger *x, struct mail_error *e)
{
	const uint64_t until_ms = clock_mono_ms() + config_number(x->task->user.server->cfg, "jmap_index_wait_ms");
	struct mail_step step = { .start = start_background_indexing, .arg = x }, *steps = &step;
	enum ledger_progress progress;

	if (atomic_load(&x->is_indexing))
		return fail_as_indexing(e);
	do
		progress = follow_and_save(x, e);
	while (progress == LEDGER_HAS_MORE && clock_mono_ms() < until_ms);
	if (progress != LEDGER_HAS_MORE)
		return progress == LEDGER_FOLLOWED;
	(void)mail_task_run(x->task, &steps, 1);
	return fail_as_indexing(e);
}

bool ledger_update(struct ledger *l, struct mail_error *e)
{
	return ledger_is_intact(l, e) && update_cached_ledger(cached_ledger_of(l), e);
}

/* The name under which the ledger of U for the tree ROOT is stored, in A. */
static const char *ledger_viewer(const struct mail_user *u, struct bytes root, struct bytes user_id, struct arena *a)
{
	return names_is_inbox(&u->names, root, u->names.user) ? LEDGER_OWNER : arena_str(a, user_id);
}

bool ledger_exists(const struct mail_user *u, struct store_view *v, struct bytes root, struct bytes user_id)
{
	struct arena a = { 0 };
	struct mail_error e;
	mailbox_id_t mailbox;
	const bool exists = find_ledger_mailbox(v, root, &mailbox, &e) &&
	                    ledger_is_stored(v, mailbox, ledger_viewer(u, root, user_id, &a));

	arena_fini(&a);
	return exists;
}

struct ledger *ledger_open(struct mail_task *t, struct bytes root, struct bytes user_id, struct mail_error *e)
{
	const struct mail_server *server = t->user.server;
	struct cached_ledger *x = hold_ledger(server->ledgers, root, ledger_viewer(&t->user, root, user_id, &t->arena));
	struct ledger *l = &x->content.l;

	if (atomic_load(&x->is_indexing)) {
		release_ledger(x, 0, server->cfg);
		(void)fail_as_indexing(e);
		return NULL;
	}
	(void)pthread_mutex_lock(&x->lock);
	x->task = t;
	x->storage.stores = server->stores;
	if (!update_cached_ledger(x, e))
		ledger_close(&l);
	return l;
}

void ledger_close(struct ledger **l)
{
	struct cached_ledger *x = cached_ledger_of(*l);
	const struct config *cfg;
	size_t size;

	if (x == NULL)
		return;
	cfg = x->task->user.server->cfg;
	size = ledger_content_size(&x->content);
	if (size > config_number(cfg, "jmap_cache")) {
		const size_t before = size;

		ledger_drop_pages(&x->content.l.pages);
		size = ledger_content_size(&x->content);
		note_freed_memory(x->cache, before - size);
	}
	x->task = NULL;
	(void)pthread_mutex_unlock(&x->lock);
	release_ledger(x, size, cfg);
	*l = NULL;
}

bool ledger_track(struct ledger *l, const char *type, const struct ledger_item *items, size_t count,
                  struct mail_error *e)
{
	ledger_track_items(ledger_content(l), type, items, count);
	return save_cached_ledger(cached_ledger_of(l), false, e);
}
