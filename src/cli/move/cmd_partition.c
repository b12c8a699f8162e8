/* cmd_partition.c - `roost partition list` and `roost partition drain SERVER!NAME TO`: by the directory's locations.
 */
#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "arena_grow.h"
#include "cluster.h"
#include "cluster_pages.h"
#include "command.h"
#include "http_get.h"
#include "kept_mail.h"
#include "location.h"
#include "map.h"
#include "move_jobs.h"
#include "names.h"

#define LIST_MS 600000
#define STATUS_PAGE_MS 1500

/* ---- list ---- */

struct location_rows {
	struct location_row {
		char *location;
		size_t users, mailboxes;
	} * at;
	size_t count, cap;
	struct arena *arena;
};

static struct location_row *row_of_location(struct location_rows *rows, struct bytes location)
{
	for (size_t i = 0; i < rows->count; i++) {
		if (location_equal(bytes_of(rows->at[i].location), location))
			return &rows->at[i];
	}
	rows->at = arena_grow(rows->arena, rows->at, rows->count, &rows->cap, sizeof(*rows->at));
	rows->at[rows->count] = (struct location_row){ .location = arena_str(rows->arena, location) };
	return &rows->at[rows->count++];
}

static void add_at_location(void *arg, struct bytes location, size_t users, size_t mailboxes)
{
	struct location_row *row = row_of_location(arg, location);

	row->mailboxes += mailboxes;
	row->users += users;
}

static void count_at_location(void *arg, struct bytes name, struct bytes location, bool is_active, struct bytes acl)
{
	add_at_location(arg, location, names_is_user_root(name), 1);
}

/* The directory's list does not show a partition without mailboxes. */
static void add_empty_partitions(struct location_rows *rows, const struct cluster_node *m)
{
	json_t *page = m->is_up ? http_get_status_page(m->at.at[SERVICE_ADMIN], STATUS_PAGE_MS) : NULL, *partition;
	const char *name;

	json_object_foreach (json_object_get(page, "partitions"), name, partition)
		(void)row_of_location(rows, bytes_of(arena_printf(rows->arena, "%s!%s", m->server, name)));
	json_decref(page);
}

static int location_order(const void *a, const void *b)
{
	const struct location_row *x = a, *y = b;

	return strcmp(x->location, y->location);
}

static bool run_partition_list(const struct args *a, struct fault *why)
{
	static const struct table_column columns[] = {
		{ .key = "location", .heading = "PARTITION", .width = -24 },
		{ .key = "users", .heading = "USERS", .width = 9 },
		{ .key = "mailboxes", .heading = "MAILBOXES", .width = 9 },
		{ 0 },
	};
	struct location_rows rows = { .arena = a->arena };
	struct cluster c;
	bool ok = cluster_read(a->config, &c, why) &&
	          (cluster_count_locations(a->config, add_at_location, &rows) ||
	           cluster_command(a->config, "LIST", NULL, 0, LIST_MS, count_at_location, &rows, why));

	for (size_t i = 0; ok && i < c.member_count; i++)
		add_empty_partitions(&rows, &c.members[i]);
	if (ok && rows.count > 0)
		qsort(rows.at, rows.count, sizeof(*rows.at), location_order);
	printer_list(a->out, "partitions", columns);
	for (size_t i = 0; ok && i < rows.count; i++)
		PRINTER_ROW(a->out, cell_str(rows.at[i].location), cell_number(rows.at[i].users),
		            cell_number(rows.at[i].mailboxes));
	if (ok)
		cluster_warn_of_awaited(&c, "partitions");
	cluster_fini(&c);
	return ok;
}

/* ---- drain ---- */

struct partition_drain {
	const char *from, *to;
	struct map roots; /* that have a wish */
	struct move_wishes wishes;
};

static void wish_off_partition(void *arg, struct bytes name, struct bytes location, bool is_active, struct bytes acl)
{
	struct partition_drain *d = arg;
	char *root, *server;

	(void)is_active;
	(void)acl;
	name = names_top(name);
	if (!location_equal(location, bytes_of(d->from)) || map_put(&d->roots, name, d) != NULL)
		return;
	root = bytes_to_str(name);
	server = bytes_to_str(location_of(location).server);
	move_wishes_add(&d->wishes, root, server, d->to);
	free(server);
	free(root);
}

static bool run_partition_drain(const struct args *a, struct fault *why)
{
	const char *from = a->operands[0], *to = a->operands[1];
	bool ok = true, is_empty = false;
	size_t moved = 0;

	if (location_of(bytes_of(from)).partition.n == 0)
		return fault_set(why, FAULT_CLIENT, "%s names no partition: write 'SERVER!NAME'", from);
	if (location_equal(bytes_of(from), bytes_of(to)))
		return fault_set(why, FAULT_CLIENT, "the target %s must be another server or partition", to);
	for (size_t round = 0; ok && !is_empty; round++) {
		struct partition_drain d = { .from = from, .to = to, .wishes.out = a->out };

		ok = cluster_list_server(a->config, location_of(bytes_of(from)).server, LIST_MS, wish_off_partition, &d,
		                         why) &&
		     move_jobs_drain(a->config, from, round, &d.wishes, args_number(a, "--at-once", MOVES_AT_ONCE),
		                     why);
		is_empty = d.wishes.count == 0;
		moved += d.wishes.moved;
		move_wishes_fini(&d.wishes);
		map_fini(&d.roots);
	}
	if (ok)
		printer_field(a->out, "moved", cell_number(moved));
	return ok && kept_mail_evacuate(a->config, from, to, a->out, why);
}

/* clang-format off */
const struct cli_command roost_partition = {
	.name = "partition",
	.summary = "List, empty and remove partitions",
	.description = "A partition is a directory in which a member stores mail. It is written as `SERVER!NAME`, "
	               "which needs quotes in a shell.",
	.example = "roost partition drain 'backenda!slow' 'backenda!fast'",
	.manual = "cluster.md reference/cluster.md",
};

const struct cli_command roost_partition_list = {
	.name = "partition list",
	.summary = "List the partitions of all servers",
	.description = "Prints the number of users and mailboxes on each partition.",
	.example = "roost partition list",
	.options = OPTIONS(OPTION_JSON, OPTION_CLUSTER),
	.config = INSTALLED_ADMIN,
	.effect = COMMAND_SHOWS,
	.run = run_partition_list,
};

const struct cli_command roost_partition_drain = {
	.name = "partition drain",
	.summary = "Move all mailboxes off a partition",
	.operands = "SERVER!NAME SERVER[!NAME]",
	.description = "Moves everything from the first partition to the second, or to another server.",
	.example = "roost partition drain 'backenda!slow' 'backenda!fast'",
	.options = OPTIONS(OPTION_CONCURRENT_MOVES, OPTION_JSON, OPTION_CLUSTER),
	.config = INSTALLED_ADMIN,
	.effect = COMMAND_OPERATES,
	.run = run_partition_drain,
};
/* clang-format on */
