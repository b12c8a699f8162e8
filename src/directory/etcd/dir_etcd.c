/* dir_etcd.c - start, stop, and what the threads hand to the loop. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/random.h>

#include "alloc.h"
#include "clock.h"
#include "dir_etcd_private.h"
#include "http_client.h"
#include "json.h"
#include "log.h"
#include "thread.h"

#define CALL_MS 2000
#define REFUSAL_SHOWN_MS 300000 /* unless a later write succeeds */

uint64_t dir_etcd_now_ms(void)
{
	struct timespec t = { 0 };

	(void)clock_gettime(CLOCK_MONOTONIC, &t);
	return (uint64_t)t.tv_sec * 1000 + (uint64_t)t.tv_nsec / 1000000;
}

void dir_etcd_pause(struct dir_etcd *e, unsigned ms, bool until_saying)
{
	const struct timespec until = clock_deadline(ms);

	(void)pthread_mutex_lock(&e->lock);
	while (!atomic_load(&e->is_stopping) && !(until_saying && e->sayings != NULL)) {
		if (pthread_cond_timedwait(&e->wake, &e->lock, &until) != 0)
			break;
	}
	(void)pthread_mutex_unlock(&e->lock);
}

void dir_etcd_key(const struct dir_etcd *e, struct buffer *to, const char *table, struct bytes name)
{
	buffer_clear(to);
	buffer_add(to, e->prefix);
	buffer_add_str(to, table);
	buffer_add(to, name);
}

void presence_free(struct presence **pp)
{
	struct presence *p = *pp;

	if (p == NULL)
		return;
	*pp = NULL;
	arena_fini(&p->arena);
	free(p);
}

struct delivery {
	struct dir_etcd *e;
	struct dir_change *changes;
	struct presence *heard;
};

static void free_presences(struct presence *first)
{
	while (first != NULL) {
		struct presence *p = first;

		first = p->next;
		presence_free(&p);
	}
}

static void drop_delivery(struct delivery *d)
{
	change_free_chain(d->changes);
	free_presences(d->heard);
	free(d);
}

static void give(void *arg)
{
	struct delivery *d = arg;
	struct dir_etcd *e = d->e;

	if (d->changes != NULL)
		e->events->on_changes(e->arg, d->changes);
	while (d->heard != NULL) {
		struct presence *p = d->heard;

		d->heard = p->next;
		e->events->on_presence(e->arg, p);
	}
	free(d);
}

/* Whatever is posted is posted under the lock, so that chains keep their order. From dir_etcd_give_up() on the writer
 * may be gone: dir_etcd_stop() frees what waits then. */
static void answer_waiting(struct dir_etcd *e, int64_t revision)
{
	while (!atomic_load(&e->is_stopping) && e->waiting != NULL && e->waiting->revision <= revision) {
		struct waiting *w = e->waiting;

		e->waiting = w->next;
		if (e->waiting == NULL)
			e->waiting_last = &e->waiting;
		dir_writer_deliver(e->writer, w->first);
		free(w);
	}
}

void dir_etcd_deliver(struct dir_etcd *e, struct dir_change *changes, struct presence *heard, int64_t revision)
{
	(void)pthread_mutex_lock(&e->lock);
	if (changes != NULL || heard != NULL) {
		struct delivery *d = must_alloc(sizeof(*d));

		*d = (struct delivery){ e, changes, heard };
		if (!loop_try_post(e->loop, give, d))
			drop_delivery(d);
	}
	if (revision > 0)
		atomic_store(&e->copied, revision);
	answer_waiting(e, atomic_load(&e->copied));
	(void)pthread_mutex_unlock(&e->lock);
}

void dir_etcd_begin_again(struct dir_etcd *e)
{
	atomic_store(&e->copied, 0);
	dir_etcd_check_reach(e);
	(void)pthread_mutex_lock(&e->lock);
	answer_waiting(e, INT64_MAX);
	(void)pthread_mutex_unlock(&e->lock);
}

struct reach {
	struct dir_etcd *e;
	bool is_in_reach;
};

static void tell_reach(void *arg)
{
	struct reach *r = arg;

	r->e->events->on_reach(r->e->arg, r->is_in_reach);
	free(r);
}

