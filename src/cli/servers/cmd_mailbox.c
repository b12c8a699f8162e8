/* cmd_mailbox.c - `roost mailbox list [SERVER]|find NAME|check|give-up SERVER`: the directory as seen from here. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "alloc.h"
#include "chosen_partitions.h"
#include "cluster.h"
#include "cluster_pages.h"
#include "command.h"
#include "differences.h"
#include "location.h"
#include "map.h"
#include "names.h"
#include "store_tool.h"

#define LIST_MS 600000
#define ASK_MS 10000
#define LOOKUPS_MAX 1000 /* names that are looked up one by one */

static const struct table_column record_columns[] = {
	{ .key = "name" }, { .key = "location" }, { .key = "state" }, { .key = "acl" }, { 0 },
};

static void print_record(void *arg, struct bytes name, struct bytes location, bool is_active, struct bytes acl)
{
	struct printer *out = arg;
	const char *state = is_active ? "active" : "reserved";

	PRINTER_ROW(out, cell_text(name), cell_text(location), cell_str(state), cell_text(acl));
	printer_text(out, "%.*s\t%.*s\t%s\t%.*s\n", BYTES_FMT(name), BYTES_FMT(location), state, BYTES_FMT(acl));
}

struct server_prefix {
	struct bytes name;
	bool begins_another;
};

static void compare_server_prefix(void *arg, struct bytes location, size_t users, size_t mailboxes)
{
	struct server_prefix *p = arg;
	const struct bytes server = location_of(location).server;

	p->begins_another = p->begins_another || (server.n > p->name.n && bytes_starts_nocase(server, p->name));
}

/* LIST takes NAME for a prefix of locations, and so reads all records. */
static bool names_one_server(const struct config *config, struct bytes name)
{
	struct server_prefix p = { name, false };

	return name.n > 0 && bytes_find(name, '!') == name.n &&
	       cluster_count_locations(config, compare_server_prefix, &p) && !p.begins_another;
}

static bool list_mailboxes(const struct args *a, struct fault *why)
{
	struct bytes args[1] = { a->count > 0 ? bytes_of(a->operands[0]) : BYTES_NONE };
	struct cluster_page page = { .choice = MAILBOXES_OF_SERVER, .subject = args[0], .arena = a->arena };

	printer_list(a->out, "mailboxes", record_columns);
	if (names_one_server(a->config, args[0]))
		return cluster_list_page(a->config, &page, print_record, a->out, why);
	return cluster_command(a->config, "LIST", args, a->count, LIST_MS, print_record, a->out, why);
}

/* The same for a mailbox of a user whose name is written with capitals. */
static bool find_canonical(const struct config *config, struct bytes name, struct printer *out, struct fault *why)
{
	const struct names names = names_of(config, BYTES_NONE, true);
	struct buffer canonical = { 0 };
	struct bytes arg;
	bool ok;

	buffer_add(&canonical, name);
	names_spell_internal(&names, &canonical, 0);
	arg = buffer_bytes(&canonical);
	ok = cluster_find(config, arg, print_record, out, why);
	buffer_fini(&canonical);
	return ok;
}

static bool find_mailbox_server(const struct args *a, struct fault *why)
{
	struct bytes args[1] = { bytes_of(a->operands[0]) };

	printer_list(a->out, "mailboxes", record_columns);
	if (!cluster_command(a->config, "FIND", args, 1, LIST_MS, print_record, a->out, why))
		return false;
	if (a->out->rows == 0 && !find_canonical(a->config, args[0], a->out, why))
		return false;
	if (a->out->rows > 0)
		return true;
	return fault_set(why, FAULT_CLIENT,
	                 "the directory has no mailbox %s (use the internal name, such as user.fred.Sent)",
	                 a->operands[0]);
}

static char *record_text(struct bytes location, bool is_active, struct bytes acl)
{
	return must_printf("%s %.*s %.*s", is_active ? "active" : "reserved", BYTES_FMT(location), BYTES_FMT(acl));
}

struct comparison {
	struct printer *out;
	const struct config *config;
	const char *server;
	struct map *records;   /* what the directory holds for the server: texts by name; those met are taken out */
	const char *partition; /* that is being read; NULL: there is only one */
	struct map met;        /* the partition of each name */
	size_t differences, twice, lookups;
};

