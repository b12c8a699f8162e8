/* host_lookup.c - the table of names with their last addresses, and the threads that call the system's resolver. */
#include "host_lookup.h"

#include <netdb.h>
#include <stdio.h>
#include <stdlib.h>

#include "alloc.h"
#include "clock.h"
#include "list.h"
#include "log.h"
#include "map.h"
#include "net_address.h"
#include "net_cure.h"
#include "thread.h"

#define MAX_HOST_NAMES 4096
/* A sound resolver answers within this time, so that the next connection already uses a changed address. */
#define BRIEF_LOOKUP_MS 200
/* By default, the resolver waits 5 s for each of up to three name servers. */
#define LONG_LOOKUP_MS 12000
#define DIAL_FRESH_MS 1000
#define LOOKUP_CANCEL_CHECK_MS 100

struct host_entry {
	char *name;
	struct host_addresses known;
	int error; /* of the last lookup */
	bool is_running, was_slow;
	uint64_t began_ms, ended_ms; /* 0: none has */
	struct list watches;
};

struct host_watch {
	struct list in_entry; /* empty once the end of the lookup has been posted */
	struct loop *loop;
	struct timer *patience;
	loop_fn *done; /* NULL: cancelled */
	void *arg;
};

static struct {
	pthread_mutex_t lock; /* guards the entries and their lists */
	pthread_cond_t ended;
	struct map entries; /* by name */
} host_table = { .lock = PTHREAD_MUTEX_INITIALIZER, .ended = PTHREAD_COND_INITIALIZER };

static void deliver_host_watch(void *arg)
{
	struct host_watch w = *(struct host_watch *)arg;

	free(arg);
	timer_free(&w.patience);
	if (w.done != NULL)
		w.done(w.arg);
}

/* The functions up to the interface need the lock, except the thread's. */

static void end_host_lookup(struct host_entry *e, int error, const struct host_addresses *found)
{
	struct list *m;

	if (error == 0 || error == EAI_NONAME || error == EAI_NODATA)
		e->known = *found;
	else if (e->error == 0 && e->known.count > 0)
		log_event(LOG_WARNING, "net.lookup.failed", LOG_STR("host", e->name),
		          LOG_STR("why", gai_strerror(error)));
	e->error = error;
	e->is_running = false;
	e->ended_ms = clock_mono_ms();
	e->was_slow = e->ended_ms - e->began_ms > BRIEF_LOOKUP_MS;
	while ((m = list_shift(&e->watches)) != NULL) {
		struct host_watch *w = LIST_OBJECT(m, struct host_watch, in_entry);

		loop_post(w->loop, deliver_host_watch, w);
	}
	(void)pthread_cond_broadcast(&host_table.ended);
}

static void *run_host_lookup(void *arg)
{
	const struct addrinfo hints = { .ai_socktype = SOCK_STREAM, .ai_flags = AI_NUMERICSERV };
	struct host_addresses found = { 0 };
	struct host_entry *e = arg;
	struct addrinfo *all = NULL;
	const int error = getaddrinfo(e->name, "0", &hints, &all);

	for (const struct addrinfo *a = all; a != NULL && found.count < HOST_MAX_ADDRESSES; a = a->ai_next) {
		if (getnameinfo(a->ai_addr, a->ai_addrlen, found.text[found.count], sizeof(found.text[0]), NULL, 0,
		                NI_NUMERICHOST) == 0)
			found.count++;
	}
	if (all != NULL)
		freeaddrinfo(all);
	(void)pthread_mutex_lock(&host_table.lock);
	end_host_lookup(e, error, &found);
	(void)pthread_mutex_unlock(&host_table.lock);
	return NULL;
}

static struct host_entry *find_host_entry(const char *address)
{
	return map_get(&host_table.entries, net_address_host(bytes_of(address)));
}

/* False: all names are being looked up. */
static bool evict_oldest_host(void)
{
	struct host_entry *oldest = NULL;

	MAP_EACH (entry, &host_table.entries) {
		struct host_entry *e = entry.value;

		if (!e->is_running && (oldest == NULL || e->ended_ms < oldest->ended_ms))
			oldest = e;
	}
	if (oldest == NULL)
		return false;
	(void)map_take(&host_table.entries, bytes_of(oldest->name));
	free(oldest->name);
	free(oldest);
	return true;
}

/* A forked child has none of the threads, so their lookups would never end. */
static void forget_parents_hosts(void)
{
	(void)pthread_mutex_init(&host_table.lock, NULL);
	(void)pthread_cond_init(&host_table.ended, NULL);
	host_table.entries = (struct map){ 0 };
}

/* NULL: the table is full. */
static struct host_entry *renew_host_entry(const char *address, uint64_t max_age_ms)
{
	struct host_entry *e = find_host_entry(address);

