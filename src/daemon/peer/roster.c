/* roster.c - two maps under one lock.
 *
 * A mupdate server that has just started names only its stored frontends and the members that have connected again. The
 * others are kept for a while, as most are on their way; then they are left out. */
#include "roster.h"

#include <pthread.h>
#include <stdlib.h>

#include "alloc.h"
#include "clock.h"
#include "host_lookup.h"
#include "json.h"
#include "map.h"
#include "net_address.h"
#include "roster_query.h"

#define UNNAMED_KEPT_MS 30000
#define SETTLED_MS 2000 /* after connecting, the mupdate server has named everyone */

struct roster_daemon {
	enum roster_kind kind;
	struct buffer server, name, at;
	bool is_up, is_self;
	bool was_up;      /* before this connection with the mupdate server, and it has not come back since */
	bool is_named;    /* on this connection with the mupdate server */
	uint64_t lost_ms; /* since when it is not up */
};

struct roster_term {
	uint64_t epoch;
	struct buffer master, in_sync;
	bool is_named;
};

struct roster {
	pthread_mutex_t lock;
	struct map daemons; /* struct roster_daemon by "server/name"; the mupdate server's key is "mupdate" */
	struct map terms;   /* struct roster_term by server */
	struct roster_daemon *directory;
	const struct roster_daemon *joining; /* this daemon, until it has a complete list with itself, or has failed */
	struct buffer mupdate_server, awaited, why;
	uint64_t connected_ms;
};

static void replace_text(struct buffer *b, struct bytes text)
{
	buffer_clear(b);
	buffer_add(b, text);
}

static struct roster_daemon *daemon_of(struct roster *r, enum roster_kind kind, struct bytes server, struct bytes name)
{
	struct buffer key = { 0 };
	struct roster_daemon *d;

	for (size_t i = 0; i < server.n; i++)
		buffer_add_u8(&key, ascii_lower(server.p[i]));
	buffer_add_str(&key, kind == ROSTER_MUPDATE ? "" : "/");
	buffer_add(&key, name);
	d = map_get(&r->daemons, buffer_bytes(&key));
	if (d == NULL) {
		d = must_calloc(1, sizeof(*d));
		d->kind = kind;
		d->lost_ms = clock_mono_ms();
		buffer_add(&d->server, bytes_make(key.p, server.n));
		buffer_add(&d->name, name);
		(void)map_put(&r->daemons, buffer_bytes(&key), d);
	}
	buffer_fini(&key);
	return d;
}

static void set_presence(struct roster_daemon *d, bool is_up)
{
	if (d->is_up && !is_up)
		d->lost_ms = clock_mono_ms();
	d->is_up = is_up;
}

/* A failover during an outage of DNS needs the address of a daemon that has never been dialled. */
static void look_up_in_advance(const char *address)
{
	if (host_needs_lookup(address))
		host_lookup_start(address, HOST_FRESH_MS);
}

/* Each word of KEY is [NAME=]HOST[:PORT]. */
static void look_up_configured(const struct config *c, const char *key)
{
	struct bytes word;

	for (size_t i = 0; config_word(c, key, i, &word); i++) {
		const size_t equals = bytes_find(word, '=');
		char *address = net_address_with_port(equals < word.n ? bytes_from(word, equals + 1) : word, 0);

		look_up_in_advance(address);
		free(address);
	}
}

struct roster *roster_new(enum roster_kind self, const struct config *c)
{
	struct roster *r = must_calloc(1, sizeof(*r));

	(void)pthread_mutex_init(&r->lock, NULL);
	r->directory = daemon_of(r, ROSTER_MUPDATE, BYTES_NONE, BYTES_LIT("mupdate"));
	r->directory->is_named = true;
	r->directory->is_self = r->directory->is_up = self == ROSTER_MUPDATE;
	if (self == ROSTER_MEMBER || self == ROSTER_FRONTEND) {
		const char *server = self == ROSTER_MEMBER ? config_string(c, "servername") : "";
		struct roster_daemon *d = daemon_of(r, self, bytes_of(server), bytes_of(config_string(c, "member")));

		d->is_self = true;
		r->joining = d;
		look_up_configured(c, "mupdate_server");
		look_up_configured(c, "sync_peers");
	}
	return r;
}

