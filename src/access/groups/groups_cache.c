/* groups_cache.c - the cache and its thread. Users without an answer are looked up before renewals and retries.
 *
 * When a lookup gets no answer, the source is probed. If the probe fails too, the source is down: lookups pause until a
 * probe succeeds. Any other failure belongs to one user, who is retried with a growing delay.
 *
 * Groups are renewed when they expire, whether they are in use or not. Callers cannot wait, so the first request after
 * a long silence would otherwise get rights that have ended. After a week without use they are forgotten. */
#include "groups_cache.h"

#include <pthread.h>
#include <stdlib.h>

#include "alloc.h"
#include "clock.h"
#include "list.h"
#include "log.h"
#include "map.h"
#include "thread.h"
#include "user_name.h"

#define PROBE_MS 2000
#define SCAN_MS 1000 /* how often entries are checked for a due retry or renewal */
#define END_MS 500
#define UNKNOWN_LOGIN_MS 10000 /* a new account must work soon, even if it was tried too early */
#define RECENT_MS 5000
#define ABANDONED_MS 1000 /* a client that waits for its name asks far more often */
/* Above this number, entries that have been idle for IDLE_MS are dropped. Anybody can cause an entry for a login, so
 * those are dropped however recent they are, beginning with names that were not found and that no client waits for. */
#define MAX_ENTRIES 20000
#define IDLE_MS 3600000
#define FORGET_MS (7 * 24 * IDLE_MS)

struct cache_entry {
	struct list in_queue, by_use, in_failed, in_renewals;
	char *user;
	struct buffer id, key; /* see groups_cache_set_owner() */
	struct buffer answer;
	bool is_known;
	uint64_t answered_ms, expires_ms, used_ms, retry_ms, renewal_ms;
	unsigned failures; /* in a row */
	char *error;       /* owned; NULL without failures */
};

struct groups_cache {
	const struct config *config;
	const struct groups_source *source;
	pthread_t thread;
	uint64_t timeout_ms;

	pthread_mutex_t lock; /* guards all below */
	pthread_cond_t changed;
	struct map entries; /* by user */
	struct list urgent, background, failed;
	struct list renewals;        /* by ascending renewal_ms */
	struct list by_use, unfound; /* each entry is in one of them, least recently used first */
	struct cache_entry *current; /* the thread is looking it up */
	bool is_current_outdated;    /* its owner has changed meanwhile */
	uint64_t scan_ms;
	bool has_answered;
	unsigned failed_users; /* since the last answer */
	struct fault outage;
	bool is_down, is_stopping, has_ended;
	bool is_reported; /* groups.source.failed was logged, and groups.source.back is still to come */
};

static void enqueue(struct groups_cache *c, struct cache_entry *e, bool is_urgent)
{
	if (e == c->current || !list_is_empty(&e->in_queue))
		return;
	list_push(is_urgent ? &c->urgent : &c->background, &e->in_queue);
	(void)pthread_cond_broadcast(&c->changed);
}

static void clear_failures(struct groups_cache *c, struct cache_entry *e)
{
	if (e->failures > 0)
		groups_problem_clear(c->source->name, bytes_of(e->user));
	list_remove(&e->in_failed);
	free(e->error);
	e->error = NULL;
	e->failures = 0;
	e->retry_ms = 0;
}

static void drop_entry(struct groups_cache *c, struct cache_entry *e)
{
	clear_failures(c, e);
	list_remove(&e->in_queue);
	list_remove(&e->in_renewals);
	list_remove(&e->by_use);
	(void)map_take(&c->entries, bytes_of(e->user));
	buffer_fini(&e->id);
	buffer_fini(&e->key);
	buffer_fini(&e->answer);
	free(e->user);
	free(e);
}

static void make_room(struct groups_cache *c, struct list *entries, uint64_t idle_ms, uint64_t now)
{
	LIST_EACH(link, entries)
	{
		struct cache_entry *e = LIST_OBJECT(link, struct cache_entry, by_use);

		if (c->entries.n < MAX_ENTRIES || now - e->used_ms < idle_ms)
			return;
		if (e != c->current)
			drop_entry(c, e);
	}
}

static void file_by_use(struct groups_cache *c, struct cache_entry *e)
{
	list_remove(&e->by_use);
	list_push(c->source->is_for_logins && e->answer.n == 0 ? &c->unfound : &c->by_use, &e->by_use);
}

static struct cache_entry *use_entry(struct groups_cache *c, struct bytes user, uint64_t now)
{
	char *name = NULL;
	struct cache_entry *e = map_get(&c->entries, user);

