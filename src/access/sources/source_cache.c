/* source_cache.c - one lock guards the cache and the queues. A finished lookup never changes, so it is read without the
 * lock. Password checks have a queue of their own and leave one thread free, so guessing does not delay mail.
 * The domains take turns in it. */
#include "source_cache.h"

#include <openssl/rand.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>

#include "alloc.h"
#include "check_share.h"
#include "clock.h"
#include "groups_problems.h"
#include "list.h"
#include "log.h"
#include "map.h"
#include "secret_digest.h"
#include "thread.h"

#define MAX_CACHED 20000
#define MAX_NOT_FOUND_MS 5000
#define SOURCE_PROBE_MS 1000
#define SOURCE_STOP_MS 2000 /* how long a stop waits for the requests in progress */

struct source_lookup {
	struct fair_item in_queue;
	struct list in_list; /* among the finished lookups */
	unsigned references; /* the cache has one while the lookup is in its map, and so has a queue or thread */
	struct buffer key, name, password;
	enum source_subject subject;
	uint64_t began_ns, expires_ms;
	_Atomic enum lookup_state state;
	struct source_entry entry;
	struct fault why;
};

struct lookup_queue {
	struct fair_queue lookups;
	size_t count; /* of those that wait */
};

struct source_cache {
	const struct config *config;
	const struct source_driver *driver;
	uint8_t secret[32];
	pthread_t *threads;
	size_t thread_count;

	pthread_mutex_t lock;
	pthread_cond_t changed;
	struct map lookups;   /* by key */
	struct list finished; /* the oldest first */
	struct lookup_queue plain, passwords;
	size_t asking, ended; /* threads that wait for the source, and threads that have ended */
	bool is_down, is_probing, is_stopping;
	struct fault outage;
};

static void wipe_password(struct source_lookup *l)
{
	if (l->password.p != NULL)
		explicit_bzero(l->password.p, l->password.n);
	buffer_fini(&l->password);
}

static void unreference(struct source_lookup *l)
{
	if (--l->references > 0)
		return;
	wipe_password(l);
	buffer_fini(&l->key);
	buffer_fini(&l->name);
	source_entry_fini(&l->entry);
	free(l);
}

static void evict(struct source_cache *c, struct source_lookup *l)
{
	(void)map_take(&c->lookups, buffer_bytes(&l->key));
	if (l->state != LOOKUP_PENDING)
		list_remove(&l->in_list);
	unreference(l);
}

static void trim_cache(struct source_cache *c)
{
	const uint64_t now = clock_mono_ms();

	LIST_EACH(m, &c->finished)
	{
		struct source_lookup *l = LIST_OBJECT(m, struct source_lookup, in_list);

		if (c->lookups.n <= MAX_CACHED && l->expires_ms > now)
			break;
		evict(c, l);
	}
}

/* Publish the result of a lookup that has left its queue. Failures and wrong passwords are not kept. */
static void finish_lookup(struct source_cache *c, struct source_lookup *l, bool ok)
{
	const bool is_kept = ok && (l->password.n == 0 || l->entry.is_password_right);
	uint64_t lifetime_ms = config_number(c->config, "account_cache_s") * 1000;

	if (!source_entry_exists(&l->entry) && lifetime_ms > MAX_NOT_FOUND_MS)
		lifetime_ms = MAX_NOT_FOUND_MS;
	wipe_password(l);
	l->expires_ms = l->began_ns / 1000000 + lifetime_ms;
	l->state = ok ? LOOKUP_DONE : LOOKUP_FAILED;
	if (map_get(&c->lookups, buffer_bytes(&l->key)) == l) {
		list_push(&c->finished, &l->in_list);
		if (!is_kept) {
			(void)map_take(&c->lookups, buffer_bytes(&l->key));
			list_remove(&l->in_list);
			l->references--;
		}
	}
	unreference(l);
	trim_cache(c);
}

static struct source_lookup *dequeue_lookup(struct lookup_queue *q)
{
	q->count--;
	return LIST_OBJECT(fair_queue_take(&q->lookups), struct source_lookup, in_queue);
}

static void fail_queued(struct source_cache *c, struct lookup_queue *q)
{
	while (q->count > 0) {
		struct source_lookup *l = dequeue_lookup(q);

		fair_queue_remove(&q->lookups, &l->in_queue);
		l->why = c->outage;
		finish_lookup(c, l, false);
	}
}

/* WHY is NULL if the source is up. */
static void set_outage(struct source_cache *c, const struct fault *why)
{
	if (why == NULL) {
		log_event(LOG_INFO, "source.server.back", LOG_STR("source", c->driver->name));
		groups_problem_clear(c->driver->title, BYTES_NONE);
	} else {
		if (!c->is_down)
			log_event(LOG_ERROR, "source.server.down", LOG_STR("source", c->driver->name), LOG_FAULT(why));
		groups_problem_set(c->driver->title, BYTES_NONE, why, true);
		c->outage = *why;
		fail_queued(c, &c->plain);
		fail_queued(c, &c->passwords);
	}
	c->is_down = why != NULL;
}