static void free_daemon(struct roster_daemon *d)
{
	buffer_fini(&d->server);
	buffer_fini(&d->name);
	buffer_fini(&d->at);
	free(d);
}

void roster_free(struct roster **rp)
{
	struct roster *r = *rp;

	MAP_EACH (entry, &r->daemons)
		free_daemon(entry.value);
	MAP_EACH (entry, &r->terms) {
		struct roster_term *t = entry.value;

		buffer_fini(&t->master);
		buffer_fini(&t->in_sync);
		free(t);
	}
	map_fini(&r->daemons);
	map_fini(&r->terms);
	buffer_fini(&r->mupdate_server);
	buffer_fini(&r->awaited);
	buffer_fini(&r->why);
	(void)pthread_mutex_destroy(&r->lock);
	free(r);
	*rp = NULL;
}

/* False: there is no roster to tell. */
static bool lock_roster(struct roster *r)
{
	return r != NULL && pthread_mutex_lock(&r->lock) == 0;
}

void roster_connected(struct roster *r, struct bytes mupdate_server)
{
	if (!lock_roster(r))
		return;
	MAP_EACH (entry, &r->daemons) {
		struct roster_daemon *d = entry.value;

		d->is_named = d == r->directory;
		d->was_up = d->is_up && !d->is_self;
		set_presence(d, d->is_named || d->is_self);
	}
	MAP_EACH (entry, &r->terms)
		((struct roster_term *)entry.value)->is_named = false;
	replace_text(&r->mupdate_server, mupdate_server);
	buffer_clear(&r->directory->at);
	buffer_clear(&r->awaited);
	buffer_clear(&r->why);
	r->connected_ms = clock_mono_ms();
	(void)pthread_mutex_unlock(&r->lock);
}

void roster_disconnected(struct roster *r, const char *why)
{
	if (!lock_roster(r))
		return;
	r->joining = NULL;
	set_presence(r->directory, false);
	replace_text(&r->why, bytes_of(why));
	(void)pthread_mutex_unlock(&r->lock);
}

void roster_note_directory(struct roster *r, struct bytes services)
{
	if (!lock_roster(r))
		return;
	replace_text(&r->directory->at, services);
	(void)pthread_mutex_unlock(&r->lock);
}

void roster_note_awaited(struct roster *r, struct bytes servers)
{
	if (!lock_roster(r))
		return;
	replace_text(&r->awaited, servers);
	(void)pthread_mutex_unlock(&r->lock);
}

void roster_note_node(struct roster *r, const struct node_line *n)
{
	struct roster_daemon *d;

	if (!lock_roster(r))
		return;
	d = daemon_of(r, n->server.n > 0 ? ROSTER_MEMBER : ROSTER_FRONTEND, n->server, n->name);
	for (size_t i = 0; n->is_up && !d->is_up && i < SERVICE_COUNT; i++)
		look_up_in_advance(n->at.at[i]);
	d->is_named = true;
	d->was_up = d->was_up && !n->is_up;
	set_presence(d, n->is_up);
	buffer_clear(&d->at);
	services_write(&d->at, &n->at);
	(void)pthread_mutex_unlock(&r->lock);
}

void roster_note_answer(struct roster *r)
{
	if (!lock_roster(r))
		return;
	if (r->joining != NULL && r->joining->is_named && r->joining->is_up)
		r->joining = NULL;
	(void)pthread_mutex_unlock(&r->lock);
}

void roster_forget_frontend(struct roster *r, struct bytes name)
{
	struct buffer key = { 0 };
	const struct roster_daemon *d;

	if (!lock_roster(r))
		return;
	buffer_add_u8(&key, '/');
	buffer_add(&key, name);
	d = map_get(&r->daemons, buffer_bytes(&key));
	if (d != NULL && !d->is_self)
		free_daemon(map_take(&r->daemons, buffer_bytes(&key)));
	(void)pthread_mutex_unlock(&r->lock);
	buffer_fini(&key);
}

void roster_note_term(struct roster *r, struct bytes server, uint64_t epoch, struct bytes master, struct bytes in_sync)
{
	struct roster_term *t;

	if (!lock_roster(r))
		return;
	t = map_get(&r->terms, server);
	if (t == NULL) {
		t = must_calloc(1, sizeof(*t));
		(void)map_put(&r->terms, server, t);
	}
	t->is_named = true;
	t->epoch = epoch;
	replace_text(&t->master, master);
	replace_text(&t->in_sync, in_sync);
	(void)pthread_mutex_unlock(&r->lock);
}

