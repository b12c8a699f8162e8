/* cmd_partition.c - `roost partition list` and `roost partition drain SERVER!NAME TO`: by the directory's locations.
 */
#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "alloc.h"
#include "cluster.h"
#include "http_get.h"
#include "location.h"
#include "map.h"
#include "move_jobs.h"
#include "names.h"
#include "verb_args.h"
#include "verbs.h"

#define WHERE "   [-C FILE | --murder DIR]"
#define LIST_MS 600000
#define STATUS_PAGE_MS 1500

/* ---- list ---- */

struct location_rows {
	struct location_row {
		char *location;
		size_t users, mailboxes;
	} * at;
	size_t count;
};

static struct location_row *row_of_location(struct location_rows *rows, struct bytes location)
{
	for (size_t i = 0; i < rows->count; i++) {
		if (location_equal(bytes_of(rows->at[i].location), location))
			return &rows->at[i];
	}
	rows->at = must_realloc(rows->at, rows->count + 1, sizeof(*rows->at));
	rows->at[rows->count] = (struct location_row){ .location = bytes_to_str(location) };
	return &rows->at[rows->count++];
}

static void count_at_location(void *arg, struct bytes name, struct bytes location, bool is_active, struct bytes acl)
{
	struct location_row *row = row_of_location(arg, location);

	(void)is_active;
	(void)acl;
	row->mailboxes++;
	row->users += names_is_user_root(name);
}

/* The directory's list does not show a partition without mailboxes. */
static void add_empty_partitions(struct location_rows *rows, const struct cluster_node *m)
{
	struct buffer text = { 0 };
	json_t *page = NULL, *partition;
	const char *name, *admin = m->at.at[SERVICE_ADMIN];

	if (m->is_up && admin[0] != '\0' && http_get(admin, "/status.json", STATUS_PAGE_MS, &text) == 200)
		page = json_loadb((const char *)text.p, text.n, 0, NULL);
	json_object_foreach(json_object_get(page, "partitions"), name, partition)
	{
		buffer_clear(&text);
		buffer_addf(&text, "%s!%s", m->server, name);
		(void)row_of_location(rows, buffer_bytes(&text));
	}
	json_decref(page);
	buffer_fini(&text);
}

static int location_order(const void *a, const void *b)
{
	const struct location_row *x = a, *y = b;

	return strcmp(x->location, y->location);
}

static bool list_partitions(const struct config *config, struct fault *why)
{
	struct location_rows rows = { 0 };
	struct cluster c;
	bool ok = cluster_read(config, &c, why) &&
	          cluster_command(config, "LIST", NULL, 0, LIST_MS, count_at_location, &rows, why);

	for (size_t i = 0; ok && i < c.member_count; i++)
		add_empty_partitions(&rows, &c.members[i]);
	if (ok && rows.count > 0) {
		qsort(rows.at, rows.count, sizeof(*rows.at), location_order);
		(void)printf("%-24s %9s %9s\n", "PARTITION", "USERS", "MAILBOXES");
	}
	for (size_t i = 0; i < rows.count; i++) {
		if (ok)
			(void)printf("%-24s %9zu %9zu\n", rows.at[i].location, rows.at[i].users, rows.at[i].mailboxes);
		free(rows.at[i].location);
	}
	free(rows.at);
	cluster_fini(&c);
	return ok;
}

int verb_partition_list(int argc, char **argv)
{
	struct verb_args a;
	struct fault why;
	int status = verb_args_read(&a, argc, argv, VERB_CONFIG | VERB_MURDER, 1, 1, "list" WHERE);

	if (status == 0 && !list_partitions(a.config, &why))
		status = verb_failed(argv[0], &why);
	verb_args_fini(&a);
	return status;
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
	while (names_above(name).n > 0)
		name = names_above(name);
	if (!location_equal(location, bytes_of(d->from)) || map_put(&d->roots, name, d) != NULL)
		return;
	root = bytes_to_str(name);
	server = bytes_to_str(location_of(location).server);
	move_wishes_add(&d->wishes, root, server, d->to);
	free(server);
	free(root);
}

static bool drain_partition(const struct verb_args *a, struct fault *why)
{
	const char *from = a->words[1], *to = a->words[2];
	bool ok = true, is_empty = false;

	if (location_of(bytes_of(from)).partition.n == 0)
		return fault_set(why, FAULT_CLIENT, "%s names no partition: write 'SERVER!NAME'", from);
	if (location_equal(bytes_of(from), bytes_of(to)))
		return fault_set(why, FAULT_CLIENT, "%s is neither another server nor another partition", to);
	for (size_t round = 0; ok && !is_empty; round++) {
		struct partition_drain d = { .from = from, .to = to };

		ok = cluster_command(a->config, "LIST", NULL, 0, LIST_MS, wish_off_partition, &d, why) &&
		     move_jobs_drain(a->config, from, round, &d.wishes, a->at_once > 0 ? a->at_once : MOVES_AT_ONCE,
		                     why);
		is_empty = d.wishes.count == 0;
		move_wishes_fini(&d.wishes);
		map_fini(&d.roots);
	}
	return ok;
}

int verb_partition_drain(int argc, char **argv)
{
	struct verb_args a;
	struct fault why;
	int status = verb_args_read(&a, argc, argv, VERB_CONFIG | VERB_MURDER | VERB_AT_ONCE, 3, 3,
	                            "drain SERVER!NAME SERVER[!NAME] [--at-once N]" WHERE);

	if (status == 0 && !drain_partition(&a, &why))
		status = verb_failed(argv[0], &why);
	verb_args_fini(&a);
	return status;
}
