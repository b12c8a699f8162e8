/* capabilities.c - a connection to each server when it is needed (here), and what all of them offer
 * (capabilities_merge.c).
 *
 * All servers belong to the home loop; what sessions read is rebuilt there at each change, under a lock. A look that
 * fails (no master, not reached, refused) is repeated, ever less often; until one succeeds what was known of the server
 * stays. A login process also reports its clock (login_ticket.h) on these connections. */
#include "capabilities.h"

#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "alloc.h"
#include "backoff.h"
#include "capabilities_merge.h"
#include "fe_link.h"
#include "frontend_private.h"
#include "log.h"
#include "login_ticket.h"
#include "outcomes.h"
#include "separation.h"
#include "words.h"

#define DIAL_MS 3000
#define TALK_MS 5000
#define FIRST_PAUSE_MS 250
#define LAST_PAUSE_MS 60000
#define SETTLE_MS 5000 /* whoever is not known then does not keep clients away */
#define LOOKS_AT_ONCE 16
#define CLOCK_REPORT_MS 3600000 /* monotonic clocks drift apart */

struct known {
	struct capabilities *owner;
	char name[LOCATIONS_SERVER_MAX]; /* lower case */
	struct buffer offered;           /* empty: not known; changed under the lock */
	bool was_heard_of;               /* in this life */
	bool was_looked_at;              /* or could not be */
	struct look *look;               /* under way */
	bool again;                      /* it changed meanwhile */
	struct timer *retry;
	struct backoff backoff;
};

/* One connection to a server's master. */
struct look {
	struct known *known; /* NULL: nobody wants to know any more */
	struct conn *conn;
	char server[LOCATIONS_SERVER_MAX], address[LOCATIONS_ADDRESS_MAX];
	struct imap_login login;
	uint64_t began_ms;
	bool has_greeted, is_shed, has_sent_clock, is_done;
	const char *refusal; /* why the login failed */
};

struct capabilities {
	struct frontend *fe;
	struct map servers; /* struct known by its name */
	size_t looks;       /* under way */
	struct timer *settle;
	bool knows_servers, is_stopped;
	pthread_mutex_t lock; /* guards what follows, and OFFERED of each server */
	struct buffer inside, outside;
	atomic_uint_fast64_t version;
	atomic_uint features;
	atomic_bool is_settled, has_imapsieve, has_jmap;
};

static void try_look(void *arg);

static void consider_settled(struct capabilities *c)
{
	if (!c->knows_servers || atomic_load(&c->is_settled))
		return;
	MAP_EACH (entry, &c->servers) {
		const struct known *k = entry.value;

		if (!k->was_looked_at)
			return;
	}
	atomic_store(&c->is_settled, true);
}

static void settle_now(void *arg)
{
	struct capabilities *c = arg;

	atomic_store(&c->is_settled, true);
}

/* What is offered now, to all who ask from here on. */
static void merge(struct capabilities *c)
{
	struct bytes *of = must_calloc(c->servers.n + 1, sizeof(*of));
	struct buffer inside = { 0 }, outside = { 0 };
	size_t n = 0, with_jmap = 0;
	unsigned features;

	MAP_EACH (entry, &c->servers) {
		const struct known *k = entry.value;

		if (k->offered.n > 0)
			of[n++] = buffer_bytes(&k->offered);
		with_jmap += words_have(buffer_bytes(&k->offered), BYTES_LIT("XJMAP"));
	}
	atomic_store(&c->has_jmap, with_jmap > 0 && with_jmap == c->servers.n);
	capabilities_merge(of, n, c->fe->max_message, &outside, &inside, &features);
	atomic_store(&c->features, features);
	atomic_store(&c->has_imapsieve, capabilities_all_have_imapsieve(of, n));
	free(of);
	(void)pthread_mutex_lock(&c->lock);
	if (!bytes_equal(buffer_bytes(&inside), buffer_bytes(&c->inside)) ||
	    !bytes_equal(buffer_bytes(&outside), buffer_bytes(&c->outside))) {
		struct buffer old = c->inside;

		c->inside = inside;
		inside = old;
		old = c->outside;
		c->outside = outside;
		outside = old;
		(void)atomic_fetch_add(&c->version, 1);
	}
	(void)pthread_mutex_unlock(&c->lock);
	buffer_fini(&inside);
	buffer_fini(&outside);
}

static void keep(struct capabilities *c, const struct known *k)
{
	struct buffer key = { 0 };

	buffer_add_str(&key, CAPABILITIES_KEY_PREFIX);
	buffer_add_str(&key, k->name);
	locations_note(c->fe->locations, buffer_bytes(&key), buffer_bytes(&k->offered));
	buffer_fini(&key);
}

