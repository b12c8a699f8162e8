/* cmd_standby.c - `roost standby list|adopt|drop` and `roost user adopt`.
 *
 * Adopting does what Cyrus does at the end of an XFER: the old server's records in the directory are deactivated, so
 * that mail is deferred, and the new server is told to take them. If it is cut short it can be repeated. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cluster_pages.h"
#include "command.h"
#include "csync_write.h"
#include "differences.h"
#include "location.h"
#include "map.h"
#include "names.h"
#include "standby_list.h"
#include "visibility.h"

#define STANDBY_DIRECTORY_MS 60000

struct old_record {
	struct bytes name, location;
	bool is_active;
	struct old_record *next;
};

struct standby_run {
	const struct config *config;
	struct printer *out;
	struct cluster cluster;
	struct standby_list list;
	struct bytes top;
	struct map by_name;         /* of LIST, as Cyrus calls them */
	struct old_record *records; /* of other servers, in LIST's arena */
	struct imap_client *asker;
	struct fault *why;
};

static bool gather_standbys(struct standby_run *s, const char *only)
{
	size_t asked = 0;

	for (size_t i = 0; i < s->cluster.server_count; i++) {
		const struct cluster_node *master = standby_master(&s->cluster, bytes_of(s->cluster.servers[i].name));

		if (master == NULL || (only != NULL && !bytes_equal_nocase_str(bytes_of(only), master->server)))
			continue;
		asked++;
		if (!standby_list_read(&s->list, s->config, master, s->top, s->why))
			return false;
	}
	return asked > 0 || fault_set(s->why, FAULT_TRANSIENT, "no matching server has a master");
}

static int compare_standbys(const void *a, const void *b)
{
	const struct standby *x = a, *y = b;
	const int order = bytes_compare(x->root, y->root);

	return order != 0 ? order : strcmp(x->master->server, y->master->server);
}

static void print_standbys(const struct standby_list *l, struct printer *out)
{
	static const struct table_column columns[] = {
		{ .key = "name", .heading = "NAME", .width = -32 },
		{ .key = "server", .heading = "SERVER", .width = -16 },
		{ .key = "mailboxes", .heading = "MAILBOXES", .width = 9 },
		{ .key = "messages", .heading = "MESSAGES", .width = 9 },
		{ .key = "state", .heading = "STATE", .has_gap = true },
		{ 0 },
	};

	printer_list(out, "copies", columns);
	printer_headings(out);
	for (size_t i = 0, end; i < l->count; i = end) {
		struct standby sum = l->at[i];

		for (end = i + 1; end < l->count && compare_standbys(&sum, &l->at[end]) == 0; end++) {
			sum.messages += l->at[end].messages;
			sum.is_complete = sum.is_complete && l->at[end].is_complete;
		}
		PRINTER_ROW(out, cell_text(sum.root), cell_str(sum.master->server), cell_number(end - i),
		            cell_number(sum.messages), cell_str(sum.is_complete ? "standby" : "incomplete"));
	}
}

static bool reach_standby_server(struct standby_run *s)
{
	const struct standby_list *l = &s->list;

	if (l->count == 0)
		return fault_set(s->why, FAULT_CLIENT, "there is no standby copy of %.*s", BYTES_FMT(s->top));
	for (size_t i = 0; i < l->count; i++) {
		if (l->at[i].master != l->at[0].master)
			return fault_set(s->why, FAULT_CLIENT, "%s and %s have a copy: name the server",
			                 l->at[0].master->server, l->at[i].master->server);
		(void)map_put(&s->by_name, l->at[i].cyrus_name, &l->at[i]);
	}
	s->asker = imap_admin_open(s->config, &l->at[0].master->at, NULL, s->why);
	return s->asker != NULL;
}

static bool ask_about_standby(struct standby_run *s, const char *words, struct bytes name)
{
	struct buffer command = { 0 };
	bool ok;

	csync_put_text(&(struct csync_writer){ .out = &command }, words, name);
	ok = imap_client_run(s->asker, buffer_bytes(&command), NULL, NULL, s->why);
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
	    (!names_is_in_tree(name, s->top) && map_get(&s->by_name, name) == NULL))
		return;
	r = arena_alloc(a, sizeof(*r));
	*r = (struct old_record){ arena_copy(a, name), arena_copy(a, location), is_active, s->records };
	s->records = r;
}

