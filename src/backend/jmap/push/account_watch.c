/* account_watch.c - a tree has a watcher (shard.h) for each of its mailboxes. They are listed on a pool thread, at
 * first and after each change of the tree's names. A report follows each listing, which covers what changed during it.
 */
#include "account_watch.h"

#include <stdlib.h>
#include <string.h>

#include "account.h"
#include "alloc.h"
#include "registry.h"

#define WATCH_DELAY_MS 10
#define MAX_LISTED_TREES 256 /* in one job */

struct watched_mailbox {
	struct watcher watcher;
	struct watched_tree *tree;
};

struct watched_tree {
	struct shard_watches *owner;
	struct list watchers;
	struct list in_due, in_unlisted;
	struct watched_mailbox *mailboxes;
	size_t mailbox_count;
	bool is_listed; /* at least once */
	char root[];
};

struct shard_watches {
	struct account_watches *all;
	struct shard *shard;
	struct map trees; /* by root */
	struct list due;  /* trees with a watcher that is due */
	struct list unlisted;
	struct watcher names;
	struct timer *timer; /* NULL while there are no trees */
	bool is_timer_running, is_listing;
};

struct account_watches {
	struct backend *backend;
	atomic_size_t tree_count;
	struct shard_watches of[];
};

static void schedule_tree(struct watched_tree *t, struct list *queue, struct list *link)
{
	struct shard_watches *s = t->owner;

	if (list_is_empty(link))
		list_push(queue, link);
	if (!s->is_timer_running)
		timer_start(s->timer, WATCH_DELAY_MS, 0);
	s->is_timer_running = true;
}

static void report_watcher_soon(struct account_watcher *w)
{
	w->is_due = true;
	if (w->tree->is_listed)
		schedule_tree(w->tree, &w->tree->owner->due, &w->tree->in_due);
}

static void report_tree_soon(struct watched_tree *t)
{
	LIST_EACH(m, &t->watchers)
	{
		report_watcher_soon(LIST_OBJECT(m, struct account_watcher, in_tree));
	}
}

static void list_tree_soon(struct watched_tree *t)
{
	schedule_tree(t, &t->owner->unlisted, &t->in_unlisted);
}

/* ---- changes ---- */

static void on_tree_mailbox_changed(struct watcher *w, mailbox_id_t mailbox, uint32_t what)
{
	struct watched_tree *t = LIST_OBJECT(w, struct watched_mailbox, watcher)->tree;

	if ((what & (STORE_CHANGE_DELETED | STORE_CHANGE_NAME)) != 0)
		list_tree_soon(t);
	else
		report_tree_soon(t);
}

static void on_mailbox_named(struct watcher *w, mailbox_id_t mailbox, uint32_t what)
{
	struct shard_watches *s = LIST_OBJECT(w, struct shard_watches, names);
	enum store_result result;
	struct map_iter it = { 0 };
	struct store_view *v;
	struct mailbox m;
	struct bytes root;
	void *t;

	if ((what & (STORE_CHANGE_CREATED | STORE_CHANGE_NAME)) == 0)
		return;
	v = backend_view(s->all->backend, NULL);
	result = v != NULL ? store_view_mailbox_by_id(v, mailbox, &m, NULL) : STORE_FAILED;
	if (result == STORE_OK && (t = map_get(&s->trees, names_top(m.name))) != NULL)
		list_tree_soon(t);
	while (result == STORE_FAILED && map_next(&s->trees, &it, &root, &t))
		list_tree_soon(t);
	store_view_close(&v);
}

static void on_user_subscribed(struct watcher *w, mailbox_id_t mailbox, uint32_t what)
{
	report_watcher_soon(LIST_OBJECT(w, struct account_watcher, subscriptions));
}

struct record_notice {
	struct shard_watches *watches;
	char root[]; /* empty: all trees */
};

static void report_changed_record(void *arg)
{
	struct record_notice *n = arg;
	struct map_iter it = { 0 };
	struct bytes key;
	void *t = map_get(&n->watches->trees, bytes_of(n->root));

	if (t != NULL)
		report_tree_soon(t);
	while (n->root[0] == '\0' && map_next(&n->watches->trees, &it, &key, &t))
		report_tree_soon(t);
	free(n);
}

