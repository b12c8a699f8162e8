/* client.c - the clients of a shard, and the ways of their requests to the writer's thread and back. */
#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "alloc.h"
#include "backend_private.h"
#include "clock.h"
#include "log.h"
#include "move_gate.h"
#include "move_source.h"
#include "routing.h"

struct watch {
	struct list watchers;
};

static struct shard *shard_of_loop(struct backend *b, const struct loop *loop)
{
	for (size_t i = 0; i < b->loops.count; i++) {
		if (b->shards[i].loop == loop)
			return &b->shards[i];
	}
	return NULL;
}

bool client_enter(struct client *c, struct backend *b, struct conn *conn)
{
	c->backend = b;
	c->conn = conn;
	c->id = conn_id(conn);
	c->shard = shard_of_loop(b, conn_loop(conn));
	assert(c->shard != NULL);
	(void)map_put_u64(&c->shard->clients, c->id, c);
	return !c->shard->is_ending;
}

void client_leave(struct client *c)
{
	client_watch(c, 0);
	move_source_left(c->backend->move_source, c->id);
	(void)map_take_u64(&c->shard->clients, c->id);
	c->conn = NULL;
}

struct store_view *backend_view(const struct backend *b, struct fault *why)
{
	return store_set_view(b->stores, why);
}