/* Cyrus names deleted mailboxes outside their tree. */
static bool read_old_records(struct standby_run *s)
{
	struct cluster_page tree = { .prefix = s->top, .arena = &s->list.arena };
	struct bytes *outside = arena_array(tree.arena, s->by_name.n + 1, sizeof(*outside));
	size_t count = 0;

	MAP_EACH (copy, &s->by_name) {
		if (!bytes_starts(copy.key, s->top))
			outside[count++] = copy.key;
	}
	return cluster_find_each(s->config, outside, count, note_old_record, s, s->why) &&
	       cluster_list_page(s->config, &tree, note_old_record, s, s->why);
}

static bool check_old_record(struct standby_run *s, const struct old_record *r)
{
	const struct cluster_node *master = standby_master(&s->cluster, location_of(r->location).server);

	if (master != NULL)
		return fault_set(s->why, FAULT_CLIENT, "%.*s is on %s, which is a Roost server", BYTES_FMT(r->name),
		                 master->server);
	return map_get(&s->by_name, r->name) != NULL || bytes_equal_str(bytes_from(r->name, s->top.n), ".#sieve") ||
	       fault_set(s->why, FAULT_CLIENT, "%.*s has not been sent; run sync_client again", BYTES_FMT(r->name));
}

static bool confirm_adoption(struct standby_run *s)
{
	struct visibility v = { .cluster = &s->cluster, .root = s->top, .out = s->out };
	bool ok;

	differences_begin(s->out);
	ok = visibility_check(&v, s->config, s->why);
	visibility_fini(&v);
	return ok && (v.problems == 0 ||
	              fault_set(s->why, FAULT_TRANSIENT, "%.*s is not completely visible", BYTES_FMT(s->top)));
}