bool dir_etcd_awaits_conversion(const struct dir_etcd *e)
{
	return atomic_load(&e->awaits_conversion);
}

void dir_etcd_set_compared(struct dir_etcd *e)
{
	atomic_store(&e->has_compared, true);
}

void dir_etcd_check_reach(struct dir_etcd *e)
{
	bool is_in_reach;

	(void)pthread_mutex_lock(&e->lock);
	is_in_reach = e->holds_lease && atomic_load(&e->copied) > 0 && !dir_etcd_awaits_conversion(e);
	if (is_in_reach != e->is_in_reach) {
		struct reach *r = must_alloc(sizeof(*r));

		e->is_in_reach = is_in_reach;
		*r = (struct reach){ e, is_in_reach };
		if (!loop_try_post(e->loop, tell_reach, r))
			free(r);
	}
	(void)pthread_mutex_unlock(&e->lock);
}

void dir_etcd_note_write(struct dir_etcd *e, struct etcd_refusal *slot, enum etcd_result result,
                         const struct fault *why)
{
	(void)pthread_mutex_lock(&e->lock);
	if (result == ETCD_OK)
		slot->at_ms = 0;
	else if (result == ETCD_FULL || result == ETCD_REFUSED)
		*slot = (struct etcd_refusal){ dir_etcd_now_ms(), *why };
	(void)pthread_mutex_unlock(&e->lock);
}

void dir_etcd_refusal_json(struct dir_etcd *e, struct buffer *to)
{
	const struct etcd_refusal *r;

	(void)pthread_mutex_lock(&e->lock);
	r = e->heartbeat_refusal.at_ms != 0 ? &e->heartbeat_refusal : &e->change_refusal;
	if (r->at_ms != 0 && dir_etcd_now_ms() < r->at_ms + REFUSAL_SHOWN_MS)
		json_key_string(to, "etcd_write_error", bytes_of(r->why.what));
	(void)pthread_mutex_unlock(&e->lock);
}

void dir_etcd_say(struct dir_etcd *e, struct bytes key, const struct bytes *value)
{
	struct saying *s = must_calloc(1, sizeof(*s));

	dir_etcd_key(e, &s->key, "", key);
	s->is_gone = value == NULL;
	if (value != NULL)
		buffer_add(&s->value, *value);
	(void)pthread_mutex_lock(&e->lock);
	*e->sayings_last = s;
	e->sayings_last = &s->next;
	(void)pthread_cond_broadcast(&e->wake);
	(void)pthread_mutex_unlock(&e->lock);
}

struct bytes dir_etcd_owner(const struct dir_etcd *e)
{
	return bytes_of(e->owner);
}

/* A password goes in the clear only to this machine, unless allowed. */
static bool check_endpoints(const struct config *c, struct fault *why)
{
	struct bytes url;

	for (size_t i = 0; config_word(c, "etcd_endpoints", i, &url); i++) {
		char *text = bytes_to_str(url);
		struct http_url parts;
		const bool is_private = http_url_parse(text, &parts) && parts.is_private;

		free(text);
		if (bytes_starts(url, BYTES_LIT("http://")) && !is_private && config_string(c, "etcd_user") != NULL &&
		    !config_switch(c, "allowplaintext"))
			return config_fault(
				c, "etcd_endpoints", why,
				"endpoint %zu would send the password in the clear: use https://, or set allowplaintext: yes",
				i + 1);
	}
	return true;
}

struct etcd *dir_etcd_client_at(const struct config *c, struct bytes endpoints, struct fault *why)
{
	const struct etcd_options o = {
		.endpoints = endpoints,
		.ca_file = config_string(c, "etcd_ca_file"),
		.cert_file = config_string(c, "etcd_cert_file"),
		.key_file = config_string(c, "etcd_key_file"),
		.user = config_string(c, "etcd_user"),
		.password = config_string(c, "etcd_password"),
		.timeout_ms = CALL_MS,
	};
	struct etcd *client = etcd_open(&o, why);

	if (client == NULL)
		(void)config_fault(c, "etcd_endpoints", why, "%s", why->what);
	return client;
}

struct etcd *dir_etcd_client(const struct config *c, struct fault *why)
{
	struct buffer endpoints = { 0 };
	struct etcd *client = NULL;
	struct bytes url;

