/* health_facts.c - from JSON to daemons and servers: who there is, who lives, who serves.
 *
 * A closed status port is no sign of death. A daemon lives if it answers, or if anybody has a connection with it. */
#include <stdlib.h>
#include <string.h>

#include "health_private.h"
#include "order.h"
#include "services.h"
#include "words.h"

#define NUMBER_MAX (INT64_C(1) << 50)
#define NAMES_MAX 4096     /* of daemons, and of servers */
#define HAND_OVER_S 2      /* by then the successor must serve */
#define STARTING_S 2       /* by then a daemon must have its connections */
#define NOTICED_S 2        /* by then a partner must have noticed a closed connection */
#define RECONNECT_S 6      /* daemons try the mupdate server at least every 5 s */
#define MISSED_WITHIN_S 15 /* after a failover; a member that is missed later may have been back meanwhile */

int64_t health_count(const json_t *value)
{
	json_int_t n = json_integer_value(value);

	return n < 0 ? 0 : n > NUMBER_MAX ? NUMBER_MAX : n;
}

int64_t health_number(const json_t *object, const char *key)
{
	return health_count(json_object_get(object, key));
}

const char *health_admin_address(struct arena *a, const json_t *daemon)
{
	struct services at;

	if (!services_parse(bytes_of(json_get_text(daemon, "at")), &at))
		return "";
	for (const char *c = at.at[SERVICE_ADMIN]; *c != '\0'; c++) {
		if (!ascii_is_alnum((uint8_t)*c) && strchr(".:-_[]", *c) == NULL)
			return "";
	}
	return arena_str(a, bytes_of(at.at[SERVICE_ADMIN]));
}

static const char *clean_string(struct health *h, const json_t *object, const char *key)
{
	return health_say(h, "%s", json_get_text(object, key));
}

/* Room for one more. An array of COUNT has room up to the next power of two. */
static void *with_room(struct health *h, void *array, size_t count, size_t size)
{
	if (count == 0 || (count & (count - 1)) != 0)
		return array;
	return memcpy(arena_array(&h->arena, 2 * count, size), array, count * size);
}

/* Found or added; lent until the next call. */
static struct health_server *server_named(struct health *h, const char *name)
{
	HEALTH_EACH (s, h->servers, h->server_count) {
		if (strcmp(s->name, name) == 0)
			return s;
	}
	h->servers = with_room(h, h->servers, h->server_count, sizeof(*h->servers));
	h->servers[h->server_count] = (struct health_server){ .name = name, .master = "", .in_sync = "" };
	return &h->servers[h->server_count++];
}

/* Likewise. */
static struct health_daemon *daemon_named(struct health *h, enum health_role role, const char *server, const char *name)
{
	HEALTH_EACH (d, h->daemons, h->daemon_count) {
		if (d->role == role && strcmp(d->name, name) == 0 && strcmp(d->server, server) == 0)
			return d;
	}
	h->daemons = with_room(h, h->daemons, h->daemon_count, sizeof(*h->daemons));
	h->daemons[h->daemon_count] = (struct health_daemon){
		.role = role, .server = server, .name = name, .at = "", .admin = "", .silence = ""
	};
	return &h->daemons[h->daemon_count++];
}

/* An address may be another's by now, or a loopback address of another machine. */
static bool is_page_of(const json_t *page, const struct health_daemon *d)
{
	if (d->role == HEALTH_MUPDATE)
		return strcmp(json_get_text(page, "role"), "mupdate") == 0;
	return strcmp(json_get_text(page, d->role == HEALTH_MEMBER ? "member" : "name"), d->name) == 0 &&
	       strcasecmp(json_get_text(page, "server"), d->server) == 0;
}

static bool is_younger_than(const struct health_daemon *d, int64_t seconds)
{
	return json_object_get(d->page, "uptime_s") != NULL && health_number(d->page, "uptime_s") < seconds;
}

bool health_roster_is_complete(const struct health *h)
{
	const struct health_daemon *m = h->mupdate;

	return m->life == HEALTH_UP && m->is_joined && m->page != NULL && !m->is_stopping &&
	       !is_younger_than(m, RECONNECT_S) && !json_is_false(json_object_get(m->page, "store_in_reach"));
}

