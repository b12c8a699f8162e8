/* cluster.c - one question to the mupdate server: connect, ask, take the answer, go. */
#include "cluster.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "alloc.h"
#include "location.h"
#include "mailbox_type.h"
#include "mupdate_visit.h"
#include "names.h"

#define READ_MS 5000
#define FIND_MS 10000
#define COMMANDS_OPEN 200

/* One visit. */
struct visit {
	struct mupdate_visit visit;
	struct cluster *cluster; /* NULL: a command */
	struct roster *roster;   /* is filled beside it; NULL: none */

	const char *verb;
	const struct bytes *args;
	size_t count;
	struct bytes prefix; /* of a LIST: other names are not needed */
	struct bytes root;   /* except for this one, unless it is empty */
	uint64_t timeout_ms;
	mupdate_record_fn *record;
	void *arg;
	cluster_next_fn *next; /* NULL: one command */
	size_t open, refused;

	struct fault *why;
	bool is_asked, has_record;
	bool is_cluster_optional; /* another mupdate server than Roost's gets only the command */
};

static void late(void *arg)
{
	struct visit *v = arg;

	if (v->is_asked)
		(void)fault_set(v->why, FAULT_TRANSIENT, "the mupdate server did not answer %s in time", v->verb);
	else
		(void)fault_set(v->why, FAULT_TRANSIENT, "cannot query the mupdate server: %s",
		                mupdate_client_problem(v->visit.client));
	mupdate_visit_end(&v->visit, false);
}

static void visit_answered(void *arg, enum mupdate_outcome outcome, struct bytes text)
{
	struct visit *v = arg;

	if (v->visit.is_over || !v->is_asked)
		return;
	if (outcome == MUPDATE_OUTCOME_LOST)
		(void)fault_set(v->why, FAULT_TRANSIENT,
		                "the connection to the mupdate server was lost before it responded");
	else if (outcome != MUPDATE_OUTCOME_OK)
		(void)fault_set(v->why, FAULT_CLIENT, "the mupdate server responded: %.*s", BYTES_FMT(text));
	mupdate_visit_end(&v->visit, outcome == MUPDATE_OUTCOME_OK);
}

static void send_more(struct visit *v);

static void one_answered(void *arg, enum mupdate_outcome outcome, struct bytes text)
{
	struct visit *v = arg;

	if (v->visit.is_over)
		return;
	v->open--;
	if (outcome == MUPDATE_OUTCOME_LOST) {
		visit_answered(v, outcome, text);
		return;
	}
	if (outcome != MUPDATE_OUTCOME_OK && v->refused++ == 0)
		(void)fault_set(v->why, FAULT_CLIENT, "the mupdate server responded: %.*s", BYTES_FMT(text));
	timer_start(v->visit.deadline, v->timeout_ms, 0);
	send_more(v);
}

/* As many as may be under way. */
static void send_more(struct visit *v)
{
	struct bytes next;

	while (v->open < COMMANDS_OPEN && v->next != NULL) {
		if (!v->next(v->arg, &next))
			v->next = NULL;
		else if (mupdate_client_send(v->visit.client, v->verb, &next, 1, NULL, one_answered, v))
			v->open++;
		else
			return; /* the connection was lost just now: those that are open are answered so */
	}
	if (v->open == 0)
		mupdate_visit_end(&v->visit, v->refused == 0);
}

static void on_record(void *arg, struct bytes name, struct bytes location, bool is_active, struct bytes acl)
{
	struct visit *v = arg;

	v->has_record = true;
	if (v->record != NULL)
		v->record(v->arg, name, location, is_active, acl);
}

/* The visit's command follows the answer to XWATCH, if it has one. */
static void watch_answered(void *arg, enum mupdate_outcome outcome, struct bytes text)
{
	struct visit *v = arg;

	if (outcome == MUPDATE_OUTCOME_OK && v->count > 0 && !v->visit.is_over)
		(void)mupdate_client_send(v->visit.client, v->verb, v->args, v->count, on_record, visit_answered, v);
	else
		visit_answered(v, outcome, text);
}

static void root_answered(void *arg, enum mupdate_outcome outcome, struct bytes text)
{
	if (outcome != MUPDATE_OUTCOME_OK)
		visit_answered(arg, outcome, text);
}

static void send_prefix(struct visit *v)
{
	if (v->root.n > 0)
		(void)mupdate_client_send(v->visit.client, "FIND", &v->root, 1, on_record, root_answered, v);
	(void)mupdate_client_send(v->visit.client, "XPREFIX", &v->prefix, 1, on_record, visit_answered, v);
}

