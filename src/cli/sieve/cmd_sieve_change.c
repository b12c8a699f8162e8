/* cmd_sieve_change.c - `roost sieve put`, `activate`, `deactivate` and `delete`: change a user's scripts. */
#include <string.h>

#include "command.h"
#include "file.h"
#include "sieve_admin.h"

#define MAX_UPLOAD_BYTES (1u << 20)

typedef bool script_change_fn(const struct args *a, struct sieve_remote *r, struct fault *why);

static bool activate_named_script(const struct args *a, struct sieve_remote *r, struct fault *why)
{
	return sieve_remote_activate(r, bytes_of(a->operands[1]), why);
}

static bool upload_script(const struct args *a, struct sieve_remote *r, struct fault *why)
{
	const char *path = strcmp(a->operands[2], "-") == 0 ? "/dev/stdin" : a->operands[2];
	struct buffer text = { 0 };
	const bool is_stored = file_read_all(path, MAX_UPLOAD_BYTES, &text, NULL, why) &&
	                       sieve_remote_put(r, bytes_of(a->operands[1]), buffer_bytes(&text), why);

	buffer_fini(&text);
	return is_stored && (!args_has(a, "--activate") || activate_named_script(a, r, why) ||
	                     fault_context(why, "the script was stored, but not activated"));
}

static bool delete_named_script(const struct args *a, struct sieve_remote *r, struct fault *why)
{
	return sieve_remote_delete(r, bytes_of(a->operands[1]), why);
}

static bool run_script_change(const struct args *a, script_change_fn *change, const char *outcome, struct fault *why)
{
	struct sieve_remote *r = sieve_admin_open(a->config, a->operands[0], a->arena, why);

	if (r == NULL || !change(a, r, why))
		return false;
	printer_field(a->out, "user", cell_str(a->operands[0]));
	printer_field(a->out, "script", cell_str(a->operands[1]));
	printer_field(a->out, "result", cell_str(outcome));
	if (a->count > 1)
		printer_text(a->out, "%s: %s\n", a->operands[1], outcome);
	else
		printer_text(a->out, "%s has no active script\n", a->operands[0]);
	return true;
}

static bool run_sieve_put(const struct args *a, struct fault *why)
{
	return run_script_change(a, upload_script, args_has(a, "--activate") ? "activated" : "stored", why);
}

static bool run_sieve_activate(const struct args *a, struct fault *why)
{
	return run_script_change(a, activate_named_script, a->count > 1 ? "activated" : "deactivated", why);
}

static bool run_sieve_delete(const struct args *a, struct fault *why)
{
	return run_script_change(a, delete_named_script, "deleted", why);
}

/* In ManageSieve, the empty name deactivates the active script. */
static bool check_script_operand(const struct args *a, struct fault *why)
{
	return a->operands[1][0] != '\0' || fault_set(why, FAULT_CLIENT, "the script's name must not be empty");
}

/* clang-format off */
const struct cli_command roost_sieve_put = {
	.name = "sieve put",
	.summary = "Store a script for a user",
	.operands = "USER SCRIPT FILE",
	.description = "Stores FILE under the name SCRIPT, and replaces a script of that name. `-` stands for standard "
	               "input. The server refuses a script that is not valid.",
	.example = "roost sieve put fred work work.sieve --activate",
	.options = OPTIONS(
		{ .name = "--activate", .help = "Also make it the active script." },
		OPTION_JSON, OPTION_CLUSTER),
	.accepts_stdin = true,
	.config = INSTALLED_ADMIN,
	.effect = COMMAND_OPERATES,
	.check = check_script_operand,
	.run = run_sieve_put,
};

const struct cli_command roost_sieve_activate = {
	.name = "sieve activate",
	.summary = "Choose the script that filters a user's mail",
	.operands = "USER SCRIPT",
	.description = "Makes SCRIPT the active script. A user has at most one.",
	.example = "roost sieve activate fred work",
	.options = OPTIONS(OPTION_JSON, OPTION_CLUSTER),
	.config = INSTALLED_ADMIN,
	.effect = COMMAND_OPERATES,
	.check = check_script_operand,
	.run = run_sieve_activate,
};

const struct cli_command roost_sieve_deactivate = {
	.name = "sieve deactivate",
	.summary = "Stop filtering a user's mail",
	.operands = "USER",
	.description = "Deactivates the active script of USER, and keeps it.",
	.example = "roost sieve deactivate fred",
	.options = OPTIONS(OPTION_JSON, OPTION_CLUSTER),
	.config = INSTALLED_ADMIN,
	.effect = COMMAND_OPERATES,
	.run = run_sieve_activate,
};

const struct cli_command roost_sieve_delete = {
	.name = "sieve delete",
	.summary = "Delete a user's script",
	.operands = "USER SCRIPT",
	.description = "Deletes SCRIPT, which must not be the active one.",
	.example = "roost sieve delete fred work",
	.options = OPTIONS(OPTION_JSON, OPTION_CLUSTER),
	.config = INSTALLED_ADMIN,
	.effect = COMMAND_OPERATES,
	.check = check_script_operand,
	.run = run_sieve_delete,
};
/* clang-format on */