static void set_offered(struct capabilities *c, struct known *k, struct bytes offered)
{
	bool is_new;

	(void)pthread_mutex_lock(&c->lock);
	is_new = !bytes_equal(offered, buffer_bytes(&k->offered));
	if (is_new) {
		buffer_clear(&k->offered);
		buffer_add(&k->offered, offered);
	}
	(void)pthread_mutex_unlock(&c->lock);
	if (!is_new)
		return;
	log_event(LOG_INFO, "frontend.capabilities.changed", LOG_STR("server", k->name), LOG_BYTES("offered", offered));
	keep(c, k);
	merge(c);
}

static struct known *known_of(struct capabilities *c, struct bytes server, bool create)
{
	char name[LOCATIONS_SERVER_MAX];
	struct known *k = map_get(&c->servers, locations_server_key(name, server));

	if (k == NULL && create) {
		k = must_calloc(1, sizeof(*k));
		k->owner = c;
		(void)snprintf(k->name, sizeof(k->name), "%s", name);
		k->retry = timer_new(c->fe->home, try_look, k);
		backoff_init(&k->backoff, FIRST_PAUSE_MS, LAST_PAUSE_MS);
		(void)pthread_mutex_lock(&c->lock);
		(void)map_put(&c->servers, bytes_of(name), k);
		(void)pthread_mutex_unlock(&c->lock);
		atomic_store(&c->has_jmap, false);
	}
	return k;
}

static void drop(struct capabilities *c, struct known *k)
{
	(void)pthread_mutex_lock(&c->lock);
	(void)map_take(&c->servers, bytes_of(k->name));
	(void)pthread_mutex_unlock(&c->lock);
	if (k->look != NULL) {
		k->look->known = NULL;
		conn_abort(k->look->conn);
	}
	timer_free(&k->retry);
	buffer_fini(&k->offered);
	free(k);
}

/* Looking. */

/* It has yet to raise its format level. */
static bool will_offer_more(const struct known *k)
{
	return words_have(buffer_bytes(&k->offered), BYTES_LIT("XUPGRADING"));
}

static void look_is_over(struct capabilities *c, struct known *k, bool is_known)
{
	k->was_looked_at = !k->again; /* an answer that a change has overtaken was not kept */
	if (k->again) {
		k->again = false;
		backoff_reset(&k->backoff);
		timer_start(k->retry, 0, 0);
	} else if (!is_known) {
		timer_start(k->retry, backoff_failed(&k->backoff, loop_now_ms(c->fe->home)), 0);
	} else if (is_login_process(c->fe->config)) {
		timer_start(k->retry, CLOCK_REPORT_MS, 0);
	}
	consider_settled(c);
}

/* A delayed reading would prolong tickets, so the look fails and is repeated unless the backend answers in time. */
static void report_ticket_clock(struct look *l)
{
	struct buffer command = { 0 };

	buffer_add_str(&command, "FK ID (\"" TICKET_CLOCK_FIELD "\" \"");
	ticket_clock_write(&command);
	buffer_add_str(&command, "\")\r\n");
	conn_write_buffer(l->conn, &command);
	l->has_sent_clock = true;
}

static void go_on(struct look *l, enum imap_login_result result, const char *why)
{
	struct capabilities *c = l->known->owner;

	if (result == IMAP_LOGIN_FAILED) {
		log_event(LOG_DEBUG, "frontend.capabilities.unknown", LOG_STR("server", l->known->name),
		          LOG_STR("why", why));
		l->is_shed = l->login.refusal == CAUSE_OF_SITE;
		l->refusal = why;
		conn_abort(l->conn);
	} else if (result == IMAP_LOGIN_DONE && is_login_process(c->fe->config) && !l->has_sent_clock &&
	           words_have(buffer_bytes(&l->login.capabilities), BYTES_LIT("XRESUME"))) { /* not Cyrus */
		report_ticket_clock(l);
	} else if (result == IMAP_LOGIN_DONE) {
		l->is_done = true;
		if (!l->known->again)
			set_offered(c, l->known, buffer_bytes(&l->login.capabilities));
		conn_write(l->conn, BYTES_LIT("FQ LOGOUT\r\n"));
		conn_close(l->conn);
	}
}

static void on_input(struct conn *conn, void *arg)
{
	struct look *l = arg;

	l->has_greeted = true;
	conn_set_timeout(conn, TALK_MS);
	if (l->known != NULL && !l->is_done) {
		const char *why = NULL;
		const enum imap_login_result result = l->has_sent_clock ? IMAP_LOGIN_DONE
		                                                        : imap_login_read(&l->login, conn, &why);
		const struct frontend *fe = l->known->owner->fe;

		if (result != IMAP_LOGIN_FAILED)
			outcomes_note_step(fe->outcomes, l->server, loop_now_ms(fe->home) - l->began_ms);
		go_on(l, result, why);
	}
}

