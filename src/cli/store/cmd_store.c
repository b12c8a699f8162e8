/* cmd_store.c - `roost dump|verify|rebuild -C FILE`: the partitions of a member, named by the member's own
 * configuration. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "chosen_partitions.h"
#include "command.h"
#include "store_tool.h"
#include "verify_archive.h"

/* Bytes a second that verify reads where --rate does not say: the member beside it has the rest of the disk. */
#define VERIFY_RATE (64u << 20)

/* Shared by the partitions that `roost verify` checks; NULL: the archive is skipped. */
static struct archive_check *verified_archive;

static bool dump(const struct args *a, const char *name, const struct store_options *o, struct fault *why)
{
	return store_dump(o, stdout, why);
}

static bool verify_partition(const struct args *a, const char *name, const struct store_options *o, struct fault *why)
{
	struct store_options paced = *o;
	uint64_t problems;

	paced.verify_rate = args_number(a, "--rate", VERIFY_RATE);
	if (verified_archive != NULL)
		verified_archive->partition = name;
	if (!store_verify_with_archive(&paced, verified_archive, stdout, &problems, why))
		return false;
	if (problems > 0 && verified_archive != NULL && problems == verified_archive->problems)
		return fault_set(why, FAULT_OPERATOR,
		                 "%s: %" PRIu64
		                 " problems found in the archive; see \"Verify the archive\" in docs/archive.md",
		                 o->dir, problems);
	return problems == 0 ||
	       fault_set(why, FAULT_OPERATOR,
	                 "%s: %" PRIu64 " problems found; if only the index is damaged, stop the member and run "
	                 "`roost rebuild`; if the journal or a pack is damaged, see \"Data is damaged\" in "
	                 "docs/troubleshooting.md",
	                 o->dir, problems);
}

static bool rebuild(const struct args *a, const char *name, const struct store_options *o, struct fault *why)
{
	return store_rebuild(o, stdout, why);
}

static int run_tool(const struct args *a, chosen_partition_fn *tool)
{
	struct chosen_partitions p;
	struct fault why;
	bool ok = chosen_partitions_read(a->config, args_text(a, "--partition"), &p, &why) &&
	          chosen_partitions_each(&p, a, tool, &why);

	if (ok && fflush(stdout) != 0)
		ok = fault_set(&why, FAULT_OPERATOR, "the output could not be written");
	return ok ? 0 : command_failed(&why);
}

static int run_dump(const struct args *a)
{
	return run_tool(a, dump);
}

static int run_verify(const struct args *a)
{
	const char *mode = args_has(a, "--archive") ? args_text(a, "--archive") : "read";
	const char *server = config_string(a->config, "servername");
	struct archive_check check = { .reads_objects = strcmp(mode, "read") == 0,
		                       .server = server != NULL ? server : "" };
	struct fault why;
	int status;

	if (strcmp(mode, "skip") == 0)
		return run_tool(a, verify_partition);
	archive_check_begin(&check, a->config);
	verified_archive = &check;
	status = run_tool(a, verify_partition);
	verified_archive = NULL;
	return archive_check_end(&check, stdout, &why) ? status : command_failed(&why);
}

static int run_rebuild(const struct args *a)
{
	return run_tool(a, rebuild);
}

/* clang-format off */
const struct cli_command roost_dump = {
	.name = "dump",
	.summary = "Print a member's logical content as text",
	.description = "Members of a server that are at the same journal entry print identical text, so comparing "
	               "their dumps shows where they differ.",
	.example = "roost dump --partition default > backenda1.txt",
	.manual = "troubleshooting.md",
	.options = OPTIONS(OPTION_PARTITION, OPTION_CONFIG),
	.config = INSTALLED_MEMBER,
	.effect = COMMAND_LOCAL,
	.run_with_status = run_dump,
};

const struct cli_command roost_verify = {
	.name = "verify",
	.summary = "Check a member's journal and index for damage",
	.description = "Reads the journal and the index, verifies their checksums, and reports all damage. The "
	               "member may keep running.\n\n"
	               "With an archive, it also checks the member's objects, shows which keys they need, and lists "
	               "orphans. Orphans do not change the exit status.",
	.example = "roost verify --rate 20M",
	.manual = "troubleshooting.md archive.md",
	.options = OPTIONS(
		OPTION_RATE("Read at most this much per second. The number may end in K, M or G. The default is 64M."),
		{ .name = "--archive", .value = "read|list|skip",
		  .help = "Download all archived mail (the default), check only the names and sizes of its objects, or "
		          "do not contact the archive." },
		OPTION_PARTITION,
		OPTION_CONFIG),
	.config = INSTALLED_MEMBER,
	.effect = COMMAND_SHOWS,
	.run_with_status = run_verify,
};

const struct cli_command roost_rebuild = {
	.name = "rebuild",
	.summary = "Rebuild a member's index from its journal",
	.description = "Repairs a damaged index, starting from the latest checkpoint. The member must be stopped.",
	.example = "systemctl stop roost-backend@backenda1\n"
	           "roost rebuild\n"
	           "systemctl start roost-backend@backenda1",
	.manual = "troubleshooting.md",
	.options = OPTIONS(OPTION_PARTITION, OPTION_CONFIG),
	.config = INSTALLED_MEMBER,
	.effect = COMMAND_LOCAL,
	.run_with_status = run_rebuild,
};
/* clang-format on */
