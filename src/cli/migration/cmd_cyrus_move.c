/* cmd_cyrus_move.c - `roost cyrus move`: makes an admitted Cyrus backend send users to the site with XFER.
 *
 * Cyrus accepts HOST:PORT as the target, so it needs no address that follows the master. It can answer OK after a
 * failure, so only the comparison decides whether a move has succeeded. */
#include <signal.h>
#include <stdio.h>
#include <string.h>

#include "arena_grow.h"
#include "cluster.h"
#include "command.h"
#include "compare_move.h"
#include "differences.h"
#include "imap_admin.h"
#include "location.h"
#include "names.h"
#include "tree_home.h"

#define CYRUS_CONNECT_MS 10000
#define CYRUS_LIST_MS 600000
#define XFER_MS (24 * 3600 * 1000) /* Cyrus sends nothing while it copies */

struct cyrus_move {
	const struct args *args;
	struct names names;
	const char *target;
	const char **users;
	size_t count, capacity;

	/* Of the present user. */
	struct bytes inbox;
	const char *source_address;
};

static void add_user_to_move(struct cyrus_move *m, const char *user)
{
	m->users = arena_grow(m->args->arena, m->users, m->count, &m->capacity, sizeof(*m->users));
	m->users[m->count++] = user;
}

static void note_inbox_at_cyrus(void *arg, struct bytes name, struct bytes location, bool is_active, struct bytes acl)
{
	struct cyrus_move *m = arg;
	struct buffer user = { 0 };

	if (names_is_user_root(name) && names_owner(&m->names, name, &user))
		add_user_to_move(m, arena_str(m->args->arena, buffer_bytes(&user)));
	buffer_fini(&user);
}

static bool list_users_to_move(struct cyrus_move *m, const struct cluster *c, struct fault *why)
{
	const struct bytes from = bytes_of(args_text(m->args, "--from"));

	for (size_t i = 0; i < m->args->count; i++)
		add_user_to_move(m, m->args->operands[i]);
	if (from.n == 0)
		return true;
	if (cluster_server_kind(c, from) != SERVER_FOREIGN)
		return fault_set(why, FAULT_CLIENT, "%.*s is not a Cyrus backend of this site; see `roost status`",
		                 BYTES_FMT(from));
	return cluster_list_server(m->args->config, from, CYRUS_LIST_MS, note_inbox_at_cyrus, m, why);
}

static bool choose_move_target(struct cyrus_move *m, const struct cluster *c, struct fault *why)
{
	m->target = args_text(m->args, "--to");
	if (m->target != NULL && cluster_server_kind(c, bytes_of(m->target)) != SERVER_ROOST)
		return fault_set(why, FAULT_CLIENT, "%s is not a Roost server; see `roost status`", m->target);
	if (m->target != NULL)
		return true;
	for (size_t i = 0; i < c->server_count; i++) {
		if (cluster_server_kind(c, bytes_of(c->servers[i].name)) != SERVER_ROOST)
			continue;
		if (m->target != NULL)
			return fault_set(why, FAULT_CLIENT, "the site has several servers; choose one with --to");
		m->target = arena_str(m->args->arena, bytes_of(c->servers[i].name));
	}
	return m->target != NULL || fault_set(why, FAULT_TRANSIENT, "no Roost server runs; see `roost status`");
}

static bool prepare_cyrus_move(struct cyrus_move *m, struct fault *why)
{
	const struct config *config = m->args->config;
	struct cluster c;
	bool ok;

	if (config_string(config, "cyrus_account") == NULL || config_string(config, "cyrus_secret") == NULL)
		return fault_set(why, FAULT_CLIENT, "no Cyrus cluster is admitted; see `roost cyrus admit`");
	if (!cluster_read(config, &c, why))
		return false;
	ok = choose_move_target(m, &c, why) && list_users_to_move(m, &c, why);
	cluster_fini(&c);
	return ok;
}

/* The master may have changed since the previous user. */
static const char *find_target_address(const struct cyrus_move *m, struct fault *why)
{
	const struct services *master;
	const char *address = NULL;
	struct cluster c;

	if (!cluster_read(m->args->config, &c, why))
		return NULL;
	master = cluster_connected_master(&c, bytes_of(m->target));
	if (master != NULL)
		address = arena_str(m->args->arena, bytes_of(master->at[SERVICE_IMAP]));
	else
		(void)fault_set(why, FAULT_TRANSIENT, "%s has no master; see `roost status`", m->target);
	cluster_fini(&c);
	return address;
}

static bool send_xfer(void *arg, struct fault *why)
{
	const struct cyrus_move *m = arg;
	const struct config *config = m->args->config;
	const struct client_stream_options options = { .scheme = "imap",
		                                       .address = m->source_address,
		                                       .tls.ca_file = config_string(config, "cyrus_ca_file"),
		                                       .user = config_string(config, "cyrus_account"),
		                                       .password = config_string(config, "cyrus_secret"),
		                                       .connect_timeout_ms = CYRUS_CONNECT_MS,
		                                       .idle_timeout_ms = XFER_MS };
	const char *target = find_target_address(m, why);
	struct buffer name = { 0 };
	struct imap_client *c;
	bool ok;

	if (target == NULL)
		return false;
	names_to_external(&m->names, m->inbox, &name);
	c = imap_client_new(client_stream_new(&options));
	ok = imap_admin_ask(c, "XFER ? ?", (struct bytes[]){ buffer_bytes(&name), bytes_of(target) }, NULL, NULL, why);
	imap_client_free(&c);
	buffer_fini(&name);
	if (ok)
		return true;
	return fault_context(
		why, "XFER to %s failed; check that the backend has the lines of `roost cyrus admit`, and see its log",
		target);
}

