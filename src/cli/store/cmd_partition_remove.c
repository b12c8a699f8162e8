/* cmd_partition_remove.c - `roost partition remove NAME -C FILE [--yes]`: a stopped member stops asking for a
 * partition. Only the list on its first partition changes. */
#include <stdio.h>
#include <string.h>

#include "account_records.h"
#include "chosen_partitions.h"
#include "command.h"
#include "file.h"
#include "names.h"
#include "partition_list.h"
#include "store_identity.h"
#include "store_tool.h"
#include "writers.h"

struct mailboxes_left {
	size_t live, deleted;
};

static void count_left(void *arg, struct bytes name, struct bytes partition, struct bytes acl)
{
	struct mailboxes_left *left = arg;
	struct bytes was;

	(void)partition;
	(void)acl;
	if (!names_is_deleted(name, NULL, NULL))
		left->live++;
	else if (!names_is_stale(name, &was))
		left->deleted++;
}

static bool check_nothing_is_lost(struct chosen_partitions *p, const struct listed_partition *row, struct fault *why)
{
	struct mailboxes_left left = { 0 };
	struct store_identity id;
	uint64_t jobs, standbys, quarantined;

	if (!chosen_partitions_narrow(p, row->name, why) || !store_identity_read(p->all.at[p->first].dir, &id, why))
		return false;
	if (strcmp(id.id, row->id) != 0 || id.run < row->run)
		return fault_set(why, FAULT_OPERATOR, "%s is not the disk that this member had",
		                 p->all.at[p->first].dir);
	if (!store_each_mailbox(&p->all.at[p->first], count_left, &left, why) ||
	    !store_count_jobs(&p->all.at[p->first], &jobs, why) ||
	    !store_count_hidden(&p->all.at[p->first], NAMES_STANDBY, &standbys, why) ||
	    !store_count_hidden(&p->all.at[p->first], QUARANTINE_PREFIX, &quarantined, why))
		return false;
	if (quarantined > 0)
		return fault_set(why, FAULT_CLIENT, "it has %llu mailboxes in quarantine: see `roost quarantine list`",
		                 (unsigned long long)quarantined);
	if (standbys > 0)
		return fault_set(why, FAULT_CLIENT, "it has standby copies of %llu mailboxes: see `roost standby list`",
		                 (unsigned long long)standbys);
	if (jobs > 0)
		return fault_set(why, FAULT_CLIENT, "%llu jobs wait in its outbox", (unsigned long long)jobs);
	return left.live + left.deleted == 0 ||
	       fault_set(why, FAULT_CLIENT,
	                 "it has %zu mailboxes, which `roost partition drain` moves, and %zu deleted ones", left.live,
	                 left.deleted);
}

static bool unlist_partition(struct chosen_partitions *p, const char *name, bool is_meant, struct fault *why)
{
	struct partition_list list;
	struct listed_partition *row;

	if (strcmp(name, p->all.names[0]) == 0)
		return fault_set(why, FAULT_CLIENT, "%s is the first partition, which cannot be removed", name);
	if (!partition_list_read(p->all.at[0].dir, &list, why))
		return false;
	row = partition_list_find(&list, name);
	if (row == NULL)
		return fault_set(why, FAULT_CLIENT, "this member has no partition %s", name);
	if (!is_meant && !check_nothing_is_lost(p, row, why))
		return fault_context(why, "%s was not removed (--yes abandons its mail)", name);
	*row = list.at[--list.count];
	return partition_list_write(p->all.at[0].dir, &list, why);
}

static void print_next_step(const struct config *c, const char *name)
{
	const unsigned writer = writers_number_of(c, name);

	if (writer != 0 && writer <= config_number(c, "writers"))
		(void)printf("%s is removed; its files are kept. Set writers below %u.\n", name, writer);
	else
		(void)printf("%s is removed; its files are kept. Delete partition-%s from the configuration.\n", name,
		             name);
}

static bool run_partition_remove(const struct args *a, struct fault *why)
{
	const char *name = a->operands[0];
	struct chosen_partitions p;
	int lock = chosen_partitions_read(a->config, NULL, &p, why) ? store_lock_stopped(p.all.at[0].dir, why) : -1;
	bool ok = lock >= 0 && unlist_partition(&p, name, args_has(a, "--yes"), why);

	file_close(&lock);
	if (ok)
		print_next_step(a->config, name);
	return ok;
}

/* clang-format off */
const struct cli_command roost_partition_remove = {
	.name = "partition remove",
	.summary = "Remove a partition from a stopped member",
	.operands = "NAME",
	.description = "Removes the partition NAME from the member's list of partitions. Its files are not deleted.",
	.example = "roost partition remove slow",
	.options = OPTIONS(
		{ .name = "--yes", .help = "Remove it even if it has mailboxes or cannot be read." },
		OPTION_CONFIG),
	.config = INSTALLED_MEMBER,
	.effect = COMMAND_LOCAL,
	.run = run_partition_remove,
};
/* clang-format on */