/* A query that fails is one problem for all names. Each unusable entry is a problem of its own. */
static void report_lookup(const struct source_cache *c, struct source_lookup *l, bool ok)
{
	const uint8_t query[] = { '\0', (uint8_t)l->subject, l->password.n > 0 };
	const struct bytes name = buffer_bytes(&l->name);

	if (ok) {
		/* A lookup without a result cannot show that the columns or the bind are right. */
		if (source_entry_exists(&l->entry))
			groups_problem_clear(c->driver->title, bytes_make(query, sizeof(query)));
		if (name.n > 0)
			groups_problem_clear(c->driver->title, name);
	} else if (l->why.kind != FAULT_TRANSIENT) {
		const bool is_entry = l->why.kind == FAULT_CLIENT;

		if (is_entry)
			(void)fault_context(&l->why, "%.*s", BYTES_FMT(name));
		log_event(LOG_WARNING, "source.lookup.failed", LOG_BYTES("user", name), LOG_FAULT(&l->why));
		groups_problem_set(c->driver->title, is_entry ? name : bytes_make(query, sizeof(query)), &l->why,
		                   !is_entry);
	}
}

/* These two are called with the lock, and release it while they wait. */

static void run_lookup(struct source_cache *c, void *connection, struct lookup_queue *q)
{
	struct source_lookup *l = dequeue_lookup(q);
	const struct source_query query = { l->subject, buffer_bytes(&l->name), buffer_bytes(&l->password) };
	bool ok;

	c->asking++;
	(void)pthread_mutex_unlock(&c->lock);
	ok = source_fetch(c->config, connection, &query, &l->entry, &l->why);
	report_lookup(c, l, ok);
	(void)pthread_mutex_lock(&c->lock);
	c->asking--;
	fair_queue_remove(&q->lookups, &l->in_queue);
	if (!ok && l->why.kind == FAULT_TRANSIENT)
		set_outage(c, &l->why);
	finish_lookup(c, l, ok);
}

static void probe_until_up(struct source_cache *c, void *connection)
{
	c->is_probing = true;
	while (c->is_down && !c->is_stopping) {
		const struct timespec next = clock_deadline(SOURCE_PROBE_MS);
		struct fault why;
		bool is_up;

		c->asking++;
		(void)pthread_mutex_unlock(&c->lock);
		is_up = c->driver->is_up(connection, &why);
		(void)pthread_mutex_lock(&c->lock);
		c->asking--;
		set_outage(c, is_up ? NULL : &why);
		if (!is_up && !c->is_stopping)
			(void)pthread_cond_clockwait(&c->changed, &c->lock, CLOCK_MONOTONIC, &next);
	}
	c->is_probing = false;
}

static struct lookup_queue *next_queue(struct source_cache *c)
{
	if (c->passwords.count > 0 && c->passwords.lookups.active + 1 < c->thread_count &&
	    (c->plain.count == 0 || c->passwords.lookups.active <= c->plain.lookups.active))
		return &c->passwords;
	return c->plain.count > 0 ? &c->plain : NULL;
}

static void *serve_lookups(void *arg)
{
	struct source_cache *c = arg;
	void *connection = c->driver->open(c->config);

	(void)pthread_mutex_lock(&c->lock);
	while (!c->is_stopping) {
		struct lookup_queue *q = next_queue(c);

		if (c->is_down && !c->is_probing)
			probe_until_up(c, connection);
		else if (q != NULL)
			run_lookup(c, connection, q);
		else
			(void)pthread_cond_wait(&c->changed, &c->lock);
	}
	(void)pthread_mutex_unlock(&c->lock);
	c->driver->close(connection);
	(void)pthread_mutex_lock(&c->lock);
	c->ended++;
	(void)pthread_cond_broadcast(&c->changed);
	(void)pthread_mutex_unlock(&c->lock);
	return NULL;
}

void source_cache_key(const struct source_cache *c, const struct source_query *q, struct buffer *to)
{
	uint8_t digest[SECRET_DIGEST_SIZE];

	buffer_add_u8(to, (uint8_t)q->subject);
	buffer_add_bytes32(to, q->name);
	if (q->password.n == 0)
		return;
	secret_digest(c->secret, q->name, q->password, digest);
	buffer_add(to, bytes_make(digest, sizeof(digest)));
}

static struct source_lookup *begin_source_lookup(struct source_cache *c, const struct source_query *q, struct bytes key)
{
	struct lookup_queue *queue = q->password.n > 0 ? &c->passwords : &c->plain;
	const uint64_t share = q->password.n > 0 ? check_share_key(c->config, q->name, q->name) : 0;
	struct source_lookup *l = must_calloc(1, sizeof(*l));

