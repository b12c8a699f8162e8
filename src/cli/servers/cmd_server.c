/* cmd_server.c - `roost server forget SERVER --yes`: the directory forgets the mailboxes of a server that is lost for
 * good, so that their users can have new ones, or restored ones, on others. */
#include <stdio.h>
#include <string.h>

#include "arena_grow.h"
#include "cluster.h"
#include "command.h"
#include "domain_edit.h"
#include "drained.h"
#include "registry_remote.h"
#include "site_naming.h"

#define LIST_MS 600000
#define ASK_MS 60000

struct mailboxes {
	struct bytes server;
	uint64_t epoch; /* the server's last one */
	struct arena *arena;
	struct bytes *names;
	size_t count, cap;
};

static void keep_name(void *arg, struct bytes name, struct bytes location, bool is_active, struct bytes acl)
{
	struct mailboxes *m = arg;

	m->names = arena_grow(m->arena, m->names, m->count, &m->cap, sizeof(*m->names));
	m->names[m->count++] = arena_copy(m->arena, name);
}

/* A server that lives would tell the directory of its mailboxes again. */
static bool is_lost(const struct config *config, struct bytes server, uint64_t *epoch_r, struct fault *why)
{
	const struct cluster_node *connected;
	const struct cluster_server *s;
	struct cluster c;
	bool ok = true;

	if (!cluster_read(config, &c, why))
		return false;
	s = cluster_server(&c, server);
	connected = cluster_connected_member(&c, server);
	if (connected != NULL)
		ok = fault_set(why, FAULT_CLIENT,
		               "%s of %.*s is connected: only a server whose members are all down can be "
		               "forgotten; stop them first",
		               connected->name, BYTES_FMT(server));
	else if (s == NULL)
		ok = fault_set(why, FAULT_CLIENT, "the directory has no server %.*s", BYTES_FMT(server));
	else
		*epoch_r = s->epoch;
	cluster_fini(&c);
	return ok;
}

static void print_forgotten(const struct args *a, const struct mailboxes *m)
{
	printer_field(a->out, "server", cell_text(m->server));
	printer_field(a->out, "mailboxes", cell_number(m->count));
	printer_field(a->out, "forgotten", cell_bool(args_has(a, "--yes")));
}

static bool mark_forgotten(void *arg, struct registry_txn *t, struct fault *why)
{
	const struct mailboxes *m = arg;

	(void)why;
	server_set_forgotten(t, m->server, m->epoch);
	return true;
}

static bool run_server_forget(const struct args *a, struct fault *why)
{
	struct mailboxes m = { .server = bytes_of(a->operands[0]), .arena = a->arena };

	if (!is_lost(a->config, m.server, &m.epoch, why) ||
	    !cluster_list_server(a->config, m.server, LIST_MS, keep_name, &m, why))
		return false;
	if (!args_has(a, "--yes")) {
		print_forgotten(a, &m);
		printer_text(a->out, "%zu mailboxes of %s would be forgotten; add --yes to do so\n", m.count,
		             a->operands[0]);
		return true;
	}
	if (m.count > 0 && !cluster_command_each(a->config, "DELETE", m.names, m.count, ASK_MS, why))
		return false;
	/* What it has yet to tell is not waited for. */
	if (!registry_remote_try(a->config, mark_forgotten, &m, why) ||
	    !cluster_command(a->config, "XTOLD", &m.server, 1, ASK_MS, NULL, NULL, why) ||
	    !domains_forget_server(a->config, m.server, why))
		return false;
	site_naming_forget_server(a->config, m.server);
	print_forgotten(a, &m);
	printer_text(a->out, "%zu mailboxes of %s are forgotten\n", m.count, a->operands[0]);
	if (m.count > 0)
		(void)fputs("Mail for their users is deferred; see `roost user missing`.\n", stderr);
	return true;
}

/* clang-format off */
const struct cli_command roost_server = {
	.name = "server",
	.summary = "Empty a server, or remove a lost one",
	.description = "Use `drain` to retire a working server, and `forget` for a server whose members are all lost.",
	.example = "roost server drain backendb --at-once 5",
	.manual = "cluster.md",
};

const struct cli_command roost_server_forget = {
	.name = "server forget",
	.summary = "Remove a permanently lost server from the directory",
	.operands = "SERVER",
	.description = "Removes the mailboxes of SERVER from the directory, so that they can be created or restored "
	               "on other servers. Renames and deletions of users no longer wait for it.",
	.example = "roost server forget backendb --yes",
	.options = OPTIONS(
		{ .name = "--yes", .help = "Remove the mailboxes. Without this option they are only counted." },
		OPTION_JSON,
		OPTION_CLUSTER),
	.config = INSTALLED_ADMIN,
	.effect = COMMAND_OPERATES,
	.run = run_server_forget,
};
/* clang-format on */