	if (e == NULL) {
		/* Entries are dropped by their name as a string, which ends at a NUL. */
		name = bytes_to_str(user);
		e = map_get(&c->entries, bytes_of(name));
	}
	if (e == NULL) {
		make_room(c, &c->unfound, ABANDONED_MS, now);
		make_room(c, &c->by_use, c->source->is_for_logins ? 0 : IDLE_MS, now);
		e = must_calloc(1, sizeof(*e));
		e->user = must_strdup(name);
		list_init(&e->in_queue);
		list_init(&e->by_use);
		list_init(&e->in_failed);
		list_init(&e->in_renewals);
		(void)map_put(&c->entries, bytes_of(name), e);
	}
	free(name);
	e->used_ms = now;
	file_by_use(c, e);
	return e;
}

static void change_owner(struct groups_cache *c, struct cache_entry *e, struct bytes id, struct bytes key)
{
	/* A user who gets an account, or whose account is bound, keeps the groups. */
	const bool is_same_user = e->key.n == 0 && (e->id.n == 0 ? key.n == 0 : bytes_equal(buffer_bytes(&e->id), id));

	buffer_clear(&e->id);
	buffer_add(&e->id, id);
	buffer_clear(&e->key);
	buffer_add(&e->key, key);
	if (is_same_user && key.n == 0)
		return;
	clear_failures(c, e);
	e->is_known = e->is_known && is_same_user;
	e->expires_ms = 0;
	c->is_current_outdated = c->is_current_outdated || e == c->current;
}

void groups_cache_set_owner(struct groups_cache *c, struct bytes user, const char *id, const char *key)
{
	struct cache_entry *e;

	(void)pthread_mutex_lock(&c->lock);
	e = use_entry(c, user, clock_mono_ms());
	if (!bytes_equal_str(buffer_bytes(&e->id), id) || !bytes_equal_str(buffer_bytes(&e->key), key))
		change_owner(c, e, bytes_of(id), bytes_of(key));
	(void)pthread_mutex_unlock(&c->lock);
}

enum cache_state groups_cache_get(struct groups_cache *c, struct bytes user, groups_cache_fn *use, void *arg,
                                  struct fault *why)
{
	enum cache_state state = CACHE_PENDING;
	struct cache_entry *e;
	uint64_t now;

	(void)pthread_mutex_lock(&c->lock);
	now = clock_mono_ms();
	e = use_entry(c, user, now);
	if (e->is_known && (now < e->expires_ms || !c->source->is_for_logins)) {
		state = CACHE_KNOWN;
		if (use != NULL)
			use(arg, buffer_bytes(&e->answer));
	} else if (c->is_down || e->failures > 0) {
		state = CACHE_FAILED;
		(void)fault_set(why, FAULT_TRANSIENT, "%s", c->is_down ? c->outage.what : e->error);
	}
	if (now >= e->expires_ms && now >= e->retry_ms)
		enqueue(c, e, state != CACHE_KNOWN && e->failures == 0);
	(void)pthread_mutex_unlock(&c->lock);
	return state;
}

bool groups_cache_renews_alias(struct groups_cache *c, struct bytes login)
{
	struct cache_entry *e;
	bool renews;

	(void)pthread_mutex_lock(&c->lock);
	e = use_entry(c, login, clock_mono_ms());
	renews = e->answer.n > 0 && !user_name_same(c->config, buffer_bytes(&e->answer), login) &&
	         e->used_ms - e->answered_ms > RECENT_MS && !c->is_down && e->failures == 0;
	if (renews)
		enqueue(c, e, true);
	(void)pthread_mutex_unlock(&c->lock);
	return renews;
}

/* ---- the thread; each function is called with the lock held ---- */

static void report_failure(struct groups_cache *c, const struct fault *why)
{
	if (!c->is_reported)
		log_event(LOG_WARNING, "groups.source.failed", LOG_STR("source", c->source->name), LOG_FAULT(why));
	c->is_reported = true;
}

static void report_recovery(struct groups_cache *c)
{
	if (c->is_reported)
		log_event(LOG_INFO, "groups.source.back", LOG_STR("source", c->source->name));
	c->is_reported = false;
}

static void note_answer(struct groups_cache *c, struct cache_entry *e, struct bytes answer)
{
	const bool is_unknown_login = c->source->is_for_logins && answer.n == 0;

	c->has_answered = true;
	c->failed_users = 0;
	report_recovery(c);
	clear_failures(c, e);
	buffer_fini(&e->answer);
	buffer_add(&e->answer, answer);
	file_by_use(c, e);
	e->is_known = true;
	e->answered_ms = clock_mono_ms();
	e->expires_ms = e->answered_ms +
	                (is_unknown_login && c->timeout_ms > UNKNOWN_LOGIN_MS ? UNKNOWN_LOGIN_MS : c->timeout_ms);
}

