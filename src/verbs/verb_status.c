/* verb_status.c - `roost status`: what the mupdate server knows, and what each daemon says of itself on admin_listen.
 */
#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "alloc.h"
#include "cluster.h"
#include "http_get.h"
#include "verb_args.h"
#include "verbs.h"
#include "words.h"

#define ASK_MS 1500

/* What a daemon says of itself; an empty object where it says nothing. */
static json_t *ask_daemon(const char *admin)
{
	struct buffer body = { 0 };
	json_t *j = NULL;

	if (admin[0] != '\0' && http_get(admin, "/status.json", ASK_MS, &body) == 200)
		j = json_loadb((const char *)body.p, body.n, 0, NULL);
	buffer_fini(&body);
	return j != NULL ? j : json_object();
}

static bool has_word(const char *words, const char *word)
{
	size_t n = strlen(word);

	for (const char *at = words; (at = strstr(at, word)) != NULL; at += n) {
		if ((at == words || at[-1] == ' ') && (at[n] == ' ' || at[n] == '\0'))
			return true;
	}
	return false;
}

/* Each address by the service's name. */
static void set_addresses(json_t *to, const struct services *at, bool is_member)
{
	for (size_t i = 0; i < SERVICE_COUNT; i++) {
		if (node_shows(at, is_member, (enum service)i))
			(void)json_object_set_new(to, service_name((enum service)i), json_string(at->at[i]));
	}
}

/* What M says of itself. Its address may be another's by now, as when it was renamed. */
static json_t *ask_member(const struct cluster_node *m)
{
	json_t *own = ask_daemon(m->at.at[SERVICE_ADMIN]);
	const char *name = json_string_value(json_object_get(own, "member"));

	if (name != NULL && strcmp(name, m->name) != 0)
		(void)json_object_clear(own);
	return own;
}

static json_t *member_json(const struct cluster_server *s, const struct cluster_node *m, bool joins)
{
	json_t *own = ask_member(m);
	const char *role = json_string_value(json_object_get(own, "role"));
	bool is_master = strcmp(s->master, m->name) == 0;
	json_t *all;

	if (role == NULL)
		role = joins ? "unknown" : is_master ? "master" : "replica";
	all = json_pack("{s:s, s:s, s:b, s:b, s:b, s:b}", "name", m->name, "role", role, "joins", (int)joins, "up",
	                (int)m->is_up, "named_master", (int)is_master, "in_sync", (int)has_word(s->in_sync, m->name));
	set_addresses(all, &m->at, true);
	(void)json_object_set_new(all, "status", own);
	return all;
}

/* Members on record that have not joined since the mupdate server began. */
static void add_missing(const struct cluster *c, const struct cluster_server *s, json_t *members)
{
	struct bytes names = bytes_of(s->in_sync), name;

	while (words_next(&names, &name)) {
		struct cluster_node m = { .name = bytes_to_str(name) };
		size_t k = 0;

		while (k < c->member_count &&
		       (strcasecmp(c->members[k].server, s->name) != 0 || strcmp(c->members[k].name, m.name) != 0))
			k++;
		if (k == c->member_count)
			(void)json_array_append_new(members, member_json(s, &m, true));
		free(m.name);
	}
}

/* Whether a member serves as master; null: one is up that does not say what it does. */
static json_t *is_served(const json_t *members)
{
	bool is_known = true;
	size_t i;
	json_t *m;

	json_array_foreach(members, i, m)
	{
		const char *role = json_string_value(json_object_get(m, "role"));

		if (strcmp(role, "master") == 0)
			return json_true();
		is_known = is_known && (strcmp(role, "unknown") != 0 || !json_is_true(json_object_get(m, "up")));
	}
	return is_known ? json_false() : json_null();
}

