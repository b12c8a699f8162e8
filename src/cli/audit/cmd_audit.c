/* cmd_audit.c - `roost audit`: who has changed what, through the API or with a command. */
#include <stdlib.h>

#include "audit_log.h"
#include "command.h"
#include "registry_remote.h"

#define DEFAULT_AUDIT_LIMIT 50

static const struct table_column audit_change_columns[] = {
	{ .key = "id", .heading = "ID", .width = 6 },
	{ .key = "time", .heading = "TIME", .width = -20 },
	{ .key = "caller", .heading = "CALLER", .width = -16 },
	{ .key = "address" },
	{ .key = "token" },
	{ .key = "state", .heading = "STATE", .width = -11 },
	{ .key = "operation", .heading = "OPERATION", .width = -20 },
	{ .key = "input", .heading = "INPUT" },
	{ .key = "error" },
	{ 0 },
};

static const struct table_column audit_event_columns[] = {
	{ .key = "id", .heading = "ID", .width = 6 },
	{ .key = "time", .heading = "TIME", .width = -20 },
	{ .key = "caller", .heading = "CALLER", .width = -16 },
	{ .key = "address", .heading = "FROM", .width = -15 },
	{ .key = "token" },
	{ .key = "state" },
	{ .key = "operation", .heading = "OPERATION", .width = -13 },
	{ .key = "input", .heading = "INPUT" },
	{ .key = "error", .heading = "ERROR" },
	{ 0 },
};

struct audit_reading {
	struct audit_query query;
	json_t *page;
};

static bool read_audit_page(void *arg, struct registry_txn *t, struct fault *why)
{
	struct audit_reading *r = arg;

	json_decref(r->page);
	r->page = audit_list(t, &r->query);
	return true;
}

static struct cell audit_cell(const json_t *entry, const char *field)
{
	return cell_str(json_string_value(json_object_get(entry, field)));
}

static bool check_audit_options(const struct args *a, struct fault *why)
{
	return args_has(a, "--users") + args_has(a, "--access") + args_has(a, "--failed-logins") <= 1 ||
	       fault_set(why, FAULT_CLIENT, "give only one of --users, --access and --failed-logins");
}

static enum audit_ring chosen_audit_ring(const struct args *a)
{
	if (args_has(a, "--access"))
		return AUDIT_OF_ACCESS;
	if (args_has(a, "--failed-logins"))
		return AUDIT_OF_FAILED_LOGINS;
	return args_has(a, "--users") ? AUDIT_OF_USERS : AUDIT_OF_ADMINS;
}

static bool run_audit(const struct args *a, struct fault *why)
{
	struct audit_reading r = { .query = { .ring = chosen_audit_ring(a),
		                              .text = a->operands[0],
		                              .limit = args_number(a, "--limit", DEFAULT_AUDIT_LIMIT) } };
	const bool has_events = r.query.ring == AUDIT_OF_ACCESS || r.query.ring == AUDIT_OF_FAILED_LOGINS;
	const bool ok = registry_remote_once(a->config, read_audit_page, &r, why);
	const json_t *items = ok ? json_object_get(r.page, "items") : NULL;

	if (ok)
		printer_list(a->out, "entries", has_events ? audit_event_columns : audit_change_columns);
	for (size_t i = 0; i < json_array_size(items); i++) {
		const json_t *e = json_array_get(items, i);
		char *input = json_dumps(json_object_get(e, "input"), JSON_COMPACT);

		PRINTER_ROW(a->out, audit_cell(e, "id"), audit_cell(e, "time"), audit_cell(e, "caller"),
		            audit_cell(e, "address"), audit_cell(e, "token"), audit_cell(e, "state"),
		            audit_cell(e, "operation"), cell_str(input), audit_cell(e, "error"));
		free(input);
	}
	json_decref(r.page);
	return ok;
}

/* clang-format off */
const struct cli_command roost_audit = {
	.name = "audit",
	.summary = "Show who has changed what",
	.operands = "[TEXT]",
	.description = "Lists the changes that administrators have made with commands or through the API, newest first. "
	               "With TEXT, it lists only the entries that contain it.",
	.example = "roost audit\n"
	           "roost audit --users fred",
	.manual = "api.md",
	.options = OPTIONS(
		{ .name = "--users", .help = "List the changes that users have made on the account page instead." },
		{ .name = "--access", .help = "List ended sessions, refused requests, and what administrators have done by IMAP or "
		                              "ManageSieve instead." },
		{ .name = "--failed-logins", .help = "List failed logins instead." },
		{ .name = "--limit", .value = "N", .min = 1, .max = 50000, .help = "List at most N entries. The default is 50." },
		OPTION_JSON, OPTION_CLUSTER),
	.config = INSTALLED_ADMIN,
	.effect = COMMAND_SHOWS,
	.check = check_audit_options,
	.run = run_audit,
};
/* clang-format on */