static void read_daemon(struct health *h, const json_t *j)
{
	const char *kind = json_get_text(j, "kind"), *name = clean_string(h, j, "name");
	struct health_daemon *d;

	if (strcmp(kind, "mupdate") == 0)
		d = daemon_named(h, HEALTH_MUPDATE, "", "mupdate");
	else if (strcmp(kind, "frontend") == 0)
		d = daemon_named(h, HEALTH_FRONTEND, "", name);
	else
		d = daemon_named(h, HEALTH_MEMBER, server_named(h, clean_string(h, j, "server"))->name, name);
	d->at = json_get_text(j, "at");
	d->admin = health_admin_address(&h->arena, j);
	d->is_listed = true;
	d->is_joined = json_get_flag(j, "up");
	d->is_self = json_get_flag(j, "self");
	d->is_expected = json_get_flag(j, "expected");
	d->is_cyrus = strcmp(kind, "cyrus") == 0;
	d->silence = clean_string(h, j, "silence");
	d->is_unresolved = json_get_flag(j, "unresolved");
	d->page = json_object_get(j, "status");
	if (d->page != NULL && !is_page_of(d->page, d)) {
		d->page = NULL;
		d->silence = "another program answers there";
	}
	d->is_starting = is_younger_than(d, STARTING_S);
	d->is_stopping = json_get_flag(d->page, "draining") || json_get_flag(d->page, "exiting");
	if (health_number(d->page, "time") > 0)
		d->ahead_s = health_number(d->page, "time") - health_number(j, "heard");
}

static void read_term(struct health *h, struct health_server *s, const json_t *j)
{
	s->epoch = health_number(j, "epoch");
	s->master = clean_string(h, j, "master");
	s->in_sync = clean_string(h, j, "in_sync");
}

/* D may know more than the roster: partners, Cyrus servers without members, a later term. */
static void learn_from(struct health *h, size_t number)
{
	const struct health_daemon d = h->daemons[number];
	const char *name;
	json_t *value;

	json_object_foreach (json_object_get(d.page, "reaches"), name, value) {
		if (h->server_count < NAMES_MAX)
			(void)server_named(h, health_say(h, "%s", name));
	}
	json_object_foreach (json_object_get(d.page, "cyrus"), name, value) {
		if (h->server_count < NAMES_MAX)
			(void)server_named(h, health_say(h, "%s", name));
	}
	if (d.role != HEALTH_MEMBER)
		return;
	json_object_foreach (json_object_get(d.page, "peers"), name, value) {
		if (h->daemon_count < NAMES_MAX)
			(void)daemon_named(h, HEALTH_MEMBER, d.server, health_say(h, "%s", name));
	}
	if (!h->daemons[0].is_joined && health_number(d.page, "epoch") > server_named(h, d.server)->epoch)
		read_term(h, server_named(h, d.server), d.page);
}

static void read_names(struct health *h)
{
	struct bytes names = bytes_of(clean_string(h, h->facts, "awaited")), name;
	json_t *j;
	size_t i;

	(void)daemon_named(h, HEALTH_MUPDATE, "", "mupdate"); /* the first one, until they are sorted */
	json_array_foreach (json_object_get(h->facts, "servers"), i, j) {
		struct health_server *s = server_named(h, clean_string(h, j, "name"));

		s->is_listed = true;
		read_term(h, s, j);
	}
	json_array_foreach (json_object_get(h->facts, "daemons"), i, j)
		read_daemon(h, j);
	while (words_next(&names, &name))
		server_named(h, arena_str(&h->arena, name))->is_awaited = true;
	for (i = 0; i < h->daemon_count; i++)
		learn_from(h, i);
	HEALTH_EACH (s, h->servers, h->server_count) {
		for (names = bytes_of(s->in_sync); h->daemon_count < NAMES_MAX && words_next(&names, &name);)
			(void)daemon_named(h, HEALTH_MEMBER, s->name, arena_str(&h->arena, name));
	}
}