static json_t *collect_status(const struct config *config, const struct cluster *c)
{
	json_t *servers = json_array(), *fronts = json_array();
	struct bytes host = BYTES_NONE;
	json_t *all;

	(void)config_word(config, "mupdate_server", 0, &host);
	for (size_t i = 0; i < c->server_count; i++) {
		const struct cluster_server *s = &c->servers[i];
		json_t *members = json_array();

		/* One that does not join, as of another mail server, has told no address. */
		for (size_t k = 0; k < c->member_count; k++) {
			if (strcasecmp(c->members[k].server, s->name) == 0)
				(void)json_array_append_new(members, member_json(s, &c->members[k],
				                                                 !services_empty(&c->members[k].at)));
		}
		add_missing(c, s, members);
		(void)json_array_append_new(servers,
		                            json_pack("{s:s, s:I, s:s, s:s, s:o, s:b, s:o}", "name", s->name, "epoch",
		                                      (json_int_t)s->epoch, "master", s->master, "in_sync", s->in_sync,
		                                      "served", is_served(members), "awaited",
		                                      (int)(c->awaited != NULL && has_word(c->awaited, s->name)),
		                                      "members", members));
	}
	for (size_t i = 0; i < c->front_count; i++) {
		const struct cluster_node *f = &c->fronts[i];
		json_t *one = json_pack("{s:s, s:b}", "name", f->name, "up", (int)f->is_up);

		set_addresses(one, &f->at, false);
		(void)json_object_set_new(one, "status", ask_daemon(f->at.at[SERVICE_ADMIN]));
		(void)json_array_append_new(fronts, one);
	}
	all = json_pack("{s:{s:s%, s:i}, s:o, s:o}", "directory", "server", (const char *)host.p, host.n, "port",
	                (int)config_number(config, "mupdate_port"), "servers", servers, "frontends", fronts);
	return all;
}

static json_int_t json_number(const json_t *j, const char *key)
{
	return json_integer_value(json_object_get(j, key));
}

static const char *json_text(const json_t *j, const char *key)
{
	const char *s = json_string_value(json_object_get(j, key));

	return s != NULL ? s : "";
}

static bool is_set(const json_t *j, const char *key)
{
	return json_is_true(json_object_get(j, key));
}

/* What member M says of PARTITION; NULL: of its only one. */
static const json_t *partition_page(const json_t *m, const char *partition)
{
	const json_t *own = json_object_get(m, "status");

	return partition == NULL ? own : json_object_get(json_object_get(own, "partitions"), partition);
}

/* S: the server of member M. */
typedef void partition_print_fn(const json_t *s, const json_t *m, const char *partition);

/* For each partition that the member OF tells of. */
static void print_partitions(const json_t *s, const json_t *m, const json_t *of, partition_print_fn *print)
{
	json_t *all = json_object_get(partition_page(of, NULL), "partitions"), *page;
	const char *name;

	if (all == NULL)
		print(s, m, NULL);
	json_object_foreach(all, name, page) print(s, m, name);
}

static json_int_t page_number(const json_t *page, const char *peer, const char *key)
{
	return json_number(peer == NULL ? page : json_object_get(json_object_get(page, "peers"), peer), key);
}

/* The sum over M's partitions of what it says of PEER; NULL: of itself. */
static json_int_t member_sum(const json_t *m, const char *peer, const char *key)
{
	json_t *all = json_object_get(partition_page(m, NULL), "partitions"), *page;
	json_int_t sum = 0;
	const char *name;

	json_object_foreach(all, name, page) sum += page_number(page, peer, key);
	return all != NULL ? sum : page_number(partition_page(m, NULL), peer, key);
}

/* How far a member is behind the master, as the master sees it; "-" where nobody can tell. */
static void lag_text(const json_t *members, const char *name, char *to, size_t size)
{
	size_t i;
	json_t *m;

	(void)snprintf(to, size, "-");
	json_array_foreach(members, i, m)
	{
		json_t *peer = json_object_get(json_object_get(json_object_get(m, "status"), "peers"), name);

		if (strcmp(json_text(m, "role"), "master") == 0 && peer != NULL)
			(void)snprintf(to, size, "%" JSON_INTEGER_FORMAT, member_sum(m, name, "lag"));
		else if (is_set(m, "joins") && strcmp(json_text(m, "role"), "master") == 0 &&
		         strcmp(json_text(m, "name"), name) == 0)
			(void)snprintf(to, size, "0");
	}
}

/* Of one that does not join nobody knows. */
static const char *state_text(const json_t *m)
{
	if (!is_set(m, "joins"))
		return "-";
	return !is_set(m, "up") ? "down" : is_set(m, "in_sync") ? "in-sync" : "behind";
}

/* NULL: nobody says that he is master. */
static const json_t *serving_master(const json_t *members)
{
	size_t i;
	json_t *m;

	json_array_foreach(members, i, m)
	{
		if (strcmp(json_text(m, "role"), "master") == 0)
			return m;
	}
	return NULL;
}