static bool serves_on(const struct roster_daemon *d, struct bytes host)
{
	struct services at;

	if (!services_parse(buffer_bytes(&d->at), &at))
		return false;
	for (size_t i = 0; i < SERVICE_COUNT; i++) {
		if (at.at[i][0] != '\0' && bytes_equal(net_address_host(bytes_of(at.at[i])), host))
			return true;
	}
	return false;
}

bool roster_has_frontend_on(struct roster *r, struct bytes host)
{
	struct bytes key;
	void *value;
	bool found = false;

	(void)pthread_mutex_lock(&r->lock);
	for (struct map_iter it = { 0 }; !found && map_next(&r->daemons, &it, &key, &value);) {
		const struct roster_daemon *d = value;

		found = d->kind == ROSTER_FRONTEND && serves_on(d, host);
	}
	(void)pthread_mutex_unlock(&r->lock);
	return found;
}

static bool is_kept(const struct roster *r, bool is_named)
{
	return is_named || clock_mono_ms() - r->connected_ms < UNNAMED_KEPT_MS;
}

/* With the lock held. */
static bool has_all_daemons(const struct roster *r)
{
	return r->directory->is_up && r->awaited.n == 0 && clock_mono_ms() - r->connected_ms >= SETTLED_MS;
}

bool roster_is_complete(struct roster *r)
{
	bool is_complete;

	(void)pthread_mutex_lock(&r->lock);
	is_complete = has_all_daemons(r);
	(void)pthread_mutex_unlock(&r->lock);
	return is_complete;
}

bool roster_may_have(struct roster *r, struct bytes daemon)
{
	const struct roster_daemon *d;
	bool may;

	(void)pthread_mutex_lock(&r->lock);
	d = map_get(&r->daemons, daemon);
	may = !has_all_daemons(r) || (d != NULL && is_kept(r, d->is_named));
	(void)pthread_mutex_unlock(&r->lock);
	return may;
}

bool roster_frontend_is_up(struct roster *r, struct bytes name, struct services *at_r)
{
	const struct roster_daemon *d;
	struct buffer key = { 0 };
	bool is_up;

	buffer_addf(&key, "/%.*s", BYTES_FMT(name));
	(void)pthread_mutex_lock(&r->lock);
	d = map_get(&r->daemons, buffer_bytes(&key));
	is_up = d != NULL && d->is_up && services_parse(buffer_bytes(&d->at), at_r);
	(void)pthread_mutex_unlock(&r->lock);
	buffer_fini(&key);
	return is_up;
}

bool roster_frontend_may_return(struct roster *r, struct bytes name, uint64_t limit_ms)
{
	const uint64_t now_ms = clock_mono_ms();
	const struct roster_daemon *d;
	struct buffer key = { 0 };
	bool may;

	buffer_addf(&key, "/%.*s", BYTES_FMT(name));
	(void)pthread_mutex_lock(&r->lock);
	d = map_get(&r->daemons, buffer_bytes(&key));
	if (d == NULL)
		may = r->joining != NULL;
	else if (!is_kept(r, d->is_named))
		may = false;
	else
		may = d->is_up || now_ms - d->lost_ms < limit_ms;
	(void)pthread_mutex_unlock(&r->lock);
	buffer_fini(&key);
	return may;
}

bool roster_awaits_other_server(struct roster *r, struct bytes server)
{
	bool awaits;

	(void)pthread_mutex_lock(&r->lock);
	awaits = r->awaited.n > 0 && !bytes_equal_nocase(buffer_bytes(&r->awaited), server);
	(void)pthread_mutex_unlock(&r->lock);
	return awaits;
}

bool roster_is_first_server(struct roster *r, struct bytes server)
{
	struct bytes name;
	void *term;
	bool is_first = true;

	(void)pthread_mutex_lock(&r->lock);
	for (struct map_iter it = { 0 }; is_first && map_next(&r->terms, &it, &name, &term);)
		is_first = bytes_compare(name, server) >= 0;
	(void)pthread_mutex_unlock(&r->lock);
	return is_first;
}