/* The records of an account have its id at the start of their names. */
static bool find_root_of_record(struct backend *b, struct bytes key, struct buffer *root)
{
	const struct bytes id = bytes_sub(key, bytes_find(key, '/') + 1, ACCOUNT_ID_LENGTH);
	const struct names names = mail_names(&b->mail, BYTES_NONE, true);
	struct registry_txn *t = registry_read();
	struct account a;

	if (id.n == ACCOUNT_ID_LENGTH && account_by_id(t, id, &a))
		names_inbox(&names, bytes_of(a.name), root);
	registry_end(&t);
	return root->n > 0;
}

/* On the registry's thread. */
static void on_record_changed(void *arg, struct bytes key)
{
	struct account_watches *all = arg;
	struct buffer root = { 0 };

	if (all->tree_count == 0 || (key.n > 0 && !find_root_of_record(all->backend, key, &root)))
		return;
	for (size_t i = 0; i < all->backend->shard_count; i++) {
		struct record_notice *n = must_calloc(1, sizeof(*n) + root.n + 1);

		n->watches = &all->of[i];
		if (root.n > 0)
			memcpy(n->root, root.p, root.n);
		loop_post(all->of[i].shard->loop, report_changed_record, n);
	}
	buffer_fini(&root);
}

/* ---- listing ---- */

struct tree_listing {
	struct shard_watches *watches;
	size_t count;
	struct listed_tree {
		char *root;
		struct buffer ids;
		bool is_complete;
	} trees[MAX_LISTED_TREES];
};

static void list_watched_trees(void *arg)
{
	struct tree_listing *job = arg;

	for (struct listed_tree *t = job->trees; t < job->trees + job->count; t++) {
		const struct bytes root = bytes_of(t->root);
		struct view_names it;
		struct bytes name;
		mailbox_id_t id;
		struct store_view *v = backend_view(job->watches->all->backend, NULL);

		if (v == NULL)
			continue;
		/* The names that sort after the separator only begin like the root. */
		store_view_names(v, root, &it);
		while (view_names_next(&it, &name, &id) && (name.n == root.n || name.p[root.n] <= '.')) {
			if (names_is_in_tree(name, root))
				buffer_add(&t->ids, bytes_make(&id, sizeof(id)));
		}
		view_names_end(&it);
		t->is_complete = it.result == STORE_OK;
		store_view_close(&v);
	}
}

static void watch_tree_mailboxes(struct watched_tree *t, const mailbox_id_t *ids, size_t count)
{
	for (size_t i = 0; i < t->mailbox_count; i++)
		watcher_set(t->owner->shard, &t->mailboxes[i].watcher, 0);
	free(t->mailboxes);
	t->mailboxes = count > 0 ? must_calloc(count, sizeof(*t->mailboxes)) : NULL;
	t->mailbox_count = count;
	for (size_t i = 0; i < count; i++) {
		t->mailboxes[i] = (struct watched_mailbox){ .watcher.changed = on_tree_mailbox_changed, .tree = t };
		watcher_set(t->owner->shard, &t->mailboxes[i].watcher, ids[i]);
	}
}

static void start_tree_listing(struct shard_watches *s);

static void adopt_tree_listing(void *arg)
{
	struct tree_listing *job = arg;
	struct shard_watches *s = job->watches;

	for (struct listed_tree *listed = job->trees; listed < job->trees + job->count; listed++) {
		struct watched_tree *t = map_get(&s->trees, bytes_of(listed->root));

		if (t != NULL && !listed->is_complete) {
			list_tree_soon(t);
		} else if (t != NULL) {
			watch_tree_mailboxes(t, (const void *)listed->ids.p, listed->ids.n / sizeof(mailbox_id_t));
			t->is_listed = true;
			report_tree_soon(t);
		}
		free(listed->root);
		buffer_fini(&listed->ids);
	}
	free(job);
	s->is_listing = false;
	if (!s->is_timer_running)
		start_tree_listing(s);
}

