/* cmd_user_set.c - `roost user set`: changes an account's display name. */
#include "command.h"
#include "new_users.h"
#include "registry_remote.h"

static bool check_display_name(const struct args *a, struct fault *why)
{
	return display_name_check(bytes_of(args_text(a, "--display-name")), why);
}

static bool set_display_name(void *arg, struct registry_txn *t, struct fault *why)
{
	const struct args *a = *(const struct args **)arg;
	struct account user;

	if (!registry_remote_account(t, a->config, a->operands[0], &user, why))
		return false;
	registry_set_text(account_edit(t, &user), "display_name", bytes_of(args_text(a, "--display-name")));
	return true;
}

static int run_user_set(const struct args *a)
{
	const char *name = args_text(a, "--display-name");
	struct fault why;

	if (!registry_remote_once(a->config, set_display_name, &a, &why))
		return command_failed(&why);
	printer_field(a->out, "user", cell_str(a->operands[0]));
	printer_field(a->out, "display_name", cell_str(name[0] != '\0' ? name : NULL));
	printer_text(a->out, "%s the display name of %s\n", name[0] != '\0' ? "set" : "removed", a->operands[0]);
	return 0;
}

/* clang-format off */
const struct cli_command roost_user_set = {
	.name = "user set",
	.summary = "Set a user's display name",
	.operands = "NAME",
	.description = "Changes the account of the user NAME. A display name in LDAP or SQL replaces the one that is "
	               "set here.",
	.example = "roost user set fred --display-name 'Fred Flintstone'",
	.options = OPTIONS(
		{ .name = "--display-name", .value = "TEXT", .flags = OPTION_REQUIRED | OPTION_ONCE,
		  .help = "The user's full name. An empty TEXT removes it." },
		OPTION_JSON, OPTION_CLUSTER),
	.config = INSTALLED_ADMIN,
	.check = check_display_name,
	.run = run_user_set,
};
/* clang-format on */