static void keep_record(void *arg, struct bytes name, struct bytes location, bool is_active, struct bytes acl)
{
	const struct comparison *c = arg;

	/* The filter is a prefix: another server's name may begin like this one's. */
	if (location_same_server(location_of(location).server, bytes_of(c->server)))
		free(map_put(c->records, name, record_text(location, is_active, acl)));
}

static void keep_text(void *arg, struct bytes name, struct bytes location, bool is_active, struct bytes acl)
{
	char **text = arg;

	(void)name;
	free(*text);
	*text = record_text(location, is_active, acl);
}

/* What the directory holds for NAME, which it has not at this server; NULL: nothing. */
static char *look_up(struct comparison *c, struct bytes name)
{
	char *text = NULL;
	struct fault why;

	if (c->lookups++ < LOOKUPS_MAX &&
	    !cluster_command(c->config, "FIND", &name, 1, LIST_MS, keep_text, &text, &why))
		text = must_printf("unknown, because the lookup failed: %s", why.what);
	return text;
}

/* Two INBOXes whose names differ in capitals only are one user's. */
static void compare_capitals(struct comparison *c, struct bytes name)
{
	const struct names names = names_of(c->config, BYTES_NONE, true);
	struct buffer canonical = { 0 };
	char *other = NULL;

	if (!names_is_user_root(name))
		return;
	buffer_add(&canonical, name);
	names_spell_internal(&names, &canonical, 0);
	if (!bytes_equal(buffer_bytes(&canonical), name))
		other = look_up(c, buffer_bytes(&canonical));
	if (other != NULL) {
		differences_add(
			c->out, name,
			"there is %.*s, too (%s): move the mail from one to the other, and delete the empty one",
			BYTES_FMT(buffer_bytes(&canonical)), other);
		c->differences++;
	}
	free(other);
	buffer_fini(&canonical);
}

static bool is_second_copy(struct comparison *c, struct bytes name)
{
	const char *other = c->partition == NULL ? NULL : map_put(&c->met, name, (void *)(uintptr_t)c->partition);

	if (other == NULL)
		return false;
	differences_add(c->out, name, "here twice, on the partitions %s and %s", other, c->partition);
	c->twice++;
	return true;
}

static void compare_one(void *arg, struct bytes name, struct bytes partition, struct bytes acl)
{
	struct comparison *c = arg;
	char *here, *there;

	if (names_is_deleted(name, NULL, NULL)) /* it is kept; the directory does not know it */
		return;
	if (is_second_copy(c, name))
		return;
	here = must_printf("active %s!%.*s %.*s", c->server, BYTES_FMT(partition), BYTES_FMT(acl));
	there = map_take(c->records, name);

	if (there == NULL)
		there = look_up(c, name);
	if (there == NULL || strcasecmp(here, there) != 0) {
		differences_add(c->out, name, "here %s; in the directory %s", here, there == NULL ? "nothing" : there);
		c->differences++;
	}
	free(here);
	free(there);
	compare_capitals(c, name);
}

static size_t print_left(struct printer *out, struct map *records)
{
	size_t n = 0;

	MAP_EACH (entry, records) {
		differences_add(out, entry.key, "here nothing; in the directory %s", (char *)entry.value);
		free(entry.value);
		n++;
	}
	return n;
}

static bool check_against(const struct config *config, const char *server, const struct partition_options *all,
                          struct printer *out, struct fault *why)
{
	struct map records = { 0 };
	struct comparison c = { .out = out, .config = config, .server = server, .records = &records };
	bool ok = cluster_list_server(config, bytes_of(server), LIST_MS, keep_record, &c, why);