static int by_role_and_name(const void *a, const void *b)
{
	const struct health_daemon *x = a, *y = b;
	int order = x->role != y->role ? (int)x->role - (int)y->role : strcmp(x->server, y->server);

	return order != 0 ? order : strcmp(x->name, y->name);
}

static_assert(offsetof(struct health_server, name) == 0, "for order_string()");

static void sort_into_groups(struct health *h)
{
	struct health_daemon *d = h->daemons;

	qsort(h->daemons, h->daemon_count, sizeof(*h->daemons), by_role_and_name);
	qsort(h->servers, h->server_count, sizeof(*h->servers), order_string);
	HEALTH_EACH (s, h->servers, h->server_count) {
		for (s->members = d; d->role == HEALTH_MEMBER && strcmp(d->server, s->name) == 0; d++)
			s->count++;
		s->is_cyrus = s->count > 0 ? s->members[0].is_cyrus : !s->is_awaited && !s->is_listed;
	}
	h->mupdate = &h->daemons[h->daemon_count - 1];
	h->frontends = d;
	h->frontend_count = (size_t)(h->mupdate - d);
}

bool health_has_directory(const struct health_daemon *d)
{
	const json_t *said = json_object_get(d->page, "directory");

	return json_is_true(said) || (json_is_string(said) && json_string_length(said) == 0);
}

static bool vouches_for(const struct health_daemon *other, const struct health_daemon *d)
{
	if (d->role == HEALTH_MUPDATE)
		return health_has_directory(other);
	return strcmp(other->server, d->server) == 0 && json_get_flag(health_peer(other->page, d->name), "connected");
}

/* A partner misses a silent master before the mupdate server does. */
static void date_loss_by_failover(const struct health *h, struct health_daemon *d)
{
	HEALTH_EACH (other, h->daemons, h->daemon_count) {
		const json_t *f = json_object_get(other->page, "last_failover");
		const int64_t ago_s = health_number(f, "ago_s");

		if (strcmp(other->server, d->server) == 0 && strcmp(json_get_text(f, "from"), d->name) == 0 &&
		    strcmp(json_get_text(f, "why"), "silent") == 0 && ago_s > d->lost_s &&
		    ago_s - d->lost_s <= MISSED_WITHIN_S)
			d->lost_s = ago_s;
	}
}

/* A member that has left the in-sync set closes its status port first. Its master knows when it is gone. */
static void note_departure(const struct health *h, struct health_daemon *d)
{
	HEALTH_EACH (other, h->daemons, h->daemon_count) {
		const json_t *peer = strcmp(other->server, d->server) == 0 ? health_peer(other->page, d->name) : NULL;

		if (!json_get_flag(peer, "leaving"))
			continue;
		d->is_stopping = json_get_flag(peer, "connected");
		if (!d->is_stopping)
			d->life = HEALTH_DOWN;
	}
}

/* A restarted mupdate server lists only the members that have come back. Others have to be asked, if that is possible.
 * A partner that answers knows whether D is there, and a server that waits for its members has no master to presume. */
static bool may_be_reconnecting(const struct health *h, const struct health_daemon *d)
{
	HEALTH_EACH (other, h->daemons, h->daemon_count) {
		if (strcmp(other->server, d->server) == 0 && health_peer(other->page, d->name) != NULL)
			return false;
	}
	if (json_get_flag(json_object_get(json_object_get(h->mupdate->page, "servers"), d->server), "awaits_members"))
		return false;
	return d->is_expected || h->mupdate->is_stopping ||
	       (is_younger_than(h->mupdate, RECONNECT_S) && (!d->is_listed || d->admin[0] != '\0'));
}

/* A replica that the mupdate server has just lost has probably stopped, even if its partner has yet to notice. A master
 * is still presumed to serve. */
static bool is_just_lost_replica(struct health *h, const struct health_daemon *d)
{
	return d->role == HEALTH_MEMBER && d->lost_s < NOTICED_S && h->mupdate->is_joined && !h->mupdate->is_starting &&
	       !h->mupdate->is_stopping && strcmp(server_named(h, d->server)->master, d->name) != 0;
}