static void on_ready(struct conn *conn, void *arg)
{
	struct look *l = arg;
	const char *why = NULL;

	conn_set_timeout(conn, conn_daemon_patience()); /* then it is aborted */
	if (l->known != NULL) {
		enum imap_login_result result = imap_login_ready(&l->login, conn, &why);

		go_on(l, result, why);
	}
}

static void on_closed(struct conn *conn, void *arg, const struct fault *why)
{
	struct look *l = arg;
	struct known *k = l->known;

	if (k != NULL) {
		const char *failure = l->refusal != NULL ? l->refusal
		                      : why != NULL      ? why->what
		                                         : "the connection ended";

		if (!k->again)
			outcomes_note_login(k->owner->fe->outcomes, k->name, l->address,
			                    (struct probe_result){ l->is_done ? NULL : failure, l->is_shed,
			                                           !l->has_greeted, l->login.is_refused });
		k->look = NULL;
		k->owner->looks--;
		look_is_over(k->owner, k, l->is_done && !will_offer_more(k));
	}
	imap_login_fini(&l->login);
	free(l);
}

static const struct conn_events look_events = { .on_ready = on_ready, .on_input = on_input, .on_closed = on_closed };

static void try_look(void *arg)
{
	struct known *k = arg;
	struct capabilities *c = k->owner;
	char address[LOCATIONS_ADDRESS_MAX];
	struct look *l;
	uint64_t epoch;

	if (c->looks >= LOOKS_AT_ONCE) {
		timer_start(k->retry, FIRST_PAUSE_MS, 0);
		return;
	}
	if (!locations_master(c->fe->locations, k->name, SERVICE_IMAP, address, &epoch)) {
		outcomes_note_login(c->fe->outcomes, k->name, "", (struct probe_result){ .why = "no master is known" });
		look_is_over(c, k, false);
		return;
	}
	l = must_calloc(1, sizeof(*l));
	l->known = k;
	l->began_ms = loop_now_ms(c->fe->home);
	(void)snprintf(l->address, sizeof(l->address), "%s", address);
	(void)snprintf(l->server, sizeof(l->server), "%s", k->name);
	l->login = frontend_imap_login(c->fe, l->server, l->address, "");
	k->look = l;
	c->looks++;
	outcomes_begin_login(c->fe->outcomes, k->name);
	l->conn = frontend_dial(c->fe, c->fe->home, l->server, l->address, DIAL_MS, &look_events, l);
}

void capabilities_look(struct capabilities *c, struct bytes server)
{
	struct known *k;

	if (c->is_stopped || server.n == 0 || server.n >= LOCATIONS_SERVER_MAX)
		return;
	k = known_of(c, server, true);
	k->was_heard_of = true;
	k->was_looked_at = false;
	if (k->look != NULL) {
		k->again = true;
		return;
	}
	backoff_reset(&k->backoff);
	timer_start(k->retry, 0, 0);
}

void capabilities_probe(struct capabilities *c, struct bytes server)
{
	struct known *k = known_of(c, server, false);

	if (k == NULL)
		capabilities_look(c, server);
	else if (k->look == NULL && !c->is_stopped)
		timer_start(k->retry, 0, 0);
}

void capabilities_forget(struct capabilities *c, struct bytes server)
{
	struct known *k = known_of(c, server, false);

	if (k == NULL || c->is_stopped)
		return;
	if (k->look != NULL)
		c->looks--;
	buffer_clear(&k->offered);
	keep(c, k);
	drop(c, k);
	merge(c);
	consider_settled(c);
}

/* What was kept of servers that are no more is dropped. */
void capabilities_list_is_whole(struct capabilities *c)
{
	MAP_EACH (entry, &c->servers) {
		struct known *k = entry.value;

		if (!k->was_heard_of)
			capabilities_forget(c, bytes_of(k->name));
	}
	capabilities_servers_are_known(c);
}

void capabilities_servers_are_known(struct capabilities *c)
{
	c->knows_servers = true;
	consider_settled(c);
}

/* Learning from sessions. */

struct lesson {
	struct capabilities *c;
	char server[LOCATIONS_SERVER_MAX], address[LOCATIONS_ADDRESS_MAX];
	struct buffer offered;
};

