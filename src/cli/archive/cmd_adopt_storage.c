/* cmd_adopt_storage.c - `roost adopt-storage`. It changes only the registry, because each member may have its own
 * archive. The members and their backups then record the adoption in the stores. */
#include <errno.h>
#include <sys/random.h>

#include "archive_site.h"
#include "command.h"
#include "registry_remote.h"
#include "storage_adoption.h"

/* registry_update_fn. */
static bool record_storage_adoption(void *id, struct registry_txn *t, struct fault *why)
{
	/* The restore would undo an adoption that precedes it. */
	if (archive_site_id(t)[0] == '\0')
		return fault_set(
			why, FAULT_OPERATOR,
			"the cluster has no id yet; wait until `roost status` shows a master for every server");
	adoption_confirm(t, *(const uint64_t *)id);
	archive_site_wake_members(t);
	return true;
}

static bool run_adopt_storage(const struct args *a, struct fault *why)
{
	uint64_t id;

	if (!args_has(a, "--yes"))
		return fault_set(why, FAULT_CLIENT,
		                 "this cluster would delete archived mail and backups that it does not need itself. "
		                 "Add --yes if no other cluster uses its archive_url and backup_url");
	if (getrandom(&id, sizeof(id), 0) != (ssize_t)sizeof(id))
		return fault_errno(why, FAULT_OPERATOR, errno, "no random bytes");
	id = id >> 1 | 1;
	if (!registry_remote_once(a->config, record_storage_adoption, &id, why))
		return false;
	printer_text(a->out, "this cluster now makes scheduled backups, and deletes what has expired\n");
	return true;
}

/* clang-format off */
const struct cli_command roost_adopt_storage = {
	.name = "adopt-storage",
	.summary = "Let a restored cluster take over the archive and the backups",
	.description = "A cluster that was restored from backups may be a copy of one that is still running. It therefore "
	               "deletes nothing from `archive_url` and `backup_url`, and makes no scheduled backups, until you run "
	               "this command.\n\n"
	               "The members then mark the archive as theirs, and the next backup marks `backup_url`. If the original "
	               "cluster returns, it can no longer delete from them or make backups.",
	.example = "roost adopt-storage --yes",
	.manual = "disaster.md",
	.options = OPTIONS(
		{ .name = "--yes", .help = "Confirm that no other cluster uses the archive and the backups." },
		OPTION_CLUSTER),
	.config = INSTALLED_ADMIN,
	.effect = COMMAND_OPERATES,
	.run = run_adopt_storage,
};
/* clang-format on */
