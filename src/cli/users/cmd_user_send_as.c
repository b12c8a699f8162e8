/* cmd_user_send_as.c - `roost user send-as`: show or change who may send as a user. */
#include <stdio.h>

#include "account_summary.h"
#include "command.h"
#include "send_as_remote.h"

/* The values of a repeated OPTION, in an array that lasts as long as the command. NULL: one is not UTF-8. */
static json_t *deputies_in_option(const struct args *a, const char *option)
{
	json_t *names = command_keep_json(a, json_array());
	size_t position = 0;
	const char *name;

	while ((name = args_next(a, option, &position)) != NULL) {
		if (json_array_append_new(names, json_string(name)) != 0)
			return NULL;
	}
	return names;
}

static void warn_about_deputies(const json_t *result)
{
	const char *owner = json_get_text(result, "owner");
	json_t *user;
	size_t i;

	json_array_foreach (json_object_get(result, "in_groups"), i, user)
		(void)fprintf(stderr, "warning: %s can still send as %s, as a member of a group\n",
		              json_string_value(user), owner);
	if (json_get_flag(result, "locked"))
		(void)fprintf(stderr, "warning: nobody can send as %s while that account is locked\n", owner);
}

static bool run_user_send_as(const struct args *a, struct fault *why)
{
	const struct send_as_request request = { a->operands[0], deputies_in_option(a, "--add"),
		                                 deputies_in_option(a, "--remove") };
	const json_t *result;

	if (request.additions == NULL || request.removals == NULL)
		return fault_set(why, FAULT_CLIENT, "a name must be UTF-8");
	result = command_keep_json(a, send_as_remote_run(a->config, &request, why));
	if (result == NULL)
		return false;
	if (!account_summary_print_deputies(json_get_text(result, "owner"), json_object_get(result, "send_as"), a->out))
		printer_text(a->out, "Nobody else may send as %s.\n", json_get_text(result, "owner"));
	warn_about_deputies(result);
	return true;
}

static enum cli_effect effect_of_user_send_as(const struct args *a)
{
	if (args_has(a, "--remove"))
		return COMMAND_REVOKES;
	return args_has(a, "--add") ? COMMAND_CHANGES : COMMAND_SHOWS;
}

/* clang-format off */
const struct cli_command roost_user_send_as = {
	.name = "user send-as",
	.summary = "Show or change who may send as a user",
	.operands = "OWNER",
	.description = "Makes the changes, and shows the users and groups who may send as OWNER by SMTP, JMAP and "
	               "webmail. They log in as themselves, and the mail counts against their own hourly limit. The right "
	               "opens none of OWNER's folders.\n"
	               "\n"
	               "A NAME is a user, or `group:` and a group of `roost group`. It must be in the domain of OWNER, "
	               "which can be left out.",
	.example = "roost user send-as info --add group:staff --add vera\n"
	           "roost user send-as info --remove vera",
	.manual = "sending.md",
	.options = OPTIONS(
		{ .name = "--add", .value = "NAME", .flags = OPTION_REPEATS | OPTION_NOT_EMPTY,
		  .help = "Let NAME send as OWNER." },
		{ .name = "--remove", .value = "NAME", .flags = OPTION_REPEATS | OPTION_NOT_EMPTY,
		  .help = "End that right, also for connected clients and scheduled mail." },
		OPTION_JSON, OPTION_CLUSTER),
	.config = INSTALLED_ADMIN,
	.choose_effect = effect_of_user_send_as,
	.run = run_user_send_as,
};
/* clang-format on */
