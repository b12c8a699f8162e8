/* cmd_user_missing.c - `roost user missing` and `roost user recreate NAME`. */
#include <stdio.h>
#include <string.h>
#include <time.h>

#include "cluster.h"
#include "command.h"
#include "drained.h"
#include "missing.h"
#include "registry_remote.h"

#define WAIT_STEPS 200
#define WAIT_STEP_NS 50000000L

static const struct table_column missing_columns[] = {
	{ .key = "user", .heading = "USER", .width = -24 },
	{ .key = "server", .heading = "SERVER", .width = -16 },
	{ .key = "since", .heading = "MISSING SINCE" },
	{ .key = "account" },
	{ 0 },
};

static bool print_account(void *out, const struct account *a, uint64_t since_us)
{
	PRINTER_ROW(out, cell_str(a->name), cell_str(a->server), cell_time((int64_t)(since_us / 1000000)),
	            cell_str(a->id));
	return true;
}

static bool print_accounts(void *out, struct registry_txn *t, struct fault *why)
{
	(void)why;
	printer_list(out, "missing", missing_columns);
	accounts_list_missing(t, print_account, out);
	return true;
}

static bool run_user_missing(const struct args *a, struct fault *why)
{
	if (!registry_remote_once(a->config, print_accounts, a->out, why))
		return false;
	printer_text(
		a->out, "%s",
		a->out->rows == 0
			? "No user is missing.\n"
			: "\nTheir mail is deferred. For each of them, run one of these:\n"
			  "  roost restore --user NAME   restores the mail from backup_url, or with --from DIR from a directory\n"
			  "  roost user recreate NAME    creates an empty INBOX\n"
			  "  roost user delete NAME      deletes the user; their mail then bounces\n");
	return true;
}

struct recreation {
	const struct args *args;
	struct cluster cluster;
	char id[ACCOUNT_ID_LENGTH + 1], server[REGISTRY_MAX_KEY + 1];
	enum account_state state;
};

/* The home creates the INBOX of an ACCOUNT_NEW. */
static bool renew_account(void *arg, struct registry_txn *t, struct fault *why)
{
	struct recreation *r = arg;
	struct account a;

	if (!registry_remote_account(t, r->args->config, r->args->operands[0], &a, why))
		return false;
	if (!account_is_missing(t, &a))
		return fault_set(why, FAULT_CLIENT, "%s is not missing; see `roost user missing`", a.name);
	(void)snprintf(r->id, sizeof(r->id), "%s", a.id);
	(void)snprintf(r->server, sizeof(r->server), "%s",
	               args_has(r->args, "--server") ? args_text(r->args, "--server") : a.server);
	if (cluster_connected_member(&r->cluster, bytes_of(r->server)) == NULL)
		return fault_set(why, FAULT_CLIENT, "%s is not a running Roost server; choose one with --server",
		                 r->server);
	if (!server_check_not_drained(t, bytes_of(r->server), why))
		return false;
	account_set_home(t, &a, bytes_of(r->server), BYTES_NONE);
	account_set_state(t, &a, ACCOUNT_NEW);
	account_unmark_missing(t, &a);
	return true;
}

static bool read_state(void *arg, struct registry_txn *t, struct fault *why)
{
	struct recreation *r = arg;
	struct account a;

	(void)why;
	r->state = account_by_id(t, bytes_of(r->id), &a) ? a.state : ACCOUNT_DELETED;
	return true;
}

static bool wait_for_inbox(struct registry_remote *remote, struct recreation *r, struct fault *why)
{
	r->state = ACCOUNT_NEW;
	for (int i = 0; i < WAIT_STEPS && r->state == ACCOUNT_NEW; i++) {
		(void)nanosleep(&(struct timespec){ .tv_nsec = WAIT_STEP_NS }, NULL);
		if (!registry_remote_run(remote, read_state, r, why))
			return false;
	}
	return r->state == ACCOUNT_ACTIVE ||
	       fault_set(why, FAULT_TRANSIENT, "%s has not created the INBOX yet, and keeps trying; see its log",
	                 r->server);
}

static bool run_user_recreate(const struct args *a, struct fault *why)
{
	struct recreation r = { .args = a };
	struct registry_remote *remote = NULL;
	const bool ok = cluster_read(a->config, &r.cluster, why) &&
	                (remote = registry_remote_open(a->config, NULL, why)) != NULL &&
	                registry_remote_run(remote, renew_account, &r, why) && wait_for_inbox(remote, &r, why);

	registry_remote_close(&remote);
	cluster_fini(&r.cluster);
	if (!ok)
		return false;
	printer_field(a->out, "user", cell_str(a->operands[0]));
	printer_field(a->out, "server", cell_str(r.server));
	printer_text(a->out, "%s has an empty INBOX on %s.\n", a->operands[0], r.server);
	return true;
}

/* clang-format off */
const struct cli_command roost_user_missing = {
	.name = "user missing",
	.summary = "List the users whose INBOX is lost",
	.description = "Lists the users whose server no longer has their INBOX, for example after a restore from an "
	               "older backup. Their mail is deferred until they are restored, recreated or deleted.",
	.example = "roost user missing",
	.options = OPTIONS(OPTION_JSON, OPTION_CLUSTER),
	.config = INSTALLED_ADMIN,
	.manual = "troubleshooting.md",
	.effect = COMMAND_SHOWS,
	.run = run_user_missing,
};

const struct cli_command roost_user_recreate = {
	.name = "user recreate",
	.summary = "Give a missing user an empty INBOX",
	.operands = "NAME",
	.description = "Creates the INBOX and the default folders of a user whom `roost user missing` lists. The user "
	               "keeps their password, aliases and groups.",
	.example = "roost user recreate nina",
	.options = OPTIONS(
		{ .name = "--server", .value = "SERVER", .help = "Create it there, instead of on the user's last server." },
		OPTION_JSON,
		OPTION_CLUSTER),
	.config = INSTALLED_ADMIN,
	.manual = "troubleshooting.md",
	.effect = COMMAND_CHANGES,
	.run = run_user_recreate,
};
/* clang-format on */
