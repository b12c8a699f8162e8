/* watchers.c - who on a shard watches which mailbox, and the way of changes from the writer to them. */
#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "alloc.h"
#include "mail_client.h"

struct watch {
	struct list watchers;
};

void shard_init(struct shard *s, struct mail_server *server, struct loop *loop)
{
	s->server = server;
	s->loop = loop;
	list_init(&s->changes);
	(void)pthread_mutex_init(&s->changes_lock, NULL);
}

void shard_fini(struct shard *s)
{
	assert(s->clients.n == 0 && s->watched.n == 0);
	map_fini(&s->clients);
	map_fini(&s->watched);
	(void)pthread_mutex_destroy(&s->changes_lock);
}

void watcher_set(struct shard *s, struct watcher *w, uint64_t key)
{
	struct watch *of;

	if (w->key == key)
		return;
	if (w->key != 0) {
		list_remove(&w->in_watch);
		of = map_get_u64(&s->watched, w->key);
		if (list_is_empty(&of->watchers)) {
			(void)map_take_u64(&s->watched, w->key);
			free(of);
		}
		atomic_fetch_sub(&s->watch_count, 1);
	}
	w->key = key;
	if (key == 0)
		return;
	of = map_get_u64(&s->watched, key);
	if (of == NULL) {
		of = must_alloc(sizeof(*of));
		list_init(&of->watchers);
		(void)map_put_u64(&s->watched, key, of);
	}
	list_push(&of->watchers, &w->in_watch);
	atomic_fetch_add(&s->watch_count, 1);
}

static void client_changed(struct watcher *w, mailbox_id_t mailbox, uint32_t what)
{
	struct client *c = LIST_OBJECT(w, struct client, watcher);

	(void)mailbox;
	c->class->changed(c, what);
}

void client_watch(struct client *c, mailbox_id_t mailbox)
{
	c->watcher.changed = client_changed;
	watcher_set(c->shard, &c->watcher, mailbox);
}

struct change_message {
	struct list in_shard;
	size_t n;
	struct store_change of[];
};

static void tell_watchers(struct shard *s, uint64_t key, const struct store_change *change)
{
	struct watch *of = map_get_u64(&s->watched, key);

	if (of == NULL)
		return;
	LIST_EACH(l, &of->watchers)
	{
		struct watcher *w = LIST_OBJECT(l, struct watcher, in_watch);

		w->changed(w, change->mailbox, change->what);
	}
}

static void tell_changes(struct shard *s, const struct change_message *m)
{
	const uint32_t of_list = STORE_CHANGE_CREATED | STORE_CHANGE_DELETED | STORE_CHANGE_NAME | STORE_CHANGE_ACL;

	for (size_t i = 0; i < m->n; i++) {
		tell_watchers(s, m->of[i].mailbox, &m->of[i]);
		if ((m->of[i].what & of_list) != 0)
			tell_watchers(s, WATCH_LIST, &m->of[i]);
	}
}

void shard_take_changes(struct shard *s)
{
	for (size_t n = atomic_load(&s->change_count); n > 0; n--) {
		struct change_message *m;

		(void)pthread_mutex_lock(&s->changes_lock);
		m = LIST_OBJECT(list_shift(&s->changes), struct change_message, in_shard);
		(void)pthread_mutex_unlock(&s->changes_lock);
		atomic_fetch_sub(&s->change_count, 1);
		tell_changes(s, m);
		free(m);
	}
}

static void changed_here(void *arg)
{
	shard_take_changes(arg);
}

void shard_changed(struct shard *s, size_t partition, const struct store_changes *changes)
{
	struct change_message *m;

	if (atomic_load(&s->watch_count) == 0 || changes->n == 0)
		return;
	m = must_alloc(sizeof(*m) + changes->n * sizeof(m->of[0]));
	list_init(&m->in_shard);
	m->n = changes->n;
	memcpy(m->of, changes->of, changes->n * sizeof(m->of[0]));
	for (size_t i = 0; i < m->n && m->of[i].mailbox < STORE_CHANGE_OF_SERVER; i++)
		m->of[i].mailbox = tagged(partition, m->of[i].mailbox);
	(void)pthread_mutex_lock(&s->changes_lock);
	list_push(&s->changes, &m->in_shard);
	(void)pthread_mutex_unlock(&s->changes_lock);
	atomic_fetch_add(&s->change_count, 1);
	loop_post(s->loop, changed_here, s);
}
