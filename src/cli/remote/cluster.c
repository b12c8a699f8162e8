/* cluster.c - asks the directory about servers and mailboxes. XWATCH reports the servers and daemons. On a connection
 * that is watching already, a change may precede that report, so a later line replaces an earlier one. */
#include "cluster.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "alloc.h"
#include "backend_login.h"
#include "directory_link.h"
#include "location.h"
#include "mailbox_type.h"
#include "names.h"
#include "registry_remote.h"
#include "words.h"

#define READ_MS 5000
#define FIND_MS 10000
#define LOOK_UP_MS 30000

struct cluster_reading {
	struct cluster *cluster;
	mupdate_record_fn *record;
	void *arg;
	bool has_record;
};

/* L is connected. */
static bool call_directory(struct directory_link *l, struct directory_call call, struct fault *why)
{
	const char *last = call.count > 0 ? call.commands[call.count - 1].word : "XWATCH";
	struct buffer text = { 0 };
	enum directory_outcome outcome;

	call.text = &text;
	outcome = directory_link_call(l, &call);
	if (outcome == DIRECTORY_LATE)
		(void)fault_set(why, FAULT_TRANSIENT, "the mupdate server did not answer %s in time",
		                strcmp(last, "XPREFIX") == 0 ? "LIST" : last);
	else if (outcome == DIRECTORY_LOST)
		(void)fault_set(why, FAULT_TRANSIENT,
		                "the connection to the mupdate server was lost before it responded");
	else if (outcome != DIRECTORY_OK)
		(void)fault_set(why, FAULT_CLIENT, "the mupdate server responded: %.*s",
		                BYTES_FMT(buffer_bytes(&text)));
	buffer_fini(&text);
	return outcome == DIRECTORY_OK;
}

static bool connect_to_roost_directory(struct directory_link *l, const struct config *config, struct fault *why)
{
	return directory_link_connect(l, config, why) &&
	       (directory_link_level(l) > 0 ||
	        fault_set(why, FAULT_CLIENT,
	                  "this is not a Roost mupdate server, so it has no information on members and roles"));
}

static int node_order(const void *a, const void *b)
{
	const struct cluster_node *x = a, *y = b;

	return strcmp(x->name, y->name);
}

static int server_order(const void *a, const void *b)
{
	const struct cluster_server *x = a, *y = b;

	return strcmp(x->name, y->name);
}

static void on_server(void *arg, struct bytes server, uint64_t epoch, struct bytes master, struct bytes in_sync)
{
	struct cluster *c = ((struct cluster_reading *)arg)->cluster;
	const struct cluster_server *known = cluster_server(c, server);
	const size_t i = known != NULL ? (size_t)(known - c->servers) : c->server_count;

	if (known == NULL)
		c->servers = must_realloc(c->servers, ++c->server_count, sizeof(*c->servers));
	c->servers[i] = (struct cluster_server){ .name = arena_str(&c->arena, server),
		                                 .master = arena_str(&c->arena, master),
		                                 .in_sync = arena_str(&c->arena, in_sync),
		                                 .epoch = epoch };
}

static void on_node(void *arg, const struct node_line *n)
{
	struct cluster *c = ((struct cluster_reading *)arg)->cluster;
	struct cluster_node **all = n->server.n > 0 ? &c->members : &c->fronts;
	size_t *count = n->server.n > 0 ? &c->member_count : &c->front_count;
	const struct cluster_node *known = cluster_node(c, n->server, n->name);
	const size_t i = known != NULL ? (size_t)(known - *all) : *count;

	if (known == NULL) {
		*all = must_realloc(*all, ++*count, sizeof(**all));
		(*all)[i] = (struct cluster_node){ .server = arena_str(&c->arena, n->server),
			                           .name = arena_str(&c->arena, n->name) };
	}
	(*all)[i].at = n->at;
	(*all)[i].is_up = n->is_up;
}

static void on_awaited(void *arg, struct bytes servers)
{
	struct cluster *c = ((struct cluster_reading *)arg)->cluster;

	c->awaited = arena_str(&c->arena, servers);
}

static const struct mupdate_client_events cluster_events = { .on_server = on_server,
	                                                     .on_node = on_node,
	                                                     .on_awaited = on_awaited };

static bool read_cluster_through(struct directory_link *l, const struct config *config, struct cluster *c,
                                 struct fault *why)
{
	struct cluster_reading r = { .cluster = c };
	const struct directory_call call = { .timeout_ms = READ_MS, .watch = &cluster_events, .arg = &r };

	*c = (struct cluster){ 0 };
	return connect_to_roost_directory(l, config, why) && call_directory(l, call, why);
}

struct key_question {
	const struct config *config;
	bool needs_password;
};