	if (e != NULL && (e->is_running || clock_mono_ms() - e->ended_ms < max_age_ms))
		return e;
	if (e == NULL) {
		if (host_table.entries.n >= MAX_HOST_NAMES && !evict_oldest_host())
			return NULL;
		if (host_table.entries.n == 0)
			(void)pthread_atfork(NULL, NULL, forget_parents_hosts);
		e = must_calloc(1, sizeof(*e));
		e->name = bytes_to_str(net_address_host(bytes_of(address)));
		list_init(&e->watches);
		(void)map_put(&host_table.entries, bytes_of(e->name), e);
	}
	e->is_running = true;
	e->began_ms = clock_mono_ms();
	if (!thread_start(NULL, "lookup", run_host_lookup, e, NULL))
		end_host_lookup(e, EAI_MEMORY, &e->known);
	return e;
}

/* How much longer the running lookup of E, which may be NULL, is worth a wait. */
static uint64_t host_patience_ms(const struct host_entry *e)
{
	uint64_t limit_ms, spent_ms;

	if (e == NULL || !e->is_running)
		return 0;
	limit_ms = e->ended_ms == 0 ? LONG_LOOKUP_MS : e->was_slow && e->known.count > 0 ? 0 : BRIEF_LOOKUP_MS;
	spent_ms = clock_mono_ms() - e->began_ms;
	return spent_ms < limit_ms ? limit_ms - spent_ms : 0;
}

/* The interface. */

bool host_needs_lookup(const char *address)
{
	const struct addrinfo hints = { .ai_socktype = SOCK_STREAM, .ai_flags = AI_NUMERICSERV | AI_NUMERICHOST };
	char host[NET_HOST_MAX], service[8];
	struct addrinfo *found;
	unsigned port;

	if (!net_address_split(address, host, &port, NULL))
		return false;
	(void)snprintf(service, sizeof(service), "%u", port);
	if (getaddrinfo(host, service, &hints, &found) != 0)
		return true;
	freeaddrinfo(found);
	return false;
}

void host_lookup_start(const char *address, uint64_t max_age_ms)
{
	(void)pthread_mutex_lock(&host_table.lock);
	(void)renew_host_entry(address, max_age_ms);
	(void)pthread_mutex_unlock(&host_table.lock);
}

bool host_lookup_result(const char *address, struct host_addresses *found_r, struct fault *why)
{
	const struct host_entry *e;
	int error;

	(void)pthread_mutex_lock(&host_table.lock);
	e = find_host_entry(address);
	*found_r = e != NULL ? e->known : (struct host_addresses){ 0 };
	error = e != NULL ? e->error : 0;
	(void)pthread_mutex_unlock(&host_table.lock);
	if (found_r->count > 0)
		return true;
	return fault_set(why, FAULT_TRANSIENT, "%s: cannot connect: the name cannot be resolved: %s" NET_CURE_NAME,
	                 address, error != 0 && error != EAI_AGAIN ? gai_strerror(error) : "DNS has not answered");
}

void host_lookup_wait(const char *address, bool (*is_cancelled)(void *arg), void *arg)
{
	host_lookup_start(address, HOST_FRESH_MS);
	for (bool waits = true; waits && (is_cancelled == NULL || !is_cancelled(arg));) {
		const struct timespec deadline = clock_deadline(LOOKUP_CANCEL_CHECK_MS);

		(void)pthread_mutex_lock(&host_table.lock);
		waits = host_patience_ms(find_host_entry(address)) > 0;
		if (waits)
			(void)pthread_cond_clockwait(&host_table.ended, &host_table.lock, CLOCK_MONOTONIC, &deadline);
		(void)pthread_mutex_unlock(&host_table.lock);
	}
}

/* Delivers W now, unless a message is about to do so. */
static void end_host_watch(void *arg)
{
	struct host_watch *w = arg;
	bool is_posted;

	(void)pthread_mutex_lock(&host_table.lock);
	is_posted = list_is_empty(&w->in_entry);
	list_remove(&w->in_entry);
	(void)pthread_mutex_unlock(&host_table.lock);
	if (!is_posted)
		deliver_host_watch(w);
}

struct host_watch *host_lookup_watch(struct loop *l, const char *address, loop_fn *done, void *arg)
{
	struct host_watch *w = must_alloc(sizeof(*w));
	struct host_entry *e;

	*w = (struct host_watch){ .loop = l, .patience = timer_new(l, end_host_watch, w), .done = done, .arg = arg };
	list_init(&w->in_entry);
	(void)pthread_mutex_lock(&host_table.lock);
	e = find_host_entry(address);
	e = renew_host_entry(address, e != NULL && e->known.count > 0 ? DIAL_FRESH_MS : 0);
	if (e == NULL || !e->is_running) {
		loop_post(l, deliver_host_watch, w);
	} else {
		list_push(&e->watches, &w->in_entry);
		if (e->known.count > 0)
			timer_start(w->patience, host_patience_ms(e), 0);
	}
	(void)pthread_mutex_unlock(&host_table.lock);
	return w;
}

void host_watch_cancel(struct host_watch **w)
{
	if (*w == NULL)
		return;
	(*w)->done = NULL;
	end_host_watch(*w);
	*w = NULL;
}
