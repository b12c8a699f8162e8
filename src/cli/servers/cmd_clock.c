/* cmd_clock.c - `roost clock confirm`: the operator confirms the time, so that expiry continues. */
#include <stdio.h>

#include "clock.h"
#include "command.h"
#include "confirmed_time.h"
#include "registry_remote.h"
#include "utc.h"

static bool write_confirmed_time(void *arg, struct registry_txn *t, struct fault *why)
{
	(void)arg;
	(void)why;
	confirmed_time_set(t);
	return true;
}

static bool run_clock_confirm(const struct args *a, struct fault *why)
{
	char now[UTC_TEXT];

	utc_text(clock_wall_s(), UTC_READABLE, now);
	if (!args_has(a, "--yes"))
		return fault_set(why, FAULT_CLIENT, "this host's clock shows %s; if that is correct, add --yes", now);
	if (!registry_remote_once(a->config, write_confirmed_time, NULL, why))
		return false;
	(void)printf("confirmed %s; expiry continues on the running members whose clocks show this time\n", now);
	return true;
}

/* clang-format off */
const struct cli_command roost_clock = {
	.name = "clock",
	.summary = "Confirm the time after a clock has jumped",
	.description = "Expiry, erasure and pruning wait while a member's clock has jumped, or disagrees with that of its "
	               "partner or of the mupdate server. `roost status` reports this.",
	.example = "roost clock confirm --yes",
	.manual = "reference/cluster.md",
};

const struct cli_command roost_clock_confirm = {
	.name = "clock confirm",
	.summary = "Confirm that this host's clock is correct",
	.description = "Shows this host's time, and with --yes confirms it to the running daemons. Each member whose "
	               "clock is within a minute of it resumes expiry, even if another clock still disagrees. Other "
	               "members continue to wait. Time that a clock has skipped does not count towards the age of mail.",
	.example = "roost clock confirm --yes",
	.options = OPTIONS(OPTION_CLUSTER, { .name = "--yes", .help = "The time that this host shows is correct." }),
	.config = INSTALLED_ADMIN,
	.effect = COMMAND_OPERATES,
	.run = run_clock_confirm,
};
/* clang-format on */