static void size_text(json_int_t bytes, char *to, size_t size)
{
	static const char units[] = "KMGTP";
	double n = (double)bytes / 1024;
	size_t i = 0;

	for (; n >= 1000 && units[i + 1] != '\0'; i++)
		n /= 1024;
	(void)snprintf(to, size, "%.1f%c", n, units[i]);
}

/* "1h 20m", "3m 05s", "12s"; empty: nobody knows. */
static void time_text(const json_t *p, char *to, size_t size)
{
	json_int_t s = json_number(p, "seconds_left");

	if (json_object_get(p, "seconds_left") == NULL)
		(void)snprintf(to, size, "time left unknown");
	else if (s >= 3600)
		(void)snprintf(to, size, "%lldh %lldm left", (long long)s / 3600, (long long)s / 60 % 60);
	else if (s >= 60)
		(void)snprintf(to, size, "%lldm %02llds left", (long long)s / 60, (long long)s % 60);
	else
		(void)snprintf(to, size, "%llds left", (long long)s);
}

/* Below a member that is not there yet: how far it is. */
static void print_progress(const json_t *s, const json_t *m, const char *partition)
{
	const json_t *master = partition_page(serving_master(json_object_get(s, "members")), partition);
	const json_t *seen = json_object_get(json_object_get(master, "peers"), json_text(m, "name"));
	const json_t *copy = json_object_get(partition_page(m, partition), "copy"),
		     *lag = json_object_get(seen, "catching_up");
	char total[24], rate[24], left[48];

	if (copy == NULL)
		copy = json_object_get(seen, "copy");
	if (copy != NULL || lag != NULL)
		(void)printf("%19s%s%s", "", partition != NULL ? partition : "", partition != NULL ? ": " : "");
	if (copy != NULL) {
		size_text(json_number(copy, "total"), total, sizeof(total));
		size_text(json_number(copy, "rate"), rate, sizeof(rate));
		time_text(copy, left, sizeof(left));
		(void)printf("copy, %.10s: %lld%% of %s, %s/s, %s\n", json_text(copy, "state"),
		             (long long)json_number(copy, "percent"), total, rate, left);
	} else if (lag != NULL) {
		time_text(lag, left, sizeof(left));
		(void)printf("catches up: %lld%% of %lld entries, %lld/s, %s\n", (long long)json_number(lag, "percent"),
		             (long long)json_number(lag, "total"), (long long)json_number(lag, "rate"), left);
	}
}

static void print_server(const json_t *s)
{
	json_t *members = json_object_get(s, "members"), *m;
	size_t i;

	json_array_foreach(members, i, m)
	{
		char lag[24];

		lag_text(members, json_text(m, "name"), lag, sizeof(lag));
		(void)printf("%-12.12s %5" JSON_INTEGER_FORMAT " %-13.13s %-7s %-7s %7s %10" JSON_INTEGER_FORMAT
		             " %9" JSON_INTEGER_FORMAT " %.21s\n",
		             json_text(s, "name"), json_number(s, "epoch"), json_text(m, "name"), json_text(m, "role"),
		             state_text(m), lag, member_sum(m, NULL, "applied"), member_sum(m, NULL, "mailboxes"),
		             json_text(m, "imap"));
		print_partitions(s, m, serving_master(members) != NULL ? serving_master(members) : m, print_progress);
	}
}

/* The caller frees. */
static char *name_with_partition(const json_t *of, const char *partition)
{
	return partition == NULL ? must_strdup(json_text(of, "name"))
	                         : must_printf("%s!%s", json_text(of, "name"), partition);
}

static void print_partition_notes(const json_t *s, const json_t *m, const char *partition)
{
	const json_t *own = partition_page(m, partition);
	char *server = name_with_partition(s, partition), *member = name_with_partition(m, partition);
	json_int_t kept = json_number(own, "salvage_kept"), pending = json_number(own, "salvage_pending");

	if (json_object_get(own, "no_room") != NULL)
		(void)printf("%s has no room for mail: %s\n", server, json_text(own, "no_room"));
	if (kept + pending > 0)
		(void)printf("%s has %" JSON_INTEGER_FORMAT " salvaged items for the master, and %" JSON_INTEGER_FORMAT
		             " to be decided: roost salvage list\n",
		             member, pending, kept);
	if (json_number(own, "damaged") > 0)
		(void)printf("%s: %" JSON_INTEGER_FORMAT " damaged entries were found, %" JSON_INTEGER_FORMAT
		             " of them not mended: replace the disk\n",
		             member, json_number(own, "damaged"), json_number(own, "not_mended"));
	if (json_object_get(own, "differs_in") != NULL)
		(void)printf("%s differs from its master, last in %s: roost verify\n", member,
		             json_text(own, "differs_in"));
	if (json_object_get(own, "failed") != NULL)
		(void)printf("%s acts no more: %s\n", member, json_text(own, "failed"));
	free(server);
	free(member);
}