static void note_failure(struct groups_cache *c, struct cache_entry *e, struct bytes partial, const struct fault *why)
{
	if (e->failures++ == 0) {
		log_event(LOG_WARNING, "groups.lookup.failed", LOG_STR("source", c->source->name),
		          LOG_STR("user", e->user), LOG_FAULT(why));
		list_push(&c->failed, &e->in_failed);
		c->failed_users++;
		/* The system cannot be probed, and an LDAP server may pass the probe while its database hangs. */
		if (why->kind == FAULT_TRANSIENT)
			report_failure(c, why);
	}
	/* If no lookup succeeds, the cause is likely to affect everybody, as a mistyped base does. */
	groups_problem_set(c->source->name, bytes_of(e->user), why,
	                   c->source->is_for_logins && (!c->has_answered || c->failed_users > 1));
	free(e->error);
	e->error = must_strdup(why->what);
	e->retry_ms = clock_mono_ms() + groups_retry_delay_ms(e->failures);
	/* Such an error lasts. An old answer would hide a new membership, and mail that waited would expire. */
	if (why->kind == FAULT_OPERATOR) {
		e->is_known = !c->source->is_for_logins;
		e->expires_ms = 0;
		buffer_clear(&e->answer);
		buffer_add(&e->answer, partial.n > 0 ? partial : BYTES_LIT(GROUPS_PARTIAL));
	}
}

static bool probe_source(struct groups_cache *c, void *own)
{
	bool is_up;

	(void)pthread_mutex_unlock(&c->lock);
	is_up = c->source->is_up(own);
	(void)pthread_mutex_lock(&c->lock);
	return is_up;
}

/* After a lookup without an answer. False: the source is up. True: it was down, and is back or no longer needed. */
static bool sit_out_outage(struct groups_cache *c, void *own, const struct fault *why)
{
	c->outage = *why;
	c->is_down = true;
	if (c->is_stopping || probe_source(c, own)) {
		c->is_down = false;
		return c->is_stopping;
	}
	report_failure(c, why);
	do {
		const struct timespec until = clock_deadline(PROBE_MS);

		groups_problem_set(c->source->name, BYTES_NONE, why, c->source->is_for_logins);
		while (!c->is_stopping && pthread_cond_timedwait(&c->changed, &c->lock, &until) == 0)
			;
	} while (!c->is_stopping && !probe_source(c, own));
	c->is_down = false;
	groups_problem_clear(c->source->name, BYTES_NONE);
	if (!c->is_stopping)
		report_recovery(c);
	return true;
}

/* Unknown groups give no rights, and a login name is not used after its expiry, so these need no renewal. */
static void schedule_renewal(struct groups_cache *c, struct cache_entry *e)
{
	list_remove(&e->in_renewals);
	if (c->source->is_for_logins || !e->is_known || bytes_equal_str(buffer_bytes(&e->answer), GROUPS_PARTIAL))
		return;
	e->renewal_ms = clock_mono_ms() + c->timeout_ms;
	list_push(&c->renewals, &e->in_renewals);
}

static void queue_renewals(struct groups_cache *c)
{
	const uint64_t now = clock_mono_ms();

	LIST_EACH(link, &c->renewals)
	{
		struct cache_entry *e = LIST_OBJECT(link, struct cache_entry, in_renewals);

		if (now < e->renewal_ms)
			return;
		list_remove(link);
		if (now - e->used_ms >= FORGET_MS)
			drop_entry(c, e);
		else
			enqueue(c, e, false);
	}
}

