/* dir_cyrus.c - the checks and reports of Cyrus backends, and the terms that follow from them.
 *
 * The loop runs a round every second, and leaves its findings under a lock for the admin thread, which leaves the
 * members' reports there. Several mupdate servers each decide alone; a new term must name the present epoch. */
#include "dir_cyrus.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "alloc.h"
#include "clock.h"
#include "dir_members.h"
#include "greeting_check.h"
#include "json.h"
#include "log.h"
#include "server_index.h"

#define REPORT_VALID_MS 4000

struct watched_member {
	char *name;
	char *host; /* from the `members-` line; NULL if that has only an account */
	struct greeting_check check;

	/* Under the lock. */
	bool has_reported;
	uint64_t reported_ms;
	struct cyrus_report report;
	const char *state; /* as in /status.json */
	struct fault why_down;
};

struct watched_server {
	struct list in_watch;
	char *name;
	struct watched_member members[SERVER_MEMBERS_MAX];
	size_t count;
	struct cyrus_outage outage;

	/* Under the lock. */
	uint64_t epoch;
	const struct watched_member *master; /* NULL: not known */
};

struct dir_cyrus {
	struct timer *timer;
	pthread_mutex_t lock;
	struct list servers; /* only the loop changes it, under the lock */
};

static struct watched_server *find_watched_server(struct dir_cyrus *w, struct bytes name)
{
	LIST_EACH(at, &w->servers)
	{
		struct watched_server *s = LIST_OBJECT(at, struct watched_server, in_watch);

		if (bytes_equal_nocase_str(name, s->name))
			return s;
	}
	return NULL;
}

static struct watched_member *find_watched_member(struct watched_server *s, struct bytes name)
{
	for (size_t i = 0; i < s->count; i++) {
		if (bytes_equal_str(name, s->members[i].name))
			return &s->members[i];
	}
	return NULL;
}

/* ROW is the server's `members-` line. Without one, the server is its own only member. */
static void watch_server(struct dir_cyrus *w, struct bytes name, const char *row)
{
	struct watched_server *s = must_calloc(1, sizeof(*s));
	struct bytes words = row != NULL ? bytes_of(row) : name;
	struct bytes member;

	s->name = bytes_to_str(name);
	for (char *c = s->name; *c != '\0'; c++)
		*c = (char)ascii_lower((uint8_t)*c);
	while (dir_members_next(&words, &member)) {
		struct watched_member *m = &s->members[s->count];

		if (find_watched_member(s, member) != NULL)
			continue;
		m->name = bytes_to_str(member);
		m->host = row != NULL ? dir_members_host(bytes_of(row), member) : NULL;
		m->state = "checking";
		s->count++;
	}
	list_push(&w->servers, &s->in_watch);
}

static void free_watched_server(struct watched_server *s)
{
	list_remove(&s->in_watch);
	for (size_t i = 0; i < s->count; i++) {
		greeting_check_cancel(&s->members[i].check);
		free(s->members[i].name);
		free(s->members[i].host);
	}
	free(s->name);
	free(s);
}

static bool has_mailbox_records(struct directory *d, struct bytes server)
{
	struct list_digest digest = { 0 };
	struct fault why;
	struct kv_txn *t = kv_read(d->kv, &why);

	if (t == NULL)
		return false;
	if (server_index_is_complete(t))
		(void)server_index_digest(t, server, &digest);
	kv_end(&t);
	return digest.records != 0;
}

/* A Roost server has a term before it has mailboxes, unless the directory has lost its data. */
static bool is_cyrus_without_line(struct directory *d, struct bytes name)
{
	const struct server *s = node_table_server(&d->nodes, name, false);

	if (s != NULL && (s->epoch > 0 || !list_is_empty(&s->members) || dir_is_awaited(d, s)))
		return false;
	return has_mailbox_records(d, name);
}

/* The key `servers` can be reloaded, and a server in it may turn out to be Roost's. */
static void update_servers_without_line(struct directory *d)
{
	struct dir_cyrus *w = d->cyrus;
	struct bytes name;

	LIST_EACH(at, &w->servers)
	{
		struct watched_server *s = LIST_OBJECT(at, struct watched_server, in_watch);

		if (dir_members_has(d->config, bytes_of(s->name)))
			continue;
		if (!dir_is_configured(d, s->name) || !is_cyrus_without_line(d, bytes_of(s->name)))
			free_watched_server(s);
	}
	for (size_t i = 0; config_word(d->config, "servers", i, &name); i++) {
		if (find_watched_server(w, name) == NULL && is_cyrus_without_line(d, name))
			watch_server(w, name, NULL);
	}
}