/* What is not as one would think. */
static void print_notes(const json_t *s)
{
	json_t *members = json_object_get(s, "members"), *m;
	size_t i;

	if (json_is_false(json_object_get(s, "served")))
		(void)printf(
			"%s has no master that serves: its mail waits until one of those that have all of it is up and connected: %s\n",
			json_text(s, "name"), json_text(s, "in_sync"));
	if (is_set(s, "awaited"))
		(void)printf("%s has yet to tell the mupdate server which mailboxes it has\n", json_text(s, "name"));
	json_array_foreach(members, i, m)
	{
		json_t *own = json_object_get(m, "status");

		if (is_set(m, "named_master") && strcmp(json_text(own, "sync_mode"), "async") == 0)
			(void)printf("%s is asynchronous: the master's disk alone has what the others lag behind\n",
			             json_text(s, "name"));
		if (*json_text(own, "format_level_held_by") != '\0')
			(void)printf("%s is at format level %" JSON_INTEGER_FORMAT
			             ": what newer versions can do is off until these are upgraded and "
			             "connected: %s\n",
			             json_text(s, "name"), json_number(own, "format_level"),
			             json_text(own, "format_level_held_by"));
		if (*json_text(own, "format_level_too_old") != '\0')
			(void)printf("%s does not follow, it is too old for format level %" JSON_INTEGER_FORMAT
			             ": upgrade it\n",
			             json_text(own, "format_level_too_old"), json_number(own, "format_level"));
		if (json_number(own, "format_level_needed") > 0)
			(void)printf("%s does not follow, it is too old for format level %" JSON_INTEGER_FORMAT
			             ": upgrade it\n",
			             json_text(m, "name"), json_number(own, "format_level_needed"));
		print_partitions(s, m, m, print_partition_notes);
	}
}

static void print_all(const json_t *all)
{
	json_t *servers = json_object_get(all, "servers"), *fronts = json_object_get(all, "frontends");
	json_t *directory = json_object_get(all, "directory"), *at;
	size_t i;

	(void)printf("mupdate server %s, port %" JSON_INTEGER_FORMAT "\n\n", json_text(directory, "server"),
	             json_number(directory, "port"));
	(void)printf("%-12s %5s %-13s %-7s %-7s %7s %10s %9s %s\n", "SERVER", "EPOCH", "MEMBER", "ROLE", "STATE", "LAG",
	             "LSN", "MAILBOXES", "IMAP");
	json_array_foreach(servers, i, at) print_server(at);
	json_array_foreach(servers, i, at) print_notes(at);
	(void)printf("\n%-15s %-5s %8s %9s %9s  %s\n", "FRONTEND", "STATE", "SESSIONS", "DELIVERED", "MAILBOXES",
	             "IMAP, LMTP");
	json_array_foreach(fronts, i, at)
	{
		json_t *own = json_object_get(at, "status");

		(void)printf("%-15.15s %-5s %8" JSON_INTEGER_FORMAT " %9" JSON_INTEGER_FORMAT " %9" JSON_INTEGER_FORMAT
		             "  %.21s, %.21s\n",
		             json_text(at, "name"), is_set(at, "up") ? "up" : "down", json_number(own, "imap_sessions"),
		             json_number(own, "accepted"), json_number(own, "mailboxes"), json_text(at, "imap"),
		             json_text(at, "lmtp"));
	}
}

int verb_status(int argc, char **argv)
{
	struct verb_args a;
	struct cluster c;
	struct fault why;
	int status = verb_args_read(&a, argc, argv, VERB_CONFIG | VERB_MURDER | VERB_JSON, 0, 0,
	                            "[-C FILE | --murder DIR] [--json]");

	if (status == 0 && !cluster_read(a.config, &c, &why))
		status = verb_failed("status", &why);
	else if (status == 0) {
		json_t *all = collect_status(a.config, &c);

		if (a.is_json) {
			(void)json_dumpf(all, stdout, JSON_INDENT(2));
			(void)putchar('\n');
		} else {
			print_all(all);
		}
		json_decref(all);
		cluster_fini(&c);
	}
	verb_args_fini(&a);
	return status;
}