static void look_up(struct groups_cache *c, void *own, struct cache_entry *e)
{
	struct buffer key = { 0 }, answer = { 0 };
	struct fault why;
	bool ok, was_down;

	/* Clients that name somebody and hang up must not delay those that wait. */
	if (c->source->is_for_logins && e->failures == 0 && clock_mono_ms() - e->used_ms > ABANDONED_MS)
		return;
	c->current = e;
	c->is_current_outdated = false;
	buffer_add(&key, buffer_bytes(&e->key));
	(void)pthread_mutex_unlock(&c->lock);
	ok = key.n > 0 && c->source->find_bound != NULL
	             ? c->source->find_bound(own, bytes_of(e->user), buffer_bytes(&key), &answer, &why)
	             : c->source->find(own, bytes_of(e->user), &answer, &why);
	(void)pthread_mutex_lock(&c->lock);
	was_down = !ok && why.kind == FAULT_TRANSIENT && c->source->is_up != NULL && sit_out_outage(c, own, &why);
	c->current = NULL;
	if (was_down || c->is_current_outdated)
		enqueue(c, e, !e->is_known || c->source->is_for_logins);
	else if (ok)
		note_answer(c, e, buffer_bytes(&answer));
	else if (!c->is_stopping)
		note_failure(c, e, buffer_bytes(&answer), &why);
	schedule_renewal(c, e);
	buffer_fini(&key);
	buffer_fini(&answer);
}

/* Retries do not wait for the user, so that the status shows when an error is repaired. */
static void queue_retries(struct groups_cache *c)
{
	const uint64_t now = clock_mono_ms();

	if (now < c->scan_ms)
		return;
	c->scan_ms = now + SCAN_MS;
	LIST_EACH(link, &c->failed)
	{
		struct cache_entry *e = LIST_OBJECT(link, struct cache_entry, in_failed);

		if (now - e->used_ms >= IDLE_MS)
			clear_failures(c, e);
		else if (now >= e->retry_ms)
			enqueue(c, e, false);
	}
}

static void *run_cache(void *arg)
{
	struct groups_cache *c = arg;
	void *own = c->source->open != NULL ? c->source->open(c->config) : NULL;

	(void)pthread_mutex_lock(&c->lock);
	while (!c->is_stopping) {
		const struct timespec until = clock_deadline(SCAN_MS);
		struct list *next;

		queue_retries(c);
		queue_renewals(c);
		next = list_shift(list_is_empty(&c->urgent) ? &c->background : &c->urgent);
		if (next != NULL)
			look_up(c, own, LIST_OBJECT(next, struct cache_entry, in_queue));
		else if (list_is_empty(&c->failed) && list_is_empty(&c->renewals))
			(void)pthread_cond_wait(&c->changed, &c->lock);
		else
			(void)pthread_cond_timedwait(&c->changed, &c->lock, &until);
	}
	(void)pthread_mutex_unlock(&c->lock);
	if (c->source->open != NULL)
		c->source->close(own);
	(void)pthread_mutex_lock(&c->lock);
	c->has_ended = true;
	(void)pthread_cond_broadcast(&c->changed);
	(void)pthread_mutex_unlock(&c->lock);
	return NULL;
}

/* ---- life ---- */

static void free_cache(struct groups_cache *c)
{
	LIST_EACH(link, &c->by_use)
	drop_entry(c, LIST_OBJECT(link, struct cache_entry, by_use));
	LIST_EACH(link, &c->unfound)
	drop_entry(c, LIST_OBJECT(link, struct cache_entry, by_use));
	map_fini(&c->entries);
	(void)pthread_cond_destroy(&c->changed);
	(void)pthread_mutex_destroy(&c->lock);
	free(c);
}

struct groups_cache *groups_cache_open(const struct config *config, const struct groups_source *source,
                                       struct fault *why)
{
	struct groups_cache *c = must_calloc(1, sizeof(*c));

	c->config = config;
	c->source = source;
	c->timeout_ms = config_number(config, "ptscache_timeout") * 1000;
	list_init(&c->urgent);
	list_init(&c->background);
	list_init(&c->by_use);
	list_init(&c->unfound);
	list_init(&c->failed);
	list_init(&c->renewals);
	(void)pthread_mutex_init(&c->lock, NULL);
	thread_cond_init(&c->changed);
	if (thread_start(&c->thread, "groups", run_cache, c, why))
		return c;
	free_cache(c);
	return NULL;
}

/* A thread that still waits for its source is left behind, with all that it uses. */
void groups_cache_close(struct groups_cache **cp)
{
	const struct timespec until = clock_deadline(END_MS);
	struct groups_cache *c = *cp;
	bool has_ended;

	if (c == NULL)
		return;
	*cp = NULL;
	(void)pthread_mutex_lock(&c->lock);
	c->is_stopping = true;
	(void)pthread_cond_broadcast(&c->changed);
	while (!c->has_ended && pthread_cond_timedwait(&c->changed, &c->lock, &until) == 0)
		;
	has_ended = c->has_ended;
	(void)pthread_mutex_unlock(&c->lock);
	if (!has_ended) {
		thread_abandon(c->thread);
		return;
	}
	(void)pthread_join(c->thread, NULL);
	free_cache(c);
}