	l->began_ns = clock_mono_ns();
	if (c->is_down || !check_share_has_room(&queue->lookups, queue->count, share)) {
		l->state = LOOKUP_FAILED;
		l->why = c->outage;
		if (!c->is_down)
			(void)fault_set(&l->why, FAULT_TRANSIENT, "%zu lookups are waiting already", queue->count);
		return l;
	}
	l->references = 2;
	l->subject = q->subject;
	buffer_add(&l->key, key);
	buffer_add(&l->name, q->name);
	buffer_add(&l->password, q->password);
	(void)map_put(&c->lookups, key, l);
	fair_queue_push(&queue->lookups, share, &l->in_queue);
	queue->count++;
	(void)pthread_cond_signal(&c->changed);
	return l;
}

struct source_lookup *source_cache_get(struct source_cache *c, const struct source_query *q, uint64_t since_ns)
{
	struct buffer key = { 0 };
	struct source_lookup *l;

	source_cache_key(c, q, &key);
	(void)pthread_mutex_lock(&c->lock);
	l = map_get(&c->lookups, buffer_bytes(&key));
	if (l != NULL && (l->began_ns < since_ns || (l->state != LOOKUP_PENDING && l->expires_ms <= clock_mono_ms()))) {
		evict(c, l);
		l = NULL;
	}
	if (l == NULL)
		l = begin_source_lookup(c, q, buffer_bytes(&key));
	l->references++;
	(void)pthread_mutex_unlock(&c->lock);
	buffer_fini(&key);
	return l;
}

void source_cache_release(struct source_cache *c, struct source_lookup *l)
{
	(void)pthread_mutex_lock(&c->lock);
	unreference(l);
	(void)pthread_mutex_unlock(&c->lock);
}

enum lookup_state source_lookup_result(const struct source_lookup *l, const struct source_entry **entry_r,
                                       struct fault *why)
{
	const enum lookup_state state = l->state;

	*entry_r = &l->entry;
	if (state == LOOKUP_FAILED)
		(void)fault_set(why, FAULT_TRANSIENT, "%s", l->why.what);
	return state;
}

uint64_t source_lookup_began_ns(const struct source_lookup *l)
{
	return l->began_ns;
}

struct source_cache *source_cache_open(const struct config *config, struct fault *why)
{
	const size_t count = (size_t)config_number(config, "account_source_threads");
	struct source_cache *c = must_calloc(1, sizeof(*c));
	bool ok = true;

	c->config = config;
	c->driver = source_driver_of(config);
	if (RAND_bytes(c->secret, sizeof(c->secret)) != 1)
		abort();
	(void)pthread_mutex_init(&c->lock, NULL);
	(void)pthread_cond_init(&c->changed, NULL);
	list_init(&c->finished);
	fair_queue_init(&c->plain.lookups, SIZE_MAX);
	fair_queue_init(&c->passwords.lookups, SIZE_MAX);
	c->threads = must_calloc(count, sizeof(*c->threads));
	(void)pthread_mutex_lock(&c->lock);
	while (c->thread_count < count &&
	       (ok = thread_start(&c->threads[c->thread_count], "source", serve_lookups, c, why)))
		c->thread_count++;
	(void)pthread_mutex_unlock(&c->lock);
	if (!ok)
		source_cache_close(&c);
	return c;
}

/* False: a thread still waits for the source. */
static bool stop_lookup_threads(struct source_cache *c)
{
	const struct timespec until = clock_deadline(SOURCE_STOP_MS);
	bool have_ended;

	(void)pthread_mutex_lock(&c->lock);
	c->is_stopping = true;
	fail_queued(c, &c->plain);
	fail_queued(c, &c->passwords);
	(void)pthread_cond_broadcast(&c->changed);
	while (c->ended < c->thread_count &&
	       pthread_cond_clockwait(&c->changed, &c->lock, CLOCK_MONOTONIC, &until) == 0)
		;
	while (c->ended + c->asking < c->thread_count)
		(void)pthread_cond_wait(&c->changed, &c->lock);
	have_ended = c->asking == 0;
	(void)pthread_mutex_unlock(&c->lock);
	for (size_t i = 0; i < c->thread_count; i++) {
		if (have_ended)
			(void)pthread_join(c->threads[i], NULL);
		else
			thread_abandon(c->threads[i]);
	}
	return have_ended;
}

void source_cache_close(struct source_cache **cp)
{
	struct source_cache *c = *cp;

	if (c == NULL)
		return;
	if (!stop_lookup_threads(c))
		return;
	*cp = NULL;
	LIST_EACH(m, &c->finished)
	{
		evict(c, LIST_OBJECT(m, struct source_lookup, in_list));
	}
	map_fini(&c->lookups);
	fair_queue_fini(&c->plain.lookups);
	fair_queue_fini(&c->passwords.lookups);
	(void)pthread_cond_destroy(&c->changed);
	(void)pthread_mutex_destroy(&c->lock);
	free(c->threads);
	free(c);
}
