/* cmd_user_set.c - `roost user set`: changes an account's display name, and whether it is a room or hidden. */
#include "colleagues.h"
#include "command.h"
#include "new_users.h"
#include "registry_remote.h"

static bool sets_room(const struct args *a)
{
	return args_has(a, "--room") || args_has(a, "--no-room");
}

static bool sets_user_hidden(const struct args *a)
{
	return args_has(a, "--hidden") || args_has(a, "--no-hidden");
}

static bool check_user_settings(const struct args *a, struct fault *why)
{
	if (!args_has(a, "--display-name") && !sets_room(a) && !sets_user_hidden(a))
		return fault_set(why, FAULT_CLIENT, "give --display-name, --room, --no-room, --hidden or --no-hidden");
	return display_name_check(bytes_of(args_text(a, "--display-name")), why);
}

static bool store_user_settings(void *arg, struct registry_txn *t, struct fault *why)
{
	const struct args *a = *(const struct args **)arg;
	struct account user;

	if (!registry_remote_account(t, a->config, a->operands[0], &user, why))
		return false;
	if (args_has(a, "--display-name"))
		registry_set_text(account_edit(t, &user), "display_name", bytes_of(args_text(a, "--display-name")));
	if (sets_room(a))
		registry_set_flag(account_edit(t, &user), "room", args_has(a, "--room"));
	if (sets_user_hidden(a))
		registry_set_flag(account_edit(t, &user), COLLEAGUES_HIDDEN, args_has(a, "--hidden"));
	return true;
}

static bool run_user_set(const struct args *a, struct fault *why)
{
	const char *name = args_text(a, "--display-name");

	if (!registry_remote_once(a->config, store_user_settings, &a, why))
		return false;
	printer_field(a->out, "user", cell_str(a->operands[0]));
	if (name != NULL) {
		printer_field(a->out, "display_name", cell_optional(bytes_of(name)));
		printer_text(a->out, "%s the display name of %s\n", name[0] != '\0' ? "set" : "removed",
		             a->operands[0]);
	}
	if (sets_room(a)) {
		printer_field(a->out, "room", cell_bool(args_has(a, "--room")));
		printer_text(a->out, "%s is %s\n", a->operands[0], args_has(a, "--room") ? "a room" : "not a room");
	}
	if (sets_user_hidden(a)) {
		printer_field(a->out, "hidden", cell_bool(args_has(a, "--hidden")));
		printer_text(a->out, "%s is %s in the domain's address book\n", a->operands[0],
		             args_has(a, "--hidden") ? "hidden" : "not hidden");
	}
	return true;
}

/* clang-format off */
const struct cli_command roost_user_set = {
	.name = "user set",
	.summary = "Set a user's display name, hide them, or make them a room",
	.operands = "NAME",
	.description = "Changes the account of the user NAME. A display name in LDAP or SQL replaces the one that is "
	               "set here.",
	.example = "roost user set fred --display-name 'Fred Flintstone'",
	.options = OPTIONS(
		{ .name = "--display-name", .value = "TEXT", .flags = OPTION_ONCE,
		  .help = "The user's full name. An empty TEXT removes it." },
		{ .name = "--room", .help = "Accept invitations automatically while the account's calendars are free." },
		{ .name = "--no-room", .excludes = "--room", .help = "Stop that. Existing bookings are kept." },
		{ .name = "--hidden", .help = "Leave the user out of the domain's address book." },
		{ .name = "--no-hidden", .excludes = "--hidden", .help = "Show them there again." },
		OPTION_JSON, OPTION_CLUSTER),
	.config = INSTALLED_ADMIN,
	.effect = COMMAND_CHANGES,
	.check = check_user_settings,
	.run = run_user_set,
};
/* clang-format on */