static bool adopt_standbys(struct standby_run *s)
{
	bool ok = read_old_records(s);

	for (size_t i = 0; ok && i < s->list.count; i++)
		ok = s->list.at[i].is_complete ||
		     fault_set(s->why, FAULT_CLIENT, "%.*s is incomplete; run sync_client again",
		               BYTES_FMT(s->list.at[i].name));
	for (const struct old_record *r = s->records; ok && r != NULL; r = r->next)
		ok = check_old_record(s, r);
	/* No sender shall be in the middle of a push, or begin one. */
	if (!ok || !ask_about_standby(s, "SYNCGET QUOTA", s->top))
		return false;
	for (const struct old_record *r = s->records; ok && r != NULL; r = r->next)
		ok = !r->is_active || cluster_command(s->config, "DEACTIVATE", (struct bytes[]){ r->name, r->location },
		                                      2, STANDBY_DIRECTORY_MS, NULL, NULL, s->why);
	for (size_t i = 0; ok && i < s->list.count; i++)
		ok = ask_about_standby(s, "SYNCAPPLY XADOPT", s->list.at[i].name);
	for (const struct old_record *r = s->records; ok && r != NULL; r = r->next)
		ok = map_get(&s->by_name, r->name) != NULL || ask_about_standby(s, "SYNCAPPLY XADOPT", r->name);
	ok = ok && confirm_adoption(s);
	if (ok)
		(void)printf("%.*s is on %s\n", BYTES_FMT(s->top), s->list.at[0].master->server);
	return ok || fault_context(s->why, "mail may be deferred until you repeat this command");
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
static bool run_standby(const struct args *a, struct bytes top, bool (*act)(struct standby_run *s), struct fault *why)
{
	const size_t server_at = act == NULL ? 0 : 1;
	struct standby_run s = { .config = a->config, .out = a->out, .top = top, .why = why };
	bool ok;

	if (!cluster_read(a->config, &s.cluster, why))
		return false;
	ok = gather_standbys(&s, a->operands[server_at]);
	if (s.list.count > 0)
		qsort(s.list.at, s.list.count, sizeof(*s.list.at), compare_standbys);
	if (ok && act == NULL)
		print_standbys(&s.list, a->out);
	else if (ok)
		ok = reach_standby_server(&s) && act(&s);
	imap_client_free(&s.asker);
	map_fini(&s.by_name);
	arena_fini(&s.list.arena);
	cluster_fini(&s.cluster);
	return ok;
}

static bool check_standby_name(const struct args *a, struct fault *why)
{
	return a->operands[0][0] != '\0' || fault_set(why, FAULT_CLIENT, "NAME must not be empty");
}

static bool run_standby_list(const struct args *a, struct fault *why)
{
	return run_standby(a, BYTES_NONE, NULL, why);
}

static bool run_standby_adopt(const struct args *a, struct fault *why)
{
	return run_standby(a, bytes_of(a->operands[0]), adopt_standbys, why);
}

static bool run_standby_drop(const struct args *a, struct fault *why)
{
	return run_standby(a, bytes_of(a->operands[0]), drop_standbys, why);
}

static bool run_user_adopt(const struct args *a, struct fault *why)
{
	const struct names names = names_of(a->config, BYTES_NONE, true);

	return run_standby(a, names_inbox_in(a->arena, &names, bytes_of(a->operands[0])), adopt_standbys, why);
}

/* clang-format off */
const struct cli_command roost_standby = {
	.name = "standby",
	.summary = "Manage the mail that Cyrus has replicated to Roost",
	.description = "Mail that Cyrus sends with `sync_client` is stored as a standby copy, which clients do not "
	               "see. NAME is an internal name, such as `user.bob`.",
	.example = "roost standby adopt user.bob",
	.manual = "migration.md reference/cyrus.md",
};

const struct cli_command roost_standby_list = {
	.name = "standby list",
	.summary = "List the standby copies",
	.operands = "[SERVER]",
	.description = "Lists the copies on all servers, or on SERVER, with their numbers of mailboxes and messages.",
	.example = "roost standby list",
	.options = OPTIONS(OPTION_JSON, OPTION_CLUSTER),
	.ignored_operands = 1,
	.config = INSTALLED_ADMIN,
	.effect = COMMAND_SHOWS,
	.run = run_standby_list,
};

const struct cli_command roost_standby_adopt = {
	.name = "standby adopt",
	.summary = "Make a standby copy the real one",
	.operands = "NAME [SERVER]",
	.description = "Activates the copy of the mailbox NAME in its current state. Before you run this, hold the "
	               "user's incoming mail and run `sync_client` once more. Name the SERVER if several servers "
	               "have a copy.",
	.example = "roost standby adopt user.bob",
	.options = OPTIONS(OPTION_CLUSTER),
	.config = INSTALLED_ADMIN,
	.effect = COMMAND_OPERATES,
	.check = check_standby_name,
	.run = run_standby_adopt,
};

const struct cli_command roost_standby_drop = {
	.name = "standby drop",
	.summary = "Delete a standby copy",
	.operands = "NAME [SERVER]",
	.description = "Deletes the copy of the mailbox NAME. Name the SERVER if several servers have a copy.",
	.example = "roost standby drop user.bob",
	.options = OPTIONS(OPTION_CLUSTER),
	.config = INSTALLED_ADMIN,
	.effect = COMMAND_OPERATES,
	.check = check_standby_name,
	.run = run_standby_drop,
};

const struct cli_command roost_user_adopt = {
	.name = "user adopt",
	.summary = "Activate a user's standby copy from Cyrus",
	.operands = "NAME [SERVER]",
	.description = "Makes the standby copy of the user's mail the real one. This is `roost standby adopt` for a "
	               "user name. Name the SERVER if several servers have a copy.",
	.example = "roost user adopt fred",
	.options = OPTIONS(OPTION_CLUSTER),
	.config = INSTALLED_ADMIN,
	.effect = COMMAND_CHANGES,
	.run = run_user_adopt,
};
/* clang-format on */