static void start_tree_listing(struct shard_watches *s)
{
	struct tree_listing *job;

	if (s->is_listing || list_is_empty(&s->unlisted))
		return;
	job = must_calloc(1, sizeof(*job));
	job->watches = s;
	while (job->count < MAX_LISTED_TREES && !list_is_empty(&s->unlisted))
		job->trees[job->count++].root = must_strdup(
			LIST_OBJECT(list_shift(&s->unlisted), struct watched_tree, in_unlisted)->root);
	s->is_listing = true;
	loop_work(s->shard->loop, list_watched_trees, adopt_tree_listing, job);
}

static void report_due_trees(void *arg)
{
	struct shard_watches *s = arg;

	s->is_timer_running = false;
	start_tree_listing(s);
	while (!list_is_empty(&s->due)) {
		struct watched_tree *t = LIST_OBJECT(list_shift(&s->due), struct watched_tree, in_due);

		LIST_EACH(m, &t->watchers)
		{
			struct account_watcher *w = LIST_OBJECT(m, struct account_watcher, in_tree);

			if (w->is_due) {
				w->is_due = false;
				w->changed(w);
			}
		}
	}
}

/* ---- watchers ---- */

static struct watched_tree *new_watched_tree(struct shard_watches *s, struct bytes root)
{
	struct watched_tree *t = must_calloc(1, sizeof(*t) + root.n + 1);

	if (s->trees.n == 0) {
		s->timer = timer_new(s->shard->loop, report_due_trees, s);
		watcher_set(s->shard, &s->names, WATCH_LIST);
	}
	t->owner = s;
	memcpy(t->root, root.p, root.n);
	list_init(&t->watchers);
	list_init(&t->in_due);
	list_init(&t->in_unlisted);
	(void)map_put(&s->trees, root, t);
	s->all->tree_count++;
	list_tree_soon(t);
	return t;
}

static void free_watched_tree(struct watched_tree *t)
{
	struct shard_watches *s = t->owner;

	watch_tree_mailboxes(t, NULL, 0);
	list_remove(&t->in_due);
	list_remove(&t->in_unlisted);
	(void)map_take(&s->trees, bytes_of(t->root));
	s->all->tree_count--;
	free(t);
	if (s->trees.n == 0) {
		timer_free(&s->timer);
		s->is_timer_running = false;
		watcher_set(s->shard, &s->names, 0);
	}
}

void account_watcher_start(struct account_watcher *w, struct shard *shard, struct bytes root, struct bytes user)
{
	struct backend *b = backend_of(shard);
	struct shard_watches *s = &b->account_watches->of[shard - b->shards];

	w->tree = map_get(&s->trees, root);
	if (w->tree == NULL)
		w->tree = new_watched_tree(s, root);
	list_push(&w->tree->watchers, &w->in_tree);
	w->subscriptions.changed = on_user_subscribed;
	watcher_set(shard, &w->subscriptions, store_change_of_user(user));
	report_watcher_soon(w);
}

void account_watcher_stop(struct account_watcher *w)
{
	watcher_set(w->tree->owner->shard, &w->subscriptions, 0);
	list_remove(&w->in_tree);
	if (list_is_empty(&w->tree->watchers))
		free_watched_tree(w->tree);
	w->tree = NULL;
}

struct account_watches *account_watches_new(struct backend *b)
{
	struct account_watches *all = must_calloc(1, sizeof(*all) + b->shard_count * sizeof(all->of[0]));

	all->backend = b;
	for (size_t i = 0; i < b->shard_count; i++) {
		all->of[i] =
			(struct shard_watches){ .all = all, .shard = &b->shards[i], .names.changed = on_mailbox_named };
		list_init(&all->of[i].due);
		list_init(&all->of[i].unlisted);
	}
	registry_watch("", on_record_changed, all);
	return all;
}

void account_watches_free(struct account_watches **all)
{
	for (size_t i = 0; *all != NULL && i < (*all)->backend->shard_count; i++)
		map_fini(&(*all)->of[i].trees);
	free(*all);
	*all = NULL;
}