bool backend_may_serve(struct backend *b)
{
	const struct local_member *d;
	bool may;

	(void)pthread_rwlock_rdlock(&b->member_lock);
	d = atomic_load(&b->local_member);
	may = d != NULL && member_may_serve(d);
	(void)pthread_rwlock_unlock(&b->member_lock);
	return may;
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

static void submit(struct backend *b, size_t partition, struct member_request *r, bool is_of_move)
{
	struct local_member *d;

	(void)pthread_rwlock_rdlock(&b->member_lock);
	d = atomic_load(&b->local_member);
	if (!is_of_move && move_gate_keeps(b->move_gate, partition, r)) {
		/* It is done later, or elsewhere. */
	} else if (d != NULL && partition == PARTITION_NONE) {
		routing_submit(d, b->stores, r);
	} else if (d != NULL) {
		member_submit(d, partition, r);
	} else {
		r->answer = (struct intent_answer){ .result = STORE_NOT_MASTER };
		r->had_no_effect = true;
		loop_post(loop_current(), r->done, r->arg);
	}
	(void)pthread_rwlock_unlock(&b->member_lock);
}

void backend_submit(struct backend *b, struct member_request *r)
{
	submit(b, b->stores->count == 1 ? 0 : PARTITION_NONE, r, false);
}

void backend_submit_to(struct backend *b, size_t partition, struct member_request *r)
{
	submit(b, partition, r, false);
}

void backend_submit_moved(struct backend *b, size_t partition, struct member_request *r)
{
	submit(b, partition, r, true);
}

void backend_call_directory(struct backend *b, struct member_directory_request *r)
{
	struct local_member *d;

	(void)pthread_rwlock_rdlock(&b->member_lock);
	d = atomic_load(&b->local_member);
	if (d != NULL) {
		member_directory(d, r);
	} else {
		r->outcome = MUPDATE_OUTCOME_LOST;
		loop_post(loop_current(), r->done, r->arg);
	}
	(void)pthread_rwlock_unlock(&b->member_lock);
}

void backend_name_begin(struct backend *b, struct bytes name)
{
	struct local_member *d;

	(void)pthread_rwlock_rdlock(&b->member_lock);
	d = atomic_load(&b->local_member);
	if (d != NULL)
		member_name_begin(d, name);
	(void)pthread_rwlock_unlock(&b->member_lock);
}

void backend_name_end(struct backend *b, struct bytes name)
{
	struct local_member *d;

	(void)pthread_rwlock_rdlock(&b->member_lock);
	d = atomic_load(&b->local_member);
	if (d != NULL)
		member_name_end(d, name);
	(void)pthread_rwlock_unlock(&b->member_lock);
}

struct submission *submission_new(struct client *c)
{
	struct submission *s = must_calloc(1, sizeof(*s));

	s->shard = c->shard;
	s->client = c->id;
	s->began_ns = clock_mono_ns();
	return s;
}

void submission_free(struct submission *s)
{
	(void)inflight_set(&s->shard->backend->inflight, &s->share, 0);
	buffer_fini(&s->body);
	arena_fini(&s->arena);
	free(s);
}

void submission_answer(void *arg)
{
	struct submission *s = arg;
	struct client *c = map_get_u64(&s->shard->clients, s->client);

	if (c != NULL) {
		c->waiting--;
		if (c->class->committed != NULL)
			c->class->committed(c, s);
		s->answered(c, s);
	}
	submission_free(s);
}

struct operation_id client_next_operation(struct client *c)
{
	struct operation_id id = { .number = 0 };

	if (c->has_operation) {
		id = c->operation;
		c->operation.step++;
	}
	return id;
}

void client_submit(struct client *c, struct submission *s, submission_fn *answered)
{
	s->intent.operation = client_next_operation(c);
	if (s->intent.origin == NULL && s->intent.op != INTENT_STORE) /* flags are not traced */
		s->intent.origin = client_origin(c, &s->arena);
	s->answered = answered;
	s->request.intent = &s->intent;
	s->request.arena = &s->arena;
	s->request.done = submission_answer;
	s->request.arg = s;
	c->waiting++;
	backend_submit(c->backend, &s->request);
}

struct client_repair {
	struct member_repair repair;
	struct shard *shard;
	uint64_t client;
	client_told_fn *told;
};

/* loop_fn on the client's loop. */
static void repair_back(void *arg)
{
	struct client_repair *m = arg;
	struct client *c = map_get_u64(&m->shard->clients, m->client);

	if (c != NULL) {
		c->waiting--;
		m->told(c, m->repair.is_repaired);
	}
	free(m);
}

void client_repair(struct client *c, lsn_t lsn, client_told_fn *told)
{
	struct client_repair *m = must_calloc(1, sizeof(*m));
	struct local_member *d;

	*m = (struct client_repair){ { .lsn = untagged(lsn), .done = repair_back, .arg = m }, c->shard, c->id, told };
	c->waiting++;
	(void)pthread_rwlock_rdlock(&c->backend->member_lock);
	d = atomic_load(&c->backend->local_member);
	if (d != NULL)
		member_repair(d, partition_of(lsn), &m->repair);
	else
		loop_post(loop_current(), repair_back, m);
	(void)pthread_rwlock_unlock(&c->backend->member_lock);
}

struct client_working {
	struct shard *shard;
	uint64_t client;
	loop_fn *fn;
	client_worked_fn *told;
	void *arg;
};

/* loop_fn on a pool thread. */
static void working(void *arg)
{
	const struct client_working *w = arg;

	w->fn(w->arg);
}

/* loop_fn on the client's loop. */
static void worked(void *arg)
{
	struct client_working *w = arg;
	struct client *c = map_get_u64(&w->shard->clients, w->client);

	if (c != NULL)
		c->waiting--;
	w->told(c, w->arg);
	free(w);
}

void client_work(struct client *c, loop_fn *fn, client_worked_fn *told, void *arg)
{
	struct client_working *w = must_alloc(sizeof(*w));

	*w = (struct client_working){ c->shard, c->id, fn, told, arg };
	c->waiting++;
	loop_work(c->shard->loop, working, worked, w);
}

void shard_init(struct shard *s, struct backend *b, struct loop *loop)
{
	s->backend = b;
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

struct notice_message {
	struct shard *shard;
	enum notice why;
};

static void notice_here(void *arg)
{
	struct notice_message *m = arg;
	struct map_iter it = { 0 };
	struct bytes key;
	void *client;

	if (m->why == NOTICE_STOPPING)
		m->shard->is_ending = true;
	/* A shutdown notice closes a connection; the client leaves only when on_closed comes from the loop. */
	while (map_next(&m->shard->clients, &it, &key, &client)) {
		struct client *c = client;

		c->class->notice(c, m->why);
	}
	free(m);
}

void shard_notice(struct shard *s, enum notice why)
{
	struct notice_message *m = must_alloc(sizeof(*m));

	*m = (struct notice_message){ s, why };
	loop_post(s->loop, notice_here, m);
}

struct end_message {
	struct shard *shard;
	char *user;
};

static void end_user_here(void *arg)
{
	struct end_message *m = arg;
	struct map_iter it = { 0 };
	struct bytes key;
	void *client;

	while (map_next(&m->shard->clients, &it, &key, &client)) {
		struct client *c = client;
		const char *user = c->class->user == NULL ? NULL : c->class->user(c);

		if (user != NULL && strcmp(user, m->user) == 0)
			c->class->notice(c, NOTICE_USER);
	}
	free(m->user);
	free(m);
}

void backend_end_user(struct backend *b, struct bytes user)
{
	for (size_t i = 0; i < b->shard_count; i++) {
		struct end_message *m = must_alloc(sizeof(*m));

		*m = (struct end_message){ &b->shards[i], bytes_to_str(user) };
		loop_post(b->shards[i].loop, end_user_here, m);
	}
}

struct moved_message {
	struct shard *shard;
	char *user;
	size_t count;
	mailbox_id_t ids[]; /* ascending */
};

static int compare_ids(const void *a, const void *b)
{
	const mailbox_id_t *x = a, *y = b;

	return *x < *y ? -1 : *x > *y;
}

static void end_moved_here(void *arg)
{
	struct moved_message *m = arg;
	struct map_iter it = { 0 };
	struct bytes key;
	void *client;

	while (map_next(&m->shard->clients, &it, &key, &client)) {
		struct client *c = client;
		const char *user = c->class->user == NULL ? NULL : c->class->user(c);
		mailbox_id_t selected = c->watcher.key;

		if ((user != NULL && strcmp(user, m->user) == 0) ||
		    (selected != 0 && bsearch(&selected, m->ids, m->count, sizeof(selected), compare_ids) != NULL))
			c->class->notice(c, NOTICE_NOT_MASTER);
	}
	free(m->user);
	free(m);
}

void backend_end_moved(struct backend *b, const char *user, const mailbox_id_t *ids, size_t count)
{
	for (size_t i = 0; i < b->shard_count; i++) {
		struct moved_message *m = must_alloc(sizeof(*m) + count * sizeof(m->ids[0]));

		m->shard = &b->shards[i];
		m->user = must_strdup(user);
		m->count = count;
		memcpy(m->ids, ids, count * sizeof(m->ids[0]));
		qsort(m->ids, count, sizeof(m->ids[0]), compare_ids);
		loop_post(b->shards[i].loop, end_moved_here, m);
	}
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

void client_over_quota(const struct client *c, const char *protocol, const char *user, struct bytes mailbox)
{
	atomic_fetch_add(&c->backend->counters.over_quota, 1);
	log_event(LOG_DEBUG, "backend.quota.exceeded", LOG_STR("protocol", protocol), LOG_U64("conn", c->id),
	          LOG_STR("user", user), LOG_BYTES("mbox", mailbox));
}
