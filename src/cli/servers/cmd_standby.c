/* cmd_standby.c - `roost standby list|adopt|drop` and `roost user adopt`.
 *
 * Adopting does what Cyrus does at the end of an XFER: the old server's records in the directory are deactivated, so
 * that mail is deferred, and the new server is told to take them. If it is cut short it can be repeated. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "csync_write.h"
#include "location.h"
#include "map.h"
#include "names.h"
#include "standby_list.h"
#include "verb_args.h"
#include "verbs.h"
#include "visibility.h"

#define STANDBY_USAGE "list [SERVER] | adopt NAME [SERVER] | drop NAME [SERVER]   [-C FILE | --murder DIR]"
#define STANDBY_DIRECTORY_MS 60000

struct old_record {
	struct bytes name, location;
	bool is_active;
	struct old_record *next;
};

struct standby_run {
	const struct config *config;
	struct cluster cluster;
	struct standby_list list;
	struct bytes top;
	struct map by_name;         /* of LIST, as Cyrus calls them */
	struct old_record *records; /* of other servers, in LIST's arena */
	struct imap_asker *asker;
	struct fault why;
};

static bool gather_standbys(struct standby_run *s, const char *only)
{
	size_t asked = 0;

	for (size_t i = 0; i < s->cluster.server_count; i++) {
		const struct cluster_node *master = standby_master(&s->cluster, &s->cluster.servers[i]);

		if (master == NULL || (only != NULL && !bytes_equal_nocase_str(bytes_of(only), master->server)))
			continue;
		asked++;
		if (!standby_list_read(&s->list, s->config, master, s->top, &s->why))
			return false;
	}
	return asked > 0 || fault_set(&s->why, FAULT_TRANSIENT, "no such server has a master");
}

static int compare_standbys(const void *a, const void *b)
{
	const struct standby *x = a, *y = b;
	const int order = bytes_compare(x->root, y->root);

	return order != 0 ? order : strcmp(x->master->server, y->master->server);
}

static void print_standbys(const struct standby_list *l)
{
	(void)printf("%-32s %-16s %9s %9s  %s\n", "NAME", "SERVER", "MAILBOXES", "MESSAGES", "STATE");
	for (size_t i = 0, end; i < l->count; i = end) {
		struct standby sum = l->at[i];

		for (end = i + 1; end < l->count && compare_standbys(&sum, &l->at[end]) == 0; end++) {
			sum.messages += l->at[end].messages;
			sum.is_complete = sum.is_complete && l->at[end].is_complete;
		}
		(void)printf("%-32.*s %-16s %9zu %9llu  %s\n", BYTES_FMT(sum.root), sum.master->server, end - i,
		             (unsigned long long)sum.messages, sum.is_complete ? "standby" : "incomplete");
	}
}

static bool reach_standby_server(struct standby_run *s)
{
	const struct standby_list *l = &s->list;

	if (l->count == 0)
		return fault_set(&s->why, FAULT_CLIENT, "there is no standby copy of %.*s", BYTES_FMT(s->top));
	for (size_t i = 0; i < l->count; i++) {
		if (l->at[i].master != l->at[0].master)
			return fault_set(&s->why, FAULT_CLIENT, "%s and %s have a copy: name the server",
			                 l->at[0].master->server, l->at[i].master->server);
		(void)map_put(&s->by_name, l->at[i].cyrus_name, &l->at[i]);
	}
	s->asker = imap_asker_new(s->config, &l->at[0].master->at, &s->why);
	return s->asker != NULL;
}

static bool ask_about_standby(struct standby_run *s, const char *words, struct bytes name)
{
	struct buffer command = { 0 };
	bool ok;

	csync_put_text(&(struct csync_writer){ .out = &command }, words, name);
	ok = imap_asker_send(s->asker, buffer_bytes(&command), NULL, NULL, &s->why);
	buffer_fini(&command);
	return ok;
}

static void note_old_record(void *arg, struct bytes name, struct bytes location, bool is_active, struct bytes acl)
{
	struct standby_run *s = arg;
	struct arena *a = &s->list.arena;
	struct old_record *r;

	(void)acl;
	if (location_same_server(location_of(location).server, bytes_of(s->list.at[0].master->server)) ||
	    (!bytes_equal(name, s->top) && !names_is_below(name, s->top) && map_get(&s->by_name, name) == NULL))
		return;
	r = arena_alloc(a, sizeof(*r));
	*r = (struct old_record){ arena_copy(a, name), arena_copy(a, location), is_active, s->records };
	s->records = r;
}

static bool check_old_record(struct standby_run *s, const struct old_record *r)
{
	for (size_t i = 0; i < s->cluster.server_count; i++) {
		const struct cluster_server *server = &s->cluster.servers[i];

		if (standby_master(&s->cluster, server) != NULL &&
		    location_same_server(location_of(r->location).server, bytes_of(server->name)))
			return fault_set(&s->why, FAULT_CLIENT, "%.*s is on %s, which is a Roost server",
			                 BYTES_FMT(r->name), server->name);
	}
	return map_get(&s->by_name, r->name) != NULL || bytes_equal_str(bytes_from(r->name, s->top.n), ".#sieve") ||
	       fault_set(&s->why, FAULT_CLIENT, "%.*s has not been sent; run sync_client again", BYTES_FMT(r->name));
}