	for (size_t i = 0; ok && i < all->count; i++) {
		c.partition = all->count > 1 ? all->names[i] : NULL;
		ok = store_each_mailbox(&all->at[i], compare_one, &c, why);
	}
	map_fini(&c.met);
	c.differences += ok ? print_left(out, &records) : 0;
	map_fini(&records);
	if (ok && c.twice > 0)
		return fault_set(
			why, FAULT_OPERATOR,
			"%zu mailboxes are here twice; unless they are being moved, see docs/reference/cluster.md",
			c.twice);
	return ok && (c.differences == 0 ||
	              fault_set(why, FAULT_OPERATOR,
	                        "%zu differences; a master repairs them automatically, except where another server has "
	                        "the mailbox",
	                        c.differences));
}

static bool check_mailboxes(const struct args *a, struct fault *why)
{
	const char *server = config_string(a->config, "servername"), *name, *dir;
	struct chosen_partitions p;

	if (server == NULL || !config_family(a->config, "partition-", 0, &name, &dir))
		return config_fault(a->config, "servername", why,
		                    "is missing; use the configuration of the backend to check with -C");
	differences_begin(a->out);
	if (!chosen_partitions_read(a->config, NULL, &p, why) || !check_against(a->config, server, &p.all, a->out, why))
		return false;
	printer_text(a->out, "no difference\n");
	return true;
}

/* What SERVER has yet to tell a directory that was lost is not waited for. */
static bool give_up(const struct args *a, struct fault *why)
{
	const struct bytes server = bytes_of(a->operands[0]);

	if (!cluster_command(a->config, "XTOLD", &server, 1, ASK_MS, NULL, NULL, why))
		return false;
	(void)printf("no longer waiting for %s: any of its mailboxes that are not in the directory now count "
	             "as nonexistent\n",
	             a->operands[0]);
	return true;
}

/* clang-format off */
const struct cli_command roost_mailbox = {
	.name = "mailbox",
	.summary = "Look up mailboxes in the directory",
	.description = "The directory on the mupdate server records the location, the state and the access rights of "
	               "every mailbox. It uses internal names, such as `user.fred.Sent`.",
	.example = "roost mailbox find user.fred.Sent",
	.manual = "cluster.md",
};

const struct cli_command roost_mailbox_list = {
	.name = "mailbox list",
	.summary = "List all mailboxes, or those of one server",
	.operands = "[SERVER]",
	.description = "Prints the name, location, state and access rights of each mailbox, separated by tabs.",
	.example = "roost mailbox list backenda",
	.options = OPTIONS(OPTION_JSON, OPTION_CLUSTER),
	.config = INSTALLED_ADMIN,
	.effect = COMMAND_SHOWS,
	.run = list_mailboxes,
};

const struct cli_command roost_mailbox_find = {
	.name = "mailbox find",
	.summary = "Show where one mailbox is stored",
	.operands = "NAME",
	.description = "Prints the location, state and access rights of the mailbox with the internal name NAME.",
	.example = "roost mailbox find user.fred.Sent",
	.options = OPTIONS(OPTION_JSON, OPTION_CLUSTER),
	.config = INSTALLED_ADMIN,
	.effect = COMMAND_SHOWS,
	.run = find_mailbox_server,
};

const struct cli_command roost_mailbox_check = {
	.name = "mailbox check",
	.summary = "Compare a member's mailboxes with the directory",
	.description = "Lists the differences between a member's disk and the directory. Run it on the member's "
	               "host, with the member's configuration. The exit status is 1 if there are differences.",
	.example = "roost mailbox check -C /etc/roost/backend-backenda1.conf",
	.options = OPTIONS(
		OPTION_JSON,
		OPTION_CONFIG,
		{ .name = "--murder", .value = "DIR", .flags = OPTION_ONCE, .excludes = "-C" }),
	.config = INSTALLED_MEMBER,
	.effect = COMMAND_SHOWS,
	.run = check_mailboxes,
};

const struct cli_command roost_mailbox_give_up = {
	.name = "mailbox give-up",
	.summary = "Stop waiting for a lost server to report its mailboxes",
	.operands = "SERVER",
	.description = "After the directory has been lost, the mupdate server waits for every server to report its "
	               "mailboxes. Use this command if SERVER will never return.",
	.example = "roost mailbox give-up backendb",
	.options = OPTIONS(OPTION_CLUSTER),
	.config = INSTALLED_ADMIN,
	.effect = COMMAND_OPERATES,
	.run = give_up,
};
/* clang-format on */