bool roster_is_in_sync(struct roster *r, struct bytes server, struct bytes member)
{
	const struct roster_daemon *d;
	const struct roster_term *term;
	struct buffer key = { 0 };
	bool is;

	buffer_addf(&key, "%.*s/%.*s", BYTES_FMT(server), BYTES_FMT(member));
	(void)pthread_mutex_lock(&r->lock);
	d = map_get(&r->daemons, buffer_bytes(&key));
	term = map_get(&r->terms, server);
	is = d != NULL && d->is_up && term != NULL && bytes_has_word(buffer_bytes(&term->in_sync), member);
	(void)pthread_mutex_unlock(&r->lock);
	buffer_fini(&key);
	return is;
}

/* A Cyrus member never connects, and has told no address. */
static bool is_cyrus_member(const struct roster_daemon *d)
{
	return d->kind == ROSTER_MEMBER && d->at.n == 0 && !d->is_self;
}

static void daemon_json(const struct roster *r, const struct roster_daemon *d, struct buffer *to)
{
	static const char *const kinds[] = {
		[ROSTER_MUPDATE] = "mupdate", [ROSTER_MEMBER] = "member", [ROSTER_FRONTEND] = "frontend"
	};

	json_sep(to);
	buffer_add_u8(to, '{');
	json_key_string(to, "kind", bytes_of(is_cyrus_member(d) ? "cyrus" : kinds[d->kind]));
	json_key_string(to, "server", buffer_bytes(&d->server));
	json_key_string(to, "name", buffer_bytes(&d->name));
	json_key_string(to, "at", buffer_bytes(&d->at));
	json_key_bool(to, "up", d->is_up);
	json_key_bool(to, "self", d->is_self);
	if (d->was_up && clock_mono_ms() - r->connected_ms < SETTLED_MS)
		json_key_bool(to, "expected", true);
	buffer_add_u8(to, '}');
}

static void term_json(struct bytes server, const struct roster_term *t, struct buffer *to)
{
	json_sep(to);
	buffer_add_u8(to, '{');
	json_key_string(to, "name", server);
	json_key_u64(to, "epoch", t->epoch);
	json_key_string(to, "master", buffer_bytes(&t->master));
	json_key_string(to, "in_sync", buffer_bytes(&t->in_sync));
	buffer_add_u8(to, '}');
}

void roster_json(struct roster *r, struct buffer *to)
{
	(void)pthread_mutex_lock(&r->lock);
	buffer_add_str(to, "{\"daemons\":[");
	MAP_EACH (entry, &r->daemons) {
		const struct roster_daemon *d = entry.value;

		if (d->is_self || is_kept(r, d->is_named))
			daemon_json(r, d, to);
	}
	buffer_add_str(to, "],\"servers\":[");
	MAP_EACH (entry, &r->terms) {
		const struct roster_term *t = entry.value;

		if (is_kept(r, t->is_named))
			term_json(entry.key, t, to);
	}
	buffer_add_u8(to, ']');
	json_key_string(to, "mupdate_server", buffer_bytes(&r->mupdate_server));
	json_key_string(to, "awaited", buffer_bytes(&r->awaited));
	json_key_string(to, "disconnected", buffer_bytes(&r->why));
	buffer_add_u8(to, '}');
	(void)pthread_mutex_unlock(&r->lock);
}

bool roster_is_joining(struct roster *r)
{
	bool is_joining;

	(void)pthread_mutex_lock(&r->lock);
	is_joining = r->joining != NULL;
	(void)pthread_mutex_unlock(&r->lock);
	return is_joining;
}

void roster_lost_json(struct roster *r, struct buffer *to)
{
	json_key(to, "lost_s");
	buffer_add_u8(to, '{');
	(void)pthread_mutex_lock(&r->lock);
	MAP_EACH (entry, &r->daemons) {
		const struct roster_daemon *d = entry.value;

		if (d->is_up || d->is_self || is_cyrus_member(d))
			continue;
		json_sep(to);
		json_add_text(to, entry.key);
		buffer_add_u8(to, ':');
		buffer_add_u64(to, (clock_mono_ms() - d->lost_ms) / 1000);
	}
	(void)pthread_mutex_unlock(&r->lock);
	buffer_add_u8(to, '}');
}