static bool confirm_adoption(struct standby_run *s)
{
	struct visibility v = { .cluster = &s->cluster, .root = s->top };
	const bool ok = visibility_check(&v, s->config, &s->why);

	visibility_fini(&v);
	return ok && (v.problems == 0 ||
	              fault_set(&s->why, FAULT_TRANSIENT, "%.*s is not completely visible", BYTES_FMT(s->top)));
}

static bool adopt_standbys(struct standby_run *s)
{
	bool ok = cluster_command(s->config, "LIST", NULL, 0, STANDBY_DIRECTORY_MS, note_old_record, s, &s->why);

	for (size_t i = 0; ok && i < s->list.count; i++)
		ok = s->list.at[i].is_complete ||
		     fault_set(&s->why, FAULT_CLIENT, "%.*s is incomplete; run sync_client again",
		               BYTES_FMT(s->list.at[i].name));
	for (const struct old_record *r = s->records; ok && r != NULL; r = r->next)
		ok = check_old_record(s, r);
	/* No sender shall be in the middle of a push, or begin one. */
	if (!ok || !ask_about_standby(s, "SYNCGET QUOTA", s->top))
		return false;
	for (const struct old_record *r = s->records; ok && r != NULL; r = r->next)
		ok = !r->is_active || cluster_command(s->config, "DEACTIVATE", (struct bytes[]){ r->name, r->location },
		                                      2, STANDBY_DIRECTORY_MS, NULL, NULL, &s->why);
	for (size_t i = 0; ok && i < s->list.count; i++)
		ok = ask_about_standby(s, "SYNCAPPLY XADOPT", s->list.at[i].name);
	for (const struct old_record *r = s->records; ok && r != NULL; r = r->next)
		ok = map_get(&s->by_name, r->name) != NULL || ask_about_standby(s, "SYNCAPPLY XADOPT", r->name);
	ok = ok && confirm_adoption(s);
	if (ok)
		(void)printf("%.*s is on %s\n", BYTES_FMT(s->top), s->list.at[0].master->server);
	return ok || fault_context(&s->why, "mail may be deferred until this is repeated");
}

static bool drop_standbys(struct standby_run *s)
{
	for (size_t i = 0; i < s->list.count; i++) {
		if ((i == 0 || compare_standbys(&s->list.at[i - 1], &s->list.at[i]) != 0) &&
		    !ask_about_standby(s, "SYNCAPPLY XDROP", s->list.at[i].root))
			return false;
	}
	(void)printf("the standby copy of %.*s is dropped\n", BYTES_FMT(s->top));
	return true;
}

/* Without ACT they are listed. */
static int run_standby(const struct verb_args *a, struct bytes top, bool (*act)(struct standby_run *s))
{
	const size_t server_at = act == NULL ? 1 : 2;
	struct standby_run s = { .config = a->config, .top = top };
	bool ok;

	if (!cluster_read(a->config, &s.cluster, &s.why))
		return verb_failed(a->verb, &s.why);
	ok = gather_standbys(&s, a->count > server_at ? a->words[server_at] : NULL);
	if (s.list.count > 0)
		qsort(s.list.at, s.list.count, sizeof(*s.list.at), compare_standbys);
	if (ok && act == NULL)
		print_standbys(&s.list);
	else if (ok)
		ok = reach_standby_server(&s) && act(&s);
	imap_asker_free(&s.asker);
	map_fini(&s.by_name);
	arena_fini(&s.list.arena);
	cluster_fini(&s.cluster);
	return ok ? 0 : verb_failed(a->verb, &s.why);
}

int verb_standby(int argc, char **argv)
{
	struct verb_args a;
	int status = verb_args_read(&a, argc, argv, VERB_CONFIG | VERB_MURDER, 1, 3, STANDBY_USAGE);
	const struct bytes name = bytes_of(status == 0 && a.count > 1 ? a.words[1] : NULL);

	if (status == 0 && strcmp(a.words[0], "list") == 0) {
		status = run_standby(&a, BYTES_NONE, NULL);
	} else if (name.n > 0 && strcmp(a.words[0], "adopt") == 0) {
		status = run_standby(&a, name, adopt_standbys);
	} else if (name.n > 0 && strcmp(a.words[0], "drop") == 0) {
		status = run_standby(&a, name, drop_standbys);
	} else if (status == 0) {
		(void)fprintf(stderr, "usage: roost standby %s\n", STANDBY_USAGE);
		status = EXIT_USAGE;
	}
	verb_args_fini(&a);
	return status;
}

int verb_user_adopt(int argc, char **argv)
{
	struct verb_args a;
	struct buffer inbox = { 0 };
	int status = verb_args_read(&a, argc, argv, VERB_CONFIG | VERB_MURDER, 2, 3,
	                            "adopt NAME [SERVER]   [-C FILE | --murder DIR]");

	if (status == 0) {
		const struct names names = names_of(a.config, BYTES_NONE, true);

		names_inbox(&names, bytes_of(a.words[1]), &inbox);
		status = run_standby(&a, buffer_bytes(&inbox), adopt_standbys);
	}
	buffer_fini(&inbox);
	verb_args_fini(&a);
	return status;
}
