/* dir_status.c - what the admin's thread may tell of servers and frontends: written down whenever they change, since
 * the node table itself is the loop's alone. */
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "dir_session.h"
#include "json.h"
#include "metric.h"
#include "node_line.h"
#include "role.h"

/* Writing it takes time for each server, and after a restart all of them join and report together. In a larger cluster,
 * the changes of DELAY_MS are therefore written together. */
#define MAX_SERVERS_UNDELAYED 16
#define DELAY_MS 100

static const char *role_of_member(const struct server *server, const struct member *m)
{
	return strcmp(m->node.name, server->master) == 0 ? "master" : "replica";
}

static void status_addresses(struct buffer *b, const struct services *at, bool is_member)
{
	for (size_t i = 0; i < SERVICE_COUNT; i++) {
		if (node_shows(at, is_member, (enum service)i))
			json_key_string(b, service_name((enum service)i), bytes_of(at->at[i]));
	}
}

static void status_member(struct buffer *b, const struct server *server, const struct member *m)
{
	json_key(b, m->node.name);
	buffer_add_u8(b, '{');
	json_key_string(b, "role", bytes_of(role_of_member(server, m)));
	json_key_bool(b, "up", m->node.session != 0);
	json_key_bool(b, "in_sync", term_has_member(bytes_of(server->in_sync), bytes_of(m->node.name)));
	if (m->is_refused && m->node.session == 0)
		json_key_bool(b, "refused", true);
	status_addresses(b, &m->node.at, true);
	buffer_add_u8(b, '}');
}

/* Take the next name off *NAMES. */
static bool next_name(struct bytes *names, struct bytes *name_r)
{
	*name_r = bytes_cut(names, ' ');
	return name_r->n > 0;
}

static const struct member *find_member(const struct server *server, struct bytes name)
{
	LIST_EACH(at, &server->members)
	{
		const struct member *m = LIST_OBJECT(at, struct member, in_server);

		if (bytes_equal_str(name, m->node.name))
			return m;
	}
	return NULL;
}

/* Members on record that have not joined since this process began. */
static void status_missing(struct buffer *b, const struct server *server)
{
	struct bytes names = bytes_of(server->in_sync), name;

	while (next_name(&names, &name)) {
		struct member missing = { .node.name = bytes_to_str(name) };

		if (find_member(server, name) == NULL)
			status_member(b, server, &missing);
		free(missing.node.name);
	}
}

static void problem(struct buffer *b, const char *fmt, ...) __attribute__((format(printf, 2, 3)));
static void problem(struct buffer *b, const char *fmt, ...)
{
	char text[600];
	va_list ap;

	va_start(ap, fmt);
	(void)vsnprintf(text, sizeof(text), fmt, ap);
	va_end(ap);
	json_sep(b);
	json_add_text(b, bytes_of(text));
}

/* Who has to join before SERVER gets a configuration, by the newest that a member has told. */
static void problem_of_new(struct buffer *b, const struct server *server)
{
	const struct member *newest = NULL;
	struct bytes names, name;

	LIST_EACH(at, &server->members)
	{
		const struct member *m = LIST_OBJECT(at, struct member, in_server);

		if (m->node.session != 0 && m->claim_epoch > server->epoch &&
		    (newest == NULL || m->claim_epoch > newest->claim_epoch))
			newest = m;
	}
	names = newest == NULL ? BYTES_NONE : bytes_of(newest->claim_in_sync);
	while (next_name(&names, &name)) {
		const struct member *m = find_member(server, name);

		if (m == NULL || m->node.session == 0)
			problem(b, "%s gets no master before %.*s has joined, which may have more than the others",
			        server->name, BYTES_FMT(name));
	}
}

static bool has_refused_member(const struct server *server)
{
	LIST_EACH(at, &server->members)
	{
		if (LIST_OBJECT(at, struct member, in_server)->is_refused)
			return true;
	}
	return false;
}