static bool read_use_of_keys(void *arg, struct registry_txn *t, struct fault *why)
{
	struct key_question *q = arg;

	q->needs_password = !backends_take_keys(t, q->config);
	return true;
}

static void note_key_servers(const struct config *config, struct cluster *c)
{
	struct key_question q = { .config = config };
	struct fault ignored;

	if (!config_switch(config, "restrict_backends") ||
	    (registry_remote_try(config, read_use_of_keys, &q, &ignored) && q.needs_password))
		return;
	for (size_t i = 0; i < c->member_count; i++)
		(void)snprintf(c->members[i].at.key_server, sizeof(c->members[i].at.key_server), "%s",
		               c->members[i].server);
}

bool cluster_read(const struct config *config, struct cluster *c, struct fault *why)
{
	if (!read_cluster_through(directory_link_shared(), config, c, why)) {
		cluster_fini(c);
		return false;
	}
	if (c->server_count > 0)
		qsort(c->servers, c->server_count, sizeof(*c->servers), server_order);
	if (c->member_count > 0)
		qsort(c->members, c->member_count, sizeof(*c->members), node_order);
	if (c->front_count > 0)
		qsort(c->fronts, c->front_count, sizeof(*c->fronts), node_order);
	for (size_t i = 0; i < c->front_count; i++)
		c->fronts[i].at.frontend = c->fronts[i].name;
	note_key_servers(config, c);
	return true;
}

bool cluster_read_for_server(const struct config *config, struct bytes name, struct cluster *c,
                             const struct cluster_server **server_r, struct fault *why)
{
	if (!cluster_read(config, c, why))
		return false;
	*server_r = cluster_server(c, name);
	if (cluster_check_not_pending(c, name, why))
		return true;
	cluster_fini(c);
	return false;
}

bool cluster_read_roster(const struct config *config, struct roster *roster, struct fault *why)
{
	struct directory_link *l = directory_link_new(roster);
	struct cluster c;
	const bool ok = read_cluster_through(l, config, &c, why);

	directory_link_free(&l);
	cluster_fini(&c);
	return ok;
}

const struct cluster_server *cluster_server(const struct cluster *c, struct bytes name)
{
	for (size_t i = 0; i < c->server_count; i++) {
		if (location_same_server(bytes_of(c->servers[i].name), name))
			return &c->servers[i];
	}
	return NULL;
}

const struct cluster_node *cluster_node(const struct cluster *c, struct bytes server, struct bytes name)
{
	const struct cluster_node *nodes = server.n > 0 ? c->members : c->fronts;
	const size_t count = server.n > 0 ? c->member_count : c->front_count;

	for (size_t i = 0; i < count; i++) {
		if (location_same_server(bytes_of(nodes[i].server), server) && bytes_equal_str(name, nodes[i].name))
			return &nodes[i];
	}
	return NULL;
}

const struct cluster_node *cluster_master(const struct cluster *c, struct bytes server)
{
	const struct cluster_server *s = cluster_server(c, server);

	return s != NULL ? cluster_node(c, server, bytes_of(s->master)) : NULL;
}

const struct services *cluster_connected_master(const struct cluster *c, struct bytes server)
{
	const struct cluster_node *master = cluster_master(c, server);

	return master != NULL && master->is_up ? &master->at : NULL;
}

const struct cluster_node *cluster_connected_member(const struct cluster *c, struct bytes server)
{
	for (size_t i = 0; i < c->member_count; i++) {
		if (c->members[i].is_up && location_same_server(bytes_of(c->members[i].server), server))
			return &c->members[i];
	}
	return NULL;
}

const struct cluster_node *cluster_connected_frontend(const struct cluster *c)
{
	for (size_t i = 0; i < c->front_count; i++) {
		if (c->fronts[i].is_up)
			return &c->fronts[i];
	}
	return NULL;
}

bool cluster_is_member_up(const struct cluster *c, const char *server, const char *member)
{
	const struct cluster_node *n = cluster_node(c, bytes_of(server), bytes_of(member));

	return n != NULL && n->is_up;
}

enum server_kind cluster_server_kind(const struct cluster *c, struct bytes server)
{
	enum server_kind kind = SERVER_UNKNOWN;

	for (size_t i = 0; i < c->member_count; i++) {
		if (!location_same_server(bytes_of(c->members[i].server), server))
			continue;
		if (!services_empty(&c->members[i].at))
			return SERVER_ROOST;
		kind = SERVER_FOREIGN;
	}
	return kind == SERVER_UNKNOWN && cluster_server(c, server) != NULL ? SERVER_ROOST : kind;
}

bool cluster_awaits(const struct cluster *c, struct bytes server)
{
	return words_have(bytes_of(c->awaited), server);
}