/* Sets M->source_address, which is NULL if the user is in Roost. */
static bool locate_user_to_move(struct cyrus_move *m, const char *user, struct fault *why)
{
	const struct config *config = m->args->config;
	struct cluster_record record;
	struct buffer inbox = { 0 };
	struct cluster c;
	const bool is_named = tree_home_root(config, user, false, &inbox, why);

	m->inbox = arena_adopt(m->args->arena, &inbox);
	m->source_address = NULL;
	if (!is_named || !cluster_look_up(config, m->inbox, &record, why))
		return false;
	if (!record.exists)
		return fault_set(why, FAULT_CLIENT, "%s has no INBOX", user);
	if (!record.is_active)
		return fault_set(why, FAULT_TRANSIENT,
		                 "a move of %s is running or was interrupted; see `roost standby list`", user);
	if (!cluster_read(config, &c, why))
		return false;
	if (cluster_server_kind(&c, bytes_of(record.server)) == SERVER_FOREIGN)
		m->source_address = arena_printf(m->args->arena, "%s:%u", record.server, service_port(SERVICE_IMAP));
	else
		printer_text(m->args->out, "%s is on %s already\n", user, record.server);
	cluster_fini(&c);
	return true;
}

/* The directory still shows whether the INBOX has arrived. */
static bool move_without_comparison(struct cyrus_move *m, const char *user, struct fault *why)
{
	struct cluster_record record;

	if (!send_xfer(m, why) || !cluster_look_up(m->args->config, m->inbox, &record, why))
		return fault_context(why, "%s", user);
	if (!record.is_active || strcasecmp(record.server, m->target) != 0)
		return fault_set(why, FAULT_OPERATOR, "%s has not arrived; see Cyrus's log and `roost standby list`",
		                 user);
	printer_text(m->args->out, "%s is on %s, and was not compared\n", user, m->target);
	return true;
}

/* Returns the exit status. */
static int move_user_from_cyrus(struct cyrus_move *m, const char *user)
{
	struct fault why;

	if (!locate_user_to_move(m, user, &why))
		return command_failed(&why);
	if (m->source_address == NULL)
		return 0;
	if (!args_has(m->args, "--no-compare"))
		return compare_around_move(m->args, user, m->source_address, send_xfer, m);
	return move_without_comparison(m, user, &why) ? 0 : command_failed(&why);
}

static int run_cyrus_move(const struct args *a)
{
	struct cyrus_move m = { .args = a, .names = names_of(a->config, BYTES_NONE, true) };
	size_t failures = 0;
	struct fault why;

	(void)signal(SIGPIPE, SIG_IGN);
	if (!prepare_cyrus_move(&m, &why))
		return command_failed(&why);
	differences_begin(a->out);
	for (size_t i = 0; i < m.count; i++) {
		if (move_user_from_cyrus(&m, m.users[i]) != 0)
			failures++;
		(void)fflush(stdout);
	}
	if (m.count == 0)
		printer_text(a->out, "%s has no users\n", args_text(a, "--from"));
	if (failures == 0 || m.count == 1)
		return failures > 0;
	(void)fault_set(&why, FAULT_OPERATOR, "%zu of %zu users had an error or differences", failures, m.count);
	return command_failed(&why);
}

static bool check_cyrus_move(const struct args *a, struct fault *why)
{
	if ((a->count > 0) == args_has(a, "--from"))
		return fault_set(why, FAULT_CLIENT, "name either users, or a Cyrus backend with --from");
	return true;
}

/* clang-format off */
const struct cli_command roost_cyrus_move = {
	.name = "cyrus move",
	.summary = "Move users from Cyrus into the site",
	.operands = "[USER...]",
	.description = "For one user at a time, it lists the mail at Cyrus, makes Cyrus send it with XFER, and compares the "
	               "result. The user's new mail waits meanwhile. The exit status is 1 after an error or a difference. "
	               "`roost user move` moves a user back.",
	.example = "roost cyrus move ann bob\nroost cyrus move --from imap1.example.org",
	.options = OPTIONS(
		{ .name = "--from", .value = "BACKEND", .flags = OPTION_ONCE | OPTION_NOT_EMPTY,
		  .help = "Move all users of this Cyrus backend." },
		{ .name = "--to", .value = "SERVER", .flags = OPTION_ONCE | OPTION_NOT_EMPTY,
		  .help = "The server that gets them, if the site has several." },
		{ .name = "--no-sieve", .help = "Do not compare Sieve scripts. They are moved all the same." },
		{ .name = "--no-compare", .help = "Do not compare. Use this for a user whose mail Cyrus does not list." },
		OPTION_CONFIG),
	.config = INSTALLED_ADMIN,
	.effect = COMMAND_OPERATES,
	.check = check_cyrus_move,
	.run_with_status = run_cyrus_move,
};
/* clang-format on */