static void problems_of_server(struct directory *d, struct buffer *b, const struct server *server)
{
	struct bytes names = bytes_of(server->in_sync), name;

	if (dir_awaits_first_members(d, server))
		problem(b,
		        "%s waits for all its members before its first start: start them, or, if it has never had mail, run \"roost promote %s MEMBER --yes\"",
		        server->name, server->name);
	else if (dir_is_awaited(d, server) && !has_refused_member(server))
		problem(b,
		        "%s has yet to tell which mailboxes it has: start it, or give it up by \"roost mailbox give-up %s\"",
		        server->name, server->name);
	if (server->is_foreign)
		return;
	problem_of_new(b, server);
	if (server_awaits_members(server))
		problem(b,
		        "%s waits for all its members, because the directory may be out of date: start them, or override that with \"roost promote %s MEMBER --yes\"",
		        server->name, server->name);
	while (next_name(&names, &name)) {
		if (find_member(server, name) == NULL)
			problem(b, "%.*s of %s is not connected", BYTES_FMT(name), server->name);
	}
	LIST_EACH(at, &server->members)
	{
		const struct member *m = LIST_OBJECT(at, struct member, in_server);

		if (m->node.session == 0 && m->is_refused)
			problem(b, "%s of %s cannot join with the partition that it has: see its log", m->node.name,
			        server->name);
		else if (m->node.session == 0)
			problem(b, "%s of %s is not connected", m->node.name, server->name);
		else if (server->epoch > 0 && !member_is_remote(m) &&
		         !term_has_member(bytes_of(server->in_sync), bytes_of(m->node.name)))
			problem(b, "%s of %s is not in sync", m->node.name, server->name);
	}
}

static void status_problems(struct directory *d, struct buffer *b)
{
	json_key(b, "problems");
	buffer_add_u8(b, '[');
	MAP_EACH (entry, &d->nodes.servers) {
		if (!dir_server_is_removed(d, entry.value))
			problems_of_server(d, b, entry.value);
	}
	buffer_add_u8(b, ']');
}

static void status_server(struct directory *d, struct buffer *b, const struct server *server)
{
	const bool seems_new = dir_awaits_first_members(d, server);

	json_key(b, server->name);
	buffer_add_u8(b, '{');
	json_key_u64(b, "epoch", server->epoch);
	json_key_string(b, "master", bytes_of(server->master));
	json_key_string(b, "in_sync", bytes_of(server->in_sync));
	json_key_bool(b, "joins", !server->is_foreign);
	if (!server->is_foreign) {
		const struct member *master = find_member(server, bytes_of(server->master));

		json_key_bool(b, "master_up", master != NULL && master->node.session != 0);
		json_key_bool(b, "awaits_members", seems_new || server_awaits_members(server));
		if (seems_new)
			json_key_bool(b, "seems_new", true);
		if (dir_server_is_forgotten(server))
			json_key_bool(b, "forgotten", true);
	}
	json_key(b, "members");
	buffer_add_u8(b, '{');
	LIST_EACH(at, &server->members)
	status_member(b, server, LIST_OBJECT(at, struct member, in_server));
	if (!server->is_foreign)
		status_missing(b, server);
	buffer_add_str(b, "}}");
}

static void status_front(struct buffer *b, const struct node *f)
{
	json_key(b, f->name);
	buffer_add_u8(b, '{');
	json_key_bool(b, "up", f->session != 0);
	status_addresses(b, &f->at, false);
	buffer_add_u8(b, '}');
}

static void metric_of_member(struct buffer *b, const char *metric, const struct server *server, const struct member *m,
                             bool value)
{
	buffer_addf(b, "%s{", metric);
	metric_add_label(b, "server", server->name);
	buffer_add_str(b, ",");
	metric_add_label(b, "member", m->node.name);
	buffer_addf(b, "} %d\n", value ? 1 : 0);
}

static void metrics_of_presence(struct directory *d, struct buffer *b)
{
	MAP_EACH (entry, &d->nodes.servers) {
		const struct server *server = entry.value;

		LIST_EACH(at, &server->members)
		{
			const struct member *m = LIST_OBJECT(at, struct member, in_server);

			if (!server->is_foreign)
				metric_of_member(b, "roost_directory_member_up", server, m, m->node.session != 0);
		}
	}
	MAP_EACH (entry, &d->nodes.servers) {
		const struct server *server = entry.value;

		buffer_add_str(b, "roost_directory_server_awaited{");
		metric_add_label(b, "server", server->name);
		buffer_addf(b, "} %d\n", dir_is_awaited(d, server) ? 1 : 0);
	}
}