static void find_life(struct health *h, struct health_daemon *d)
{
	const char *key = d->role == HEALTH_MUPDATE ? d->name : health_say(h, "%s/%s", d->server, d->name);
	bool lives = d->page != NULL || (d->is_joined && h->mupdate->is_joined);
	bool is_vouched_for = false, is_missed = false;

	HEALTH_EACH (other, h->daemons, h->daemon_count) {
		const json_t *lost_s = json_object_get(json_object_get(other->page, "lost_s"), key);

		is_vouched_for = is_vouched_for || vouches_for(other, d);
		is_missed = is_missed || lost_s != NULL;
		if (health_count(lost_s) > d->lost_s)
			d->lost_s = health_count(lost_s);
		if (strcmp(other->server, d->server) == 0 &&
		    bytes_has_word(bytes_of(json_get_text(other->page, "remote")), bytes_of(d->name)))
			d->is_remote = true;
	}
	lives = lives || (is_vouched_for && !(is_missed && is_just_lost_replica(h, d)));
	d->is_expected = may_be_reconnecting(h, d);
	if (lives)
		d->life = HEALTH_UP;
	else if (!d->is_cyrus && ((!d->is_joined && !d->is_expected) || d->silence[0] != '\0'))
		d->life = HEALTH_DOWN;
	if (d->is_cyrus)
		health_read_cyrus_member(h, d);
	if (d->page == NULL)
		note_departure(h, d);
	if (d->life == HEALTH_DOWN)
		date_loss_by_failover(h, d);
}

/* The old master of a hand-over stays in the set, unless it is stopping. Only the new one reports the reason. */
static void find_successor(struct health *h, struct health_server *s)
{
	HEALTH_EACH (m, s->members, s->count) {
		const json_t *f = json_object_get(m->page, "last_failover");
		const char *why = json_get_text(f, "why");
		const bool has_stayed = bytes_has_word(bytes_of(json_get_text(m->page, "in_sync")),
		                                       bytes_of(json_get_text(f, "from")));
		const bool is_leaving = m->is_stopping && strcmp(json_get_text(f, "from"), m->name) == 0;

		if (f != NULL && health_number(f, "ago_s") < HAND_OVER_S &&
		    (strcmp(why, "handed_over") == 0 || (why[0] == '\0' && (has_stayed || is_leaving))))
			s->successor = clean_string(h, f, "to");
	}
}

static void find_serving(struct health_server *s)
{
	HEALTH_EACH (m, s->members, s->count) {
		bool is_presumed = m->page == NULL && m->life != HEALTH_DOWN && !m->is_cyrus &&
		                   strcmp(m->name, s->master) == 0;

		if (strcmp(json_get_text(m->page, "role"), "master") == 0 || (is_presumed && s->serving == NULL))
			s->serving = m;
	}
}

static int by_seconds(const void *a, const void *b)
{
	int64_t x = *(const int64_t *)a, y = *(const int64_t *)b;

	return (x > y) - (x < y);
}

/* The asker's own clock may be the wrong one, so the median counts. The asker only settles a tie. */
static void compare_clocks(struct health *h)
{
	int64_t *all = arena_array(&h->arena, h->daemon_count + 1, sizeof(*all));
	size_t n = 0;

	HEALTH_EACH (d, h->daemons, h->daemon_count) {
		if (health_number(d->page, "time") > 0)
			all[n++] = d->ahead_s;
	}
	n |= 1;
	qsort(all, n, sizeof(*all), by_seconds);
	HEALTH_EACH (d, h->daemons, h->daemon_count) {
		if (health_number(d->page, "time") > 0)
			d->ahead_s -= all[n / 2];
	}
}

void health_read_facts(struct health *h)
{
	h->daemons = arena_array(&h->arena, 1, sizeof(*h->daemons));
	h->servers = arena_array(&h->arena, 1, sizeof(*h->servers));
	read_names(h);
	health_read_hosts(h);
	sort_into_groups(h);
	HEALTH_EACH (d, h->daemons, h->daemon_count)
		find_life(h, d);
	HEALTH_EACH (s, h->servers, h->server_count) {
		find_serving(s);
		find_successor(h, s);
	}
	compare_clocks(h);
}
