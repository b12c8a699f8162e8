/* cmd_gather.c - `roost user gather`: a user's folders come to the server and partition of the INBOX. */
#include <stdlib.h>

#include "command.h"
#include "user_gather.h"
#include "move_jobs.h"
#include "tree_home.h"

static bool run_user_gather(const struct args *a, struct fault *why)
{
	static const struct table_column columns[] = {
		{ .key = "mailbox" }, { .key = "from" }, { .key = "to" }, { .key = "error" }, { 0 },
	};
	struct gather_request r = { .config = a->config,
		                    .at_once = args_number(a, "--at-once", MOVES_AT_ONCE),
		                    .out = a->out };
	struct buffer inbox = { 0 };
	size_t count;
	bool ok = a->count == 0 || tree_home_root(a->config, a->operands[0], false, &inbox, why);

	r.inbox = a->count == 0 ? NULL : arena_adopt_str(a->arena, &inbox);
	printer_list(a->out, "moves", columns);
	ok = ok && user_gather(&r, &count, why);
	if (ok && count == 0)
		printer_text(a->out, "all folders are with their INBOX\n");
	return ok;
}

/* clang-format off */
const struct cli_command roost_user_gather = {
	.name = "user gather",
	.summary = "Bring a user's folders to the location of the INBOX",
	.operands = "[NAME]",
	.usage = "(NAME | --all) [--at-once N] [--json] [-C FILE | --murder DIR]",
	.description = "Moves the folders that are on other servers or partitions than the user's INBOX. The user can "
	               "keep working meanwhile. If the command is interrupted, you can run it again.",
	.example = "roost user gather fred",
	.options = OPTIONS(
		{ .name = "--all", .help = "Do this for every user." },
		OPTION_CONCURRENT_MOVES, OPTION_JSON, OPTION_CLUSTER),
	.config = INSTALLED_ADMIN,
	.effect = COMMAND_CHANGES,
	.check = args_check_name_or_all,
	.run = run_user_gather,
};
/* clang-format on */