static void check_watched_member(struct directory *d, const struct watched_server *s, struct watched_member *m)
{
	const uint64_t port = config_number(d->config, "cyrus_check_port");
	const bool was_down = strcmp(m->state, "down") == 0;
	const char *host = m->host;
	char *address;

	/* Frontends reach the master under the server's name. */
	if (host == NULL && m == s->master)
		host = s->name;
	if (host == NULL || port == 0) {
		greeting_check_cancel(&m->check);
		m->check = (struct greeting_check){ 0 };
		m->state = port == 0 ? "not_checked" : "no_address";
		return;
	}
	if (greeting_check_is_down(&m->check)) {
		m->state = "down";
		m->why_down = m->check.why;
		if (!was_down)
			log_event(LOG_WARNING, "directory.cyrus.down", LOG_STR("server", s->name),
			          LOG_STR("member", m->name), LOG_FAULT(&m->why_down));
	} else if (m->check.result == CYRUS_GREETED) {
		m->state = "up";
		if (was_down)
			log_event(LOG_INFO, "directory.cyrus.up", LOG_STR("server", s->name),
			          LOG_STR("member", m->name));
	}
	address = must_printf("%s:%" PRIu64, host, port);
	greeting_check_begin(&m->check, d->loop, address);
	free(address);
}

static bool is_member_reporting(const struct watched_member *m)
{
	return m->has_reported && clock_mono_ms() - m->reported_ms <= REPORT_VALID_MS;
}

static struct cyrus_member facts_of_member(const struct watched_member *m)
{
	return (struct cyrus_member){ .check = m->check.result,
		                      .is_late = greeting_check_is_late(&m->check),
		                      .is_reporting = is_member_reporting(m),
		                      .report = m->report };
}

/* The other member of a pair; NULL for any other server. */
static const struct watched_member *partner_of_member(const struct watched_server *s, const struct watched_member *m)
{
	if (s->count != 2)
		return NULL;
	return m == &s->members[0] ? &s->members[1] : &s->members[0];
}

/* REPLICA: NULL if only MASTER is in sync. */
static void request_cyrus_term(struct directory *d, const struct watched_server *s, const char *master,
                               const char *replica)
{
	struct dir_change *c = change_new(CHANGE_TERM);

	c->server = arena_copy(&c->arena, bytes_of(s->name));
	c->member = arena_copy(&c->arena, bytes_of(master));
	c->asked_epoch = s->epoch;
	c->wanted.master = c->member;
	c->wanted.in_sync = c->member;
	if (replica != NULL)
		c->wanted.in_sync = bytes_of(arena_printf(&c->arena, "%s %s", master, replica));
	dir_writer_submit(d->writer, c);
}

static void decide_pair(struct directory *d, struct watched_server *s, const struct server *record)
{
	const struct watched_member *master = s->master;
	const struct watched_member *replica = partner_of_member(s, master);
	const struct cyrus_member of_master = facts_of_member(master);
	const struct cyrus_member of_replica = facts_of_member(replica);
	const bool is_in_sync = term_has_member(bytes_of(record->in_sync), bytes_of(replica->name));

	switch (cyrus_pair_decide(&s->outage, &of_master, &of_replica, is_in_sync)) {
	case CYRUS_KEEP:
		break;
	case CYRUS_FAIL_OVER:
		log_event(LOG_WARNING, "directory.cyrus.failover", LOG_STR("server", s->name),
		          LOG_STR("from", master->name), LOG_STR("to", replica->name),
		          LOG_U64("backlog_s", master->report.backlog_s));
		s->outage = (struct cyrus_outage){ 0 };
		request_cyrus_term(d, s, replica->name, NULL);
		break;
	case CYRUS_ADD_REPLICA:
		request_cyrus_term(d, s, master->name, replica->name);
		break;
	case CYRUS_DROP_REPLICA:
		request_cyrus_term(d, s, master->name, NULL);
		break;
	}
}

static void watch_one_server(struct directory *d, struct watched_server *s)
{
	const struct server *record = node_table_server(&d->nodes, bytes_of(s->name), false);
	const bool has_term = record != NULL && record->epoch > 0;

	s->epoch = has_term ? record->epoch : 0;
	s->master = has_term ? find_watched_member(s, bytes_of(record->master)) : NULL;
	if (s->count == 1)
		s->master = &s->members[0];
	for (size_t i = 0; i < s->count; i++)
		check_watched_member(d, s, &s->members[i]);
	if (s->count == 2 && s->master != NULL && atomic_load(&d->is_in_reach))
		decide_pair(d, s, record);
}

static void run_cyrus_round(void *arg)
{
	struct directory *d = arg;
	struct dir_cyrus *w = d->cyrus;

	(void)pthread_mutex_lock(&w->lock);
	update_servers_without_line(d);
	LIST_EACH(at, &w->servers)
	{
		watch_one_server(d, LIST_OBJECT(at, struct watched_server, in_watch));
	}
	(void)pthread_mutex_unlock(&w->lock);
}