bool cluster_check_not_pending(const struct cluster *c, struct bytes server, struct fault *why)
{
	return server.n == 0 || cluster_server_kind(c, server) != SERVER_UNKNOWN || !cluster_awaits(c, server) ||
	       fault_set(why, FAULT_TRANSIENT, "%.*s has not connected to the mupdate server yet; see `roost status`",
	                 BYTES_FMT(server));
}

void cluster_fini(struct cluster *c)
{
	free(c->servers);
	free(c->members);
	free(c->fronts);
	arena_fini(&c->arena);
	*c = (struct cluster){ 0 };
}

bool cluster_command(const struct config *config, const char *verb, const struct bytes *args, size_t count,
                     uint64_t timeout_ms, mupdate_record_fn *record, void *arg, struct fault *why)
{
	struct directory_link *l = directory_link_shared();
	const struct directory_command command = { verb, args, count };
	const struct directory_call call = {
		.commands = &command, .count = 1, .timeout_ms = timeout_ms, .record = record, .arg = arg
	};

	return directory_link_connect(l, config, why) && call_directory(l, call, why);
}

static void pass_found_record(void *arg, struct bytes name, struct bytes location, bool is_active, struct bytes acl)
{
	struct cluster_reading *r = arg;

	r->has_record = true;
	r->record(r->arg, name, location, is_active, acl);
}

/* One call reads both the record and the awaited servers, so that they are of the same moment. L is connected. */
static bool find_while_watching(struct directory_link *l, struct bytes name, struct cluster_reading *r,
                                struct fault *why)
{
	const struct directory_command find = { "FIND", &name, 1 };
	struct directory_call call = {
		.commands = &find, .count = 1, .timeout_ms = FIND_MS, .record = pass_found_record, .arg = r
	};

	if (directory_link_level(l) > 0)
		call.watch = &cluster_events;
	return call_directory(l, call, why);
}

struct found_mailbox {
	struct buffer *location;
	bool was_awaited;
	const struct cluster *cluster;
};

static void note_location(void *arg, struct bytes name, struct bytes location, bool is_active, struct bytes acl)
{
	struct found_mailbox *f = arg;

	(void)name;
	(void)acl;
	if (!is_active)
		return;
	buffer_add(f->location, location);
	f->was_awaited = cluster_awaits(f->cluster, location_of(location).server);
}

bool cluster_locate(const struct config *config, struct bytes name, struct buffer *location, struct fault *why)
{
	struct cluster c = { 0 };
	struct found_mailbox f = { .location = location, .cluster = &c };
	struct cluster_reading r = { .cluster = &c, .record = note_location, .arg = &f };
	struct directory_link *l = directory_link_shared();
	const bool ok = connect_to_roost_directory(l, config, why) && find_while_watching(l, name, &r, why);

	cluster_fini(&c);
	if (ok && f.was_awaited)
		return fault_set(why, FAULT_TRANSIENT, "%.*s has not reported its mailboxes yet; try again later",
		                 BYTES_FMT(location_of(buffer_bytes(location)).server));
	return ok;
}

bool cluster_find(const struct config *config, struct bytes name, mupdate_record_fn *record, void *arg,
                  struct fault *why)
{
	struct cluster c = { 0 };
	struct cluster_reading r = { .cluster = &c, .record = record, .arg = arg };
	struct directory_link *l = directory_link_shared();
	const bool ok =
		directory_link_connect(l, config, why) && find_while_watching(l, name, &r, why) &&
		(r.has_record || bytes_of(c.awaited).n == 0 ||
	         fault_set(
			 why, FAULT_TRANSIENT,
			 "it is not known whether %.*s exists, because these servers have not reported their mailboxes yet: %s",
			 BYTES_FMT(name), c.awaited));

	cluster_fini(&c);
	return ok;
}

static void note_mail_folder(void *is_found, struct bytes name, struct bytes location, bool is_active, struct bytes acl)
{
	(void)name;
	(void)location;
	*(bool *)is_found = is_active && mailbox_is_mail(acl);
}

bool cluster_confirm_absence(const struct config *config, struct bytes name, struct fault *why)
{
	bool is_found = false;

	return cluster_find(config, name, note_mail_folder, &is_found, why) &&
	       (!is_found ||
	        fault_set(why, FAULT_TRANSIENT, "%.*s has just appeared in the directory; try again", BYTES_FMT(name)));
}

void cluster_warn_of_awaited(const struct cluster *c, const char *things)
{
	if (bytes_of(c->awaited).n > 0)
		(void)fprintf(
			stderr,
			"warning: %s may be missing, because these servers have not reported their mailboxes: %s\n",
			things, c->awaited);
}