static void status_servers(struct directory *d, struct buffer *status, struct buffer *metrics, struct map *roles)
{
	MAP_EACH (entry, &d->nodes.servers) {
		const struct server *server = entry.value;

		if (dir_server_is_removed(d, server))
			continue;
		status_server(d, status, server);
		LIST_EACH(at, &server->members)
		{
			struct member *m = LIST_OBJECT(at, struct member, in_server);
			struct buffer key = { 0 };

			metric_of_member(metrics, "roost_directory_master", server, m,
			                 strcmp(m->node.name, server->master) == 0);
			if (!server->is_foreign || server->epoch == 0)
				continue;
			buffer_addf(&key, "%s/%s", server->name, m->node.name);
			/* A map's values are not const; this one is only ever read. */
			(void)map_put(roles, buffer_bytes(&key), (void *)(uintptr_t)role_of_member(server, m));
			buffer_fini(&key);
		}
	}
}

static void list_in_roster(void *roster, struct node *n)
{
	const struct node_line line = {
		.server = bytes_of(n->server), .name = bytes_of(n->name), .at = n->at, .is_up = n->session != 0
	};

	roster_note_node(roster, &line);
}

static void update_roster(struct directory *d)
{
	struct roster *roster = d->role->roster;
	struct buffer awaited = { 0 };

	node_table_each(&d->nodes, list_in_roster, roster);
	MAP_EACH (entry, &d->nodes.servers) {
		const struct server *s = entry.value;

		if (server_is_known(s) && !dir_server_is_removed(d, s))
			roster_note_term(roster, entry.key, s->epoch, bytes_of(s->master), bytes_of(s->in_sync));
		if (dir_is_awaited(d, s))
			buffer_addf(&awaited, "%s ", s->name);
	}
	roster_note_awaited(roster, buffer_bytes(&awaited));
	buffer_fini(&awaited);
}

static void forget(struct directory *d)
{
	buffer_fini(&d->told.status);
	buffer_fini(&d->told.metrics);
	map_fini(&d->told.roles);
}

static void write_status(void *arg)
{
	struct directory *d = arg;
	struct buffer status = { 0 }, metrics = { 0 };
	struct map roles = { 0 };

	buffer_add_str(&status, "\"servers\":{");
	status_servers(d, &status, &metrics, &roles);
	buffer_add_str(&status, "},\"frontends\":{");
	MAP_EACH (entry, &d->nodes.fronts)
		status_front(&status, entry.value);
	buffer_add_str(&status, "},\"awaited\":[");
	MAP_EACH (entry, &d->nodes.servers) {
		if (!dir_is_awaited(d, entry.value))
			continue;
		json_sep(&status);
		json_add_text(&status, entry.key);
	}
	buffer_add_u8(&status, ']');
	status_problems(d, &status);
	d->hooks->accounts_daemons_json(d, &status);
	d->hooks->accounts_daemons_changed(d);
	metrics_of_presence(d, &metrics);
	update_roster(d);
	(void)pthread_mutex_lock(&d->told.lock);
	forget(d);
	d->told.status = status;
	d->told.metrics = metrics;
	d->told.roles = roles;
	(void)pthread_mutex_unlock(&d->told.lock);
	timer_free(&d->status_timer);
}

void dir_status_changed(struct directory *d)
{
	if (d->nodes.servers.n <= MAX_SERVERS_UNDELAYED) {
		write_status(d);
	} else if (d->status_timer == NULL && !d->is_stopping) {
		d->status_timer = timer_new(d->loop, write_status, d);
		timer_start(d->status_timer, DELAY_MS, 0);
	}
}

void dir_status_fini(struct directory *d)
{
	forget(d);
}

const char *dir_status_role(struct directory *d, struct bytes member)
{
	const char *role;

	(void)pthread_mutex_lock(&d->told.lock);
	role = map_get(&d->told.roles, member);
	(void)pthread_mutex_unlock(&d->told.lock);
	return role;
}