void dir_cyrus_start(struct directory *d)
{
	struct dir_cyrus *w = must_calloc(1, sizeof(*w));
	const char *name, *row;

	(void)pthread_mutex_init(&w->lock, NULL);
	list_init(&w->servers);
	for (size_t i = 0; config_family(d->config, "members-", i, &name, &row); i++)
		watch_server(w, bytes_of(name), row);
	w->timer = timer_new(d->loop, run_cyrus_round, d);
	timer_start(w->timer, 0, CYRUS_ROUND_MS);
	d->cyrus = w;
}

void dir_cyrus_stop(struct directory *d)
{
	struct dir_cyrus *w = d->cyrus;

	if (w == NULL)
		return;
	timer_free(&w->timer);
	(void)pthread_mutex_lock(&w->lock);
	LIST_EACH(at, &w->servers)
	{
		free_watched_server(LIST_OBJECT(at, struct watched_server, in_watch));
	}
	(void)pthread_mutex_unlock(&w->lock);
}

void dir_cyrus_free(struct directory *d)
{
	struct dir_cyrus *w = d->cyrus;

	if (w == NULL)
		return;
	d->cyrus = NULL;
	(void)pthread_mutex_destroy(&w->lock);
	free(w);
}

static void write_watched_member(struct buffer *to, const struct watched_server *s, const struct watched_member *m)
{
	json_key(to, m->name);
	buffer_add_u8(to, '{');
	json_key_bool(to, "master", m == s->master);
	json_key_string(to, "state", bytes_of(m->state));
	if (strcmp(m->state, "down") == 0)
		json_key_string(to, "failure", bytes_of(m->why_down.what));
	if (is_member_reporting(m)) {
		json_key_string(to, "acts_as", bytes_of(m->report.is_master ? "master" : "replica"));
		json_key_string(to, "copy", bytes_of(m->report.copy));
		json_key_u64(to, "backlog_s", m->report.backlog_s);
	}
	json_key_bool(to, "has_reported", m->has_reported);
	buffer_add_u8(to, '}');
}

void dir_cyrus_json(struct directory *d, struct buffer *to)
{
	struct dir_cyrus *w = d->cyrus;

	if (w == NULL)
		return;
	json_key(to, "cyrus");
	buffer_add_u8(to, '{');
	(void)pthread_mutex_lock(&w->lock);
	LIST_EACH(at, &w->servers)
	{
		const struct watched_server *s = LIST_OBJECT(at, struct watched_server, in_watch);

		json_key(to, s->name);
		buffer_add_u8(to, '{');
		for (size_t i = 0; i < s->count; i++)
			write_watched_member(to, s, &s->members[i]);
		buffer_add_u8(to, '}');
	}
	(void)pthread_mutex_unlock(&w->lock);
	buffer_add_u8(to, '}');
}

static int refuse_report(struct buffer *answer, int status, const char *text)
{
	buffer_add_str(answer, text);
	return status;
}

/* The answer is "EPOCH ROLE ID". ID is the `copy` that the partner reports in the opposite role, or "-". */
static int store_report(struct directory *d, struct watched_server *s, const char *peer,
                        const struct cyrus_report *report, struct buffer *answer)
{
	const struct watched_member *partner;
	struct watched_member *m;
	const char *id = "-";

	if (s == NULL || s->count != 2)
		return refuse_report(answer, 404, "no members- line names a pair for this server");
	m = find_watched_member(s, dir_members_at(d->config, bytes_of(s->name), peer));
	if (m == NULL)
		return refuse_report(answer, 403, "your address is not in the server's members- line");
	m->has_reported = true;
	m->reported_ms = clock_mono_ms();
	m->report = *report;
	if (s->master == NULL || !atomic_load(&d->is_in_reach))
		return refuse_report(answer, 503, "the master is not known here");
	partner = partner_of_member(s, m);
	if (is_member_reporting(partner) && partner->report.is_master == (partner == s->master) &&
	    partner->report.copy[0] != '\0')
		id = partner->report.copy;
	buffer_addf(answer, "%" PRIu64 " %s %s", s->epoch, m == s->master ? "master" : "replica", id);
	return 200;
}

int dir_cyrus_report(struct directory *d, const char *server, const char *peer, struct bytes query,
                     struct buffer *answer)
{
	struct dir_cyrus *w = d->cyrus;
	struct cyrus_report report;
	int status;

	if (w == NULL)
		return refuse_report(answer, 503, "this mupdate server does not watch Cyrus");
	if (!cyrus_report_parse(query, &report))
		return refuse_report(answer, 400, "the report is malformed");
	(void)pthread_mutex_lock(&w->lock);
	status = store_report(d, find_watched_server(w, bytes_of(server)), peer, &report, answer);
	(void)pthread_mutex_unlock(&w->lock);
	return status;
}