/* List the names that begin with PREFIX, and ROOT unless that is empty. */
static bool list_with_prefix(const struct config *config, struct bytes root, struct bytes prefix, uint64_t timeout_ms,
                             mupdate_record_fn *record, void *arg, struct fault *why)
{
	struct directory_link *l = directory_link_shared();
	struct directory_command commands[2];
	struct directory_call call = { .commands = commands, .timeout_ms = timeout_ms, .record = record, .arg = arg };

	if (!directory_link_connect(l, config, why))
		return false;
	if (prefix.n == 0 || directory_link_level(l) < MUPDATE_LEVEL_PREFIX) {
		commands[call.count++] = (struct directory_command){ .word = "LIST" };
	} else {
		if (root.n > 0)
			commands[call.count++] = (struct directory_command){ "FIND", &root, 1 };
		commands[call.count++] = (struct directory_command){ "XPREFIX", &prefix, 1 };
	}
	return call_directory(l, call, why);
}

bool cluster_list(const struct config *config, struct bytes prefix, uint64_t timeout_ms, mupdate_record_fn *record,
                  void *arg, struct fault *why)
{
	return list_with_prefix(config, BYTES_NONE, prefix, timeout_ms, record, arg, why);
}

bool cluster_list_tree(const struct config *config, struct bytes root, uint64_t timeout_ms, mupdate_record_fn *record,
                       void *arg, struct fault *why)
{
	char *prefix = must_printf("%.*s.", BYTES_FMT(root));
	const bool ok = list_with_prefix(config, root, bytes_of(prefix), timeout_ms, record, arg, why);

	free(prefix);
	return ok;
}

bool cluster_list_server(const struct config *config, struct bytes server, uint64_t timeout_ms,
                         mupdate_record_fn *record, void *arg, struct fault *why)
{
	char *prefix = must_printf("%.*s!", BYTES_FMT(server));
	const struct bytes location = bytes_of(prefix);
	const bool ok = cluster_command(config, "LIST", &location, 1, timeout_ms, record, arg, why);

	free(prefix);
	return ok;
}

bool cluster_command_each(const struct config *config, const char *verb, const struct bytes *args, size_t count,
                          uint64_t timeout_ms, struct fault *why)
{
	struct directory_link *l = directory_link_shared();
	struct directory_command *commands = must_calloc(count, sizeof(*commands));
	const struct directory_call call = { .commands = commands, .count = count, .timeout_ms = timeout_ms };
	bool ok;

	for (size_t i = 0; i < count; i++)
		commands[i] = (struct directory_command){ verb, &args[i], 1 };
	ok = directory_link_connect(l, config, why) && call_directory(l, call, why);
	free(commands);
	return ok;
}

static void note_looked_up(void *arg, struct bytes name, struct bytes location, bool is_active, struct bytes acl)
{
	struct cluster_record *r = arg;

	r->exists = true;
	r->is_active = is_active;
	(void)snprintf(r->server, sizeof(r->server), "%.*s", BYTES_FMT(location_of(location).server));
}

bool cluster_look_up(const struct config *config, struct bytes name, struct cluster_record *record_r, struct fault *why)
{
	*record_r = (struct cluster_record){ 0 };
	return cluster_command(config, "FIND", &name, 1, LOOK_UP_MS, note_looked_up, record_r, why);
}

static void note_name(void *arg, struct bytes name, struct bytes location, bool is_active, struct bytes acl)
{
	(void)location;
	(void)is_active;
	(void)acl;
	buffer_add(arg, name);
}

struct spelling_lookup {
	const struct config *config;
	struct fault *why;
	bool has_failed;
};

/* The directory finds names as they are, and not their beginnings: that is enough for INBOXes. */
static bool find_mailbox(void *arg, struct bytes name, struct buffer *found)
{
	struct spelling_lookup *l = arg;
	size_t before = found->n;

	l->has_failed = l->has_failed ||
	                !cluster_command(l->config, "FIND", &name, 1, FIND_MS, note_name, found, l->why);
	return found->n > before;
}

bool cluster_spell_user(const struct config *config, struct bytes user, struct buffer *to, struct fault *why)
{
	struct spelling_lookup lookup = { .config = config, .why = why };
	const struct names_source source = { .first = find_mailbox, .arg = &lookup };
	struct names n = names_of(config, user, true);
	struct buffer stored = { 0 }, ascii = { 0 };

	n.source = &source;
	names_stored_user(&n, user, &stored);
	buffer_add(&ascii, buffer_bytes(&stored));
	names_spell_domain(&n, &ascii);
	if (bytes_equal(buffer_bytes(&ascii), buffer_bytes(&stored)))
		buffer_add(to, buffer_bytes(&stored));
	else
		names_stored_user(&n, buffer_bytes(&ascii), to);
	buffer_fini(&stored);
	buffer_fini(&ascii);
	return !lookup.has_failed;
}