	for (size_t i = 0; config_word(c, "etcd_endpoints", i, &url); i++)
		buffer_addf(&endpoints, "%.*s ", BYTES_FMT(url));
	if (check_endpoints(c, why))
		client = dir_etcd_client_at(c, buffer_bytes(&endpoints), why);
	buffer_fini(&endpoints);
	return client;
}

bool dir_etcd_check(const struct config *c, struct fault *why)
{
	struct etcd *client = dir_etcd_client(c, why);
	const bool ok = client != NULL;

	etcd_close(&client);
	return ok;
}

static bool open_all(struct dir_etcd *e, struct fault *why)
{
	e->writing = dir_etcd_client(e->config, why);
	e->watching = e->writing == NULL ? NULL : dir_etcd_client(e->config, why);
	e->leasing = e->watching == NULL ? NULL : dir_etcd_client(e->config, why);
	return e->leasing != NULL;
}

bool dir_etcd_start(struct dir_etcd *e, struct fault *why)
{
	e->has_watcher = thread_start(&e->watcher, "etcd-watch", dir_etcd_watcher, e, why);
	e->has_maintenance = e->has_watcher &&
	                     thread_start(&e->lease_thread, "etcd-lease", dir_etcd_hold_lease, e, why);
	return e->has_maintenance;
}

struct dir_etcd *dir_etcd_new(const struct config *c, struct kv *copy, struct loop *l,
                              const struct dir_etcd_events *events, void *arg, struct fault *why)
{
	struct dir_etcd *e = must_calloc(1, sizeof(*e));
	uint64_t id = 0;

	if (getrandom(&id, sizeof(id), 0) != (ssize_t)sizeof(id)) {
		free(e);
		(void)fault_set(why, FAULT_OPERATOR, "the system gives no random numbers");
		return NULL;
	}
	(void)snprintf(e->owner, sizeof(e->owner), "%016" PRIx64, id);
	e->config = c;
	e->copy = copy;
	e->loop = l;
	e->events = events;
	e->arg = arg;
	e->prefix = bytes_of(config_string(c, "etcd_prefix"));
	e->awaits_conversion = strcmp(config_string(c, "directory_conversion"), "none") != 0;
	e->mirror = dir_mirror_new(copy);
	e->heard_last = &e->heard;
	e->waiting_last = &e->waiting;
	e->sayings_last = &e->sayings;
	(void)pthread_mutex_init(&e->lock, NULL);
	thread_cond_init(&e->wake);
	if (!open_all(e, why))
		dir_etcd_stop(&e);
	return e;
}

void dir_etcd_give_up(struct dir_etcd *e)
{
	if (e == NULL)
		return;
	(void)pthread_mutex_lock(&e->lock);
	atomic_store(&e->is_stopping, true);
	(void)pthread_cond_broadcast(&e->wake);
	(void)pthread_mutex_unlock(&e->lock);
}

static void free_sayings(struct dir_etcd *e)
{
	while (e->sayings != NULL) {
		struct saying *s = e->sayings;

		e->sayings = s->next;
		buffer_fini(&s->key);
		buffer_fini(&s->value);
		free(s);
	}
}

void dir_etcd_stop(struct dir_etcd **ep)
{
	struct dir_etcd *e = *ep;

	if (e == NULL)
		return;
	dir_etcd_give_up(e);
	if (e->has_watcher)
		(void)pthread_join(e->watcher, NULL);
	if (e->has_maintenance)
		(void)pthread_join(e->lease_thread, NULL);
	*ep = NULL;
	while (e->waiting != NULL) {
		struct waiting *at = e->waiting;

		e->waiting = at->next;
		change_free_chain(at->first);
		free(at);
	}
	free_presences(e->heard);
	free_sayings(e);
	dir_etcd_forget(e, true);
	dir_mirror_free(&e->mirror);
	dir_etcd_close_copy(e);
	buffer_fini(&e->witness_key);
	buffer_fini(&e->witness_value);
	etcd_close(&e->writing);
	etcd_close(&e->watching);
	etcd_close(&e->leasing);
	(void)pthread_mutex_destroy(&e->lock);
	(void)pthread_cond_destroy(&e->wake);
	free(e);
}
