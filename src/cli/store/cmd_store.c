/* cmd_store.c - `roost dump|verify|rebuild -C FILE`: the partitions of a member, named by the member's own
 * configuration. */
#include <inttypes.h>
#include <stdio.h>

#include "chosen_partitions.h"
#include "command.h"
#include "store_tool.h"

/* Bytes a second that verify reads where --rate does not say: the member beside it has the rest of the disk. */
#define VERIFY_RATE (64u << 20)

static bool dump(const struct args *a, const char *name, const struct store_options *o, struct fault *why)
{
	return store_dump(o, stdout, why);
}

static bool verify_partition(const struct args *a, const char *name, const struct store_options *o, struct fault *why)
{
	struct store_options paced = *o;
	uint64_t problems;

	paced.verify_rate = args_number(a, "--rate", VERIFY_RATE);
	if (!store_verify(&paced, stdout, &problems, why))
		return false;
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
	return run_tool(a, verify_partition);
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
	.run = run_dump,
};

const struct cli_command roost_verify = {
	.name = "verify",
	.summary = "Check a member's journal and index for damage",
	.description = "Reads the journal and the index, verifies their checksums, and reports all damage. The "
	               "member may keep running.",
	.example = "roost verify --rate 20M",
	.manual = "troubleshooting.md",
	.options = OPTIONS(
		OPTION_RATE("Read at most this much per second. The number may end in K, M or G. The default is 64M."),
		OPTION_PARTITION,
		OPTION_CONFIG),
	.config = INSTALLED_MEMBER,
	.run = run_verify,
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
	.run = run_rebuild,
};
/* clang-format on */
