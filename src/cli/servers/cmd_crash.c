/* cmd_crash.c - `roost crash retry`: forget crashes, so that their inputs are processed again. */
#include "command.h"
#include "crash_records.h"
#include "printer.h"
#include "registry_remote.h"

static bool forget_crashes(void *arg, struct registry_txn *t, struct fault *why)
{
	const char *id = *(const char **)arg;

	return crash_record_forget(t, id) > 0 || id == NULL ||
	       fault_set(why, FAULT_CLIENT, "no recent crash names the input %s; `roost status` shows the ids", id);
}

static bool run_crash_retry(const struct args *a, struct fault *why)
{
	const char *id = a->count > 0 ? a->operands[0] : NULL;

	if ((id != NULL) == (args_find(a, "--all") != NULL))
		return fault_set(why, FAULT_CLIENT, "give either an id from `roost status`, or --all");
	if (!registry_remote_once(a->config, forget_crashes, &id, why))
		return false;
	printer_text(a->out, "%s will be tried again\n", id != NULL ? "the input" : "all inputs");
	return true;
}

/* clang-format off */
const struct cli_command roost_crash = {
	.name = "crash",
	.summary = "Retry an input that has crashed daemons",
	.description = "A message, delivery, script or command on which daemons have crashed or hung twice is left out. "
	               "`roost status` shows it with its id.",
	.example = "roost crash retry --all",
	.manual = "reference/cluster.md",
};

const struct cli_command roost_crash_retry = {
	.name = "crash retry",
	.summary = "Forget crashes, and process their inputs again",
	.operands = "[ID]",
	.description = "Forgets the crashes of the input ID, on all daemons. If the bug has not been fixed, the input "
	               "causes two more crashes, and is left out again. A delivery that is on hold also needs "
	               "`roost queue release` afterwards.",
	.example = "roost crash retry 5f0c2a9be41000c8",
	.options = OPTIONS(OPTION_CLUSTER, { .name = "--all", .help = "Forget all crashes, including those of frontends." }),
	.config = INSTALLED_ADMIN,
	.effect = COMMAND_OPERATES,
	.run = run_crash_retry,
};
/* clang-format on */