static void take_lesson(void *arg)
{
	struct lesson *l = arg;
	struct capabilities *c = l->c;
	char address[LOCATIONS_ADDRESS_MAX];
	uint64_t epoch;

	/* What the master before this one said is no news. */
	if (!c->is_stopped && locations_master(c->fe->locations, l->server, SERVICE_IMAP, address, &epoch) &&
	    strcmp(address, l->address) == 0) {
		struct known *k = known_of(c, bytes_of(l->server), true);

		k->was_heard_of = k->was_looked_at = true;
		set_offered(c, k, buffer_bytes(&l->offered));
		if (!is_login_process(c->fe->config))
			timer_stop(k->retry);
		if (will_offer_more(k) && k->look == NULL)
			timer_start(k->retry, backoff_failed(&k->backoff, loop_now_ms(c->fe->home)), 0);
		consider_settled(c);
	}
	buffer_fini(&l->offered);
	free(l);
}

void capabilities_learn(struct capabilities *c, const char *server, const char *address, struct bytes offered)
{
	char name[LOCATIONS_SERVER_MAX];
	const struct known *k;
	struct lesson *l;
	bool is_news;

	(void)pthread_mutex_lock(&c->lock);
	k = map_get(&c->servers, locations_server_key(name, bytes_of(server)));
	is_news = offered.n > 0 && (k == NULL || !bytes_equal(offered, buffer_bytes(&k->offered)));
	(void)pthread_mutex_unlock(&c->lock);
	if (!is_news)
		return;
	l = must_calloc(1, sizeof(*l));
	l->c = c;
	(void)snprintf(l->server, sizeof(l->server), "%s", server);
	(void)snprintf(l->address, sizeof(l->address), "%s", address);
	buffer_add(&l->offered, offered);
	loop_post(c->fe->home, take_lesson, l);
}

/* Telling. */

bool capabilities_is_settled(const struct capabilities *c)
{
	return atomic_load(&c->is_settled);
}

uint64_t capabilities_write(struct capabilities *c, bool is_logged_in, struct buffer *to)
{
	uint64_t version;

	(void)pthread_mutex_lock(&c->lock);
	buffer_add(to, buffer_bytes(is_logged_in ? &c->inside : &c->outside));
	version = atomic_load(&c->version);
	(void)pthread_mutex_unlock(&c->lock);
	return version;
}

uint64_t capabilities_version(const struct capabilities *c)
{
	return atomic_load(&c->version);
}

unsigned capabilities_features(const struct capabilities *c)
{
	return atomic_load(&c->features);
}

/* Life. */

struct capabilities *capabilities_new(struct frontend *fe)
{
	struct capabilities *c = must_calloc(1, sizeof(*c));

	c->fe = fe;
	(void)pthread_mutex_init(&c->lock, NULL);
	c->settle = timer_new(fe->home, settle_now, c);
	timer_start(c->settle, SETTLE_MS, 0);
	merge(c);
	return c;
}

static void recall(void *arg, struct bytes key, struct bytes value)
{
	struct capabilities *c = arg;
	struct known *k = known_of(c, bytes_from(key, strlen(CAPABILITIES_KEY_PREFIX)), true);

	buffer_add(&k->offered, value);
	k->was_looked_at = true;
	atomic_store(&c->is_settled, true);
}

void capabilities_recall(struct capabilities *c)
{
	locations_notes(c->fe->locations, BYTES_LIT(CAPABILITIES_KEY_PREFIX), recall, c);
	merge(c);
}

void capabilities_reload(struct capabilities *c)
{
	merge(c);
	MAP_EACH (entry, &c->servers) {
		const struct known *k = entry.value;

		if (k->was_heard_of)
			capabilities_probe(c, bytes_of(k->name));
	}
}

void capabilities_stop(struct capabilities *c)
{
	c->is_stopped = true;
	timer_free(&c->settle);
	MAP_EACH (entry, &c->servers) {
		struct known *k = entry.value;

		timer_free(&k->retry);
		if (k->look != NULL) {
			k->look->known = NULL;
			conn_abort(k->look->conn);
			k->look = NULL;
		}
	}
}

void capabilities_free(struct capabilities **cp)
{
	struct capabilities *c = *cp;
	struct map_iter it = { 0 };
	struct bytes key;
	void *value;

	if (c == NULL)
		return;
	*cp = NULL;
	while (map_next(&c->servers, &it, &key, &value)) {
		drop(c, value); /* the key just returned may be taken */
	}
	map_fini(&c->servers);
	buffer_fini(&c->inside);
	buffer_fini(&c->outside);
	(void)pthread_mutex_destroy(&c->lock);
	free(c);
}

bool capabilities_have_imapsieve(const struct capabilities *c)
{
	return atomic_load(&c->has_imapsieve);
}

bool capabilities_have_jmap(const struct capabilities *c)
{
	return atomic_load(&c->has_jmap);
}