static void on_up(void *arg, bool is_roost)
{
	struct visit *v = arg;

	if (v->is_asked || v->visit.is_over)
		return;
	if (!is_roost && v->is_cluster_optional)
		v->cluster = NULL;
	if (!is_roost && v->cluster != NULL) {
		(void)fault_set(v->why, FAULT_CLIENT,
		                "this is not a Roost mupdate server, so it has no information on members and roles");
		mupdate_visit_end(&v->visit, false);
		return;
	}
	v->is_asked = true;
	timer_start(v->visit.deadline, v->timeout_ms, 0);
	if (v->next != NULL)
		send_more(v);
	else if (v->cluster != NULL)
		(void)mupdate_client_watch(v->visit.client, watch_answered, v);
	else if (v->prefix.n > 0 && mupdate_client_level(v->visit.client) >= MUPDATE_LEVEL_PREFIX)
		send_prefix(v);
	else
		(void)mupdate_client_send(v->visit.client, v->verb, v->args, v->count, on_record, visit_answered, v);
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

/* What is pushed after the answer would be a second telling. */
static void on_server(void *arg, struct bytes server, uint64_t epoch, struct bytes master, struct bytes in_sync)
{
	struct visit *v = arg;
	struct cluster *c = v->cluster;

	if (c == NULL || v->visit.is_over)
		return;
	c->servers = must_realloc(c->servers, c->server_count + 1, sizeof(*c->servers));
	c->servers[c->server_count++] = (struct cluster_server){ .name = bytes_to_str(server),
		                                                 .master = bytes_to_str(master),
		                                                 .in_sync = bytes_to_str(in_sync),
		                                                 .epoch = epoch };
}

static void on_node(void *arg, const struct node_line *n)
{
	struct visit *v = arg;
	bool is_member = n->server.n > 0;
	struct cluster_node **all, *last;
	size_t *count;

	if (v->cluster == NULL || v->visit.is_over)
		return;
	all = is_member ? &v->cluster->members : &v->cluster->fronts;
	count = is_member ? &v->cluster->member_count : &v->cluster->front_count;
	last = *count > 0 ? &(*all)[*count - 1] : NULL;
	if (last != NULL && bytes_equal_str(n->server, last->server) && bytes_equal_str(n->name, last->name)) {
		last->at = n->at; /* told again, with one address more */
		return;
	}
	*all = must_realloc(*all, *count + 1, sizeof(**all));
	(*all)[(*count)++] = (struct cluster_node){
		.server = bytes_to_str(n->server), .name = bytes_to_str(n->name), .at = n->at, .is_up = n->is_up
	};
}

static void on_awaited(void *arg, struct bytes servers)
{
	struct visit *v = arg;

	if (v->cluster == NULL || v->visit.is_over)
		return;
	free(v->cluster->awaited);
	v->cluster->awaited = bytes_to_str(servers);
}

static const struct mupdate_client_events events = {
	.on_up = on_up,
	.on_server = on_server,
	.on_node = on_node,
	.on_awaited = on_awaited,
};

static bool run_visit(struct visit *v, const struct config *config)
{
	struct mupdate_client_options o = { .roster = v->roster, .events = &events, .arg = v };

	return mupdate_visit_run(&v->visit, config, &o, late, v->why);
}

bool cluster_read(const struct config *config, struct cluster *c, struct fault *why)
{
	struct visit v = { .cluster = c, .verb = "XWATCH", .timeout_ms = READ_MS, .why = why };

	*c = (struct cluster){ 0 };
	if (!run_visit(&v, config))
		return false;
	if (c->server_count > 0)
		qsort(c->servers, c->server_count, sizeof(*c->servers), server_order);
	if (c->member_count > 0)
		qsort(c->members, c->member_count, sizeof(*c->members), node_order);
	if (c->front_count > 0)
		qsort(c->fronts, c->front_count, sizeof(*c->fronts), node_order);
	return true;
}

bool cluster_read_for_server(const struct config *config, struct bytes server, struct cluster *c, struct fault *why)
{
	if (!cluster_read(config, c, why))
		return false;
	if (cluster_check_not_pending(c, server, why))
		return true;
	cluster_fini(c);
	return false;
}

bool cluster_read_roster(const struct config *config, struct roster *roster, struct fault *why)
{
	struct cluster c = { 0 };
	struct visit v = { .cluster = &c, .roster = roster, .verb = "XWATCH", .timeout_ms = READ_MS, .why = why };
	bool ok = run_visit(&v, config);

	cluster_fini(&c);
	return ok;
}

static void free_nodes(struct cluster_node *nodes, size_t count)
{
	for (size_t i = 0; i < count; i++) {
		free(nodes[i].server);
		free(nodes[i].name);
	}
	free(nodes);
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
	for (size_t i = 0; kind == SERVER_UNKNOWN && i < c->server_count; i++) {
		if (location_same_server(bytes_of(c->servers[i].name), server))
			kind = SERVER_ROOST;
	}
	return kind;
}

static bool awaits_server(const struct cluster *c, struct bytes server)
{
	struct buffer name = { 0 };
	bool is_awaited;

	buffer_add(&name, server);
	bytes_lower(name.p, buffer_bytes(&name));
	is_awaited = bytes_has_word(bytes_of(c->awaited), buffer_bytes(&name));
	buffer_fini(&name);
	return is_awaited;
}

bool cluster_check_not_pending(const struct cluster *c, struct bytes server, struct fault *why)
{
	return server.n == 0 || cluster_server_kind(c, server) != SERVER_UNKNOWN || !awaits_server(c, server) ||
	       fault_set(why, FAULT_TRANSIENT, "%.*s has not connected to the mupdate server yet; see `roost status`",
	                 BYTES_FMT(server));
}

void cluster_fini(struct cluster *c)
{
	for (size_t i = 0; i < c->server_count; i++) {
		free(c->servers[i].name);
		free(c->servers[i].master);
		free(c->servers[i].in_sync);
	}
	free(c->servers);
	free_nodes(c->members, c->member_count);
	free_nodes(c->fronts, c->front_count);
	free(c->awaited);
	*c = (struct cluster){ 0 };
}

bool cluster_command(const struct config *config, const char *verb, const struct bytes *args, size_t count,
                     uint64_t timeout_ms, mupdate_record_fn *record, void *arg, struct fault *why)
{
	struct visit v = { .verb = verb,
		           .args = args,
		           .count = count,
		           .timeout_ms = timeout_ms,
		           .record = record,
		           .arg = arg,
		           .why = why };

	return run_visit(&v, config);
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
	f->was_awaited = awaits_server(f->cluster, location_of(location).server);
}

bool cluster_locate(const struct config *config, struct bytes name, struct buffer *location, struct fault *why)
{
	struct cluster c = { 0 };
	struct found_mailbox f = { .location = location, .cluster = &c };
	struct visit v = { .cluster = &c,
		           .verb = "FIND",
		           .args = &name,
		           .count = 1,
		           .timeout_ms = FIND_MS,
		           .record = note_location,
		           .arg = &f,
		           .why = why };
	const bool ok = run_visit(&v, config);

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
	struct visit v = { .cluster = &c,
		           .is_cluster_optional = true,
		           .verb = "FIND",
		           .args = &name,
		           .count = 1,
		           .timeout_ms = FIND_MS,
		           .record = record,
		           .arg = arg,
		           .why = why };
	const bool ok =
		run_visit(&v, config) &&
		(v.has_record || bytes_of(c.awaited).n == 0 ||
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

bool cluster_list(const struct config *config, struct bytes prefix, uint64_t timeout_ms, mupdate_record_fn *record,
                  void *arg, struct fault *why)
{
	struct visit v = {
		.verb = "LIST", .prefix = prefix, .timeout_ms = timeout_ms, .record = record, .arg = arg, .why = why
	};

	return run_visit(&v, config);
}

bool cluster_list_tree(const struct config *config, struct bytes root, uint64_t timeout_ms, mupdate_record_fn *record,
                       void *arg, struct fault *why)
{
	char *prefix = must_printf("%.*s.", BYTES_FMT(root));
	struct visit v = { .verb = "LIST",
		           .prefix = bytes_of(prefix),
		           .root = root,
		           .timeout_ms = timeout_ms,
		           .record = record,
		           .arg = arg,
		           .why = why };
	const bool ok = run_visit(&v, config);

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

bool cluster_commands(const struct config *config, const char *verb, cluster_next_fn *next, void *arg,
                      uint64_t timeout_ms, size_t *refused_r, struct fault *why)
{
	struct visit v = { .verb = verb, .next = next, .arg = arg, .timeout_ms = timeout_ms, .why = why };
	bool ok = run_visit(&v, config);

	*refused_r = v.refused;
	return ok;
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
