/* cmd_store.c - `roost dump|verify|rebuild -C FILE`: the partitions of a member, named by the member's own
 * configuration. */
#include <inttypes.h>
#include <stdio.h>

#include "chosen_partitions.h"
#include "store_tool.h"
#include "verb_args.h"
#include "verbs.h"

/* Bytes a second that verify reads where --rate does not say: the member beside it has the rest of the disk. */
#define VERIFY_RATE (64u << 20)

static bool dump(const struct verb_args *a, const struct store_options *o, struct fault *why)
{
	(void)a;
	return store_dump(o, stdout, why);
}

static bool verify_partition(const struct verb_args *a, const struct store_options *o, struct fault *why)
{
	uint64_t problems;

	(void)a;
	if (!store_verify(o, stdout, &problems, why))
		return false;
	return problems == 0 ||
	       fault_set(why, FAULT_OPERATOR,
	                 "%s: %" PRIu64 " problems found; where the index alone is wrong, stop the member and "
	                 "run `roost rebuild`; where the journal is, see \"A damaged journal\" in docs/operations.md",
	                 o->dir, problems);
}

static bool rebuild(const struct verb_args *a, const struct store_options *o, struct fault *why)
{
	(void)a;
	return store_rebuild(o, stdout, why);
}

static int run_tool(int argc, char **argv, unsigned takes, const char *usage, chosen_partition_fn *tool)
{
	struct verb_args a;
	struct chosen_partitions p;
	struct fault why;
	int status = verb_args_read(&a, argc, argv, VERB_CONFIG | VERB_PARTITION | takes, 0, 0, usage);

	if (status == 0) {
		bool ok = chosen_partitions_read(&a, &p, &why);

		for (size_t i = p.first; i < p.end; i++)
			p.all.at[i].verify_rate = a.has_rate ? a.rate : VERIFY_RATE;
		ok = ok && chosen_partitions_each(&p, &a, tool, &why);

		if (ok && fflush(stdout) != 0)
			ok = fault_set(&why, FAULT_OPERATOR, "the output could not be written");
		if (!ok)
			status = verb_failed(argv[0], &why);
	}
	verb_args_fini(&a);
	return status;
}

int verb_dump(int argc, char **argv)
{
	return run_tool(argc, argv, 0, "-C FILE [--partition NAME]", dump);
}

int verb_verify(int argc, char **argv)
{
	return run_tool(argc, argv, VERB_RATE, "-C FILE [--rate OCTETS] [--partition NAME]", verify_partition);
}

int verb_rebuild(int argc, char **argv)
{
	return run_tool(argc, argv, 0, "-C FILE [--partition NAME]", rebuild);
}
