/* cmd_backup.c - `roost backup DIR` and `roost restore --from DIR`: copies of a member's partitions. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "backup_set.h"
#include "backup_source.h"
#include "chosen_partitions.h"
#include "clock.h"
#include "command.h"
#include "restore_mail.h"
#include "time_option.h"

/* Print the server, age and source of the backup in DIR. With ONLY_WARNINGS a backup of a good source is not shown. */
static void describe_backup(const char *dir, bool only_warnings, FILE *to)
{
	struct backup_manifest m;
	struct fault ignored;

	if (backup_manifest_read(dir, &m, &ignored) && access(dir, F_OK) == 0 &&
	    (!only_warnings || m.run.state == BACKUP_STALE))
		backup_manifest_print(&m, to);
	backup_manifest_fini(&m);
}

/* What a stale member has is still copied: it may be more than the backup has. */
static bool make_backup(const struct args *a, struct fault *why)
{
	bool is_damaged = false;
	struct backup_request r = { .is_forced = args_has(a, "--force"), .out = stdout, .is_damaged_r = &is_damaged };
	struct chosen_partitions p;
	struct fault reason = { 0 };

	if (!chosen_partitions_read(a->config, NULL, &p, why))
		return false;
	backup_source_examine(a->config, p.all.at[0].dir, &r.run, &reason);
	if (!backup_set_make(&p.all, a->operands[0], &r, why))
		return false;
	describe_backup(a->operands[0], false, stdout);
	if (is_damaged)
		return fault_set(
			why, FAULT_OPERATOR,
			"the member is damaged, and the backup has everything except the damaged messages; keep the "
			"earlier full backups, and run `roost verify`");
	if (args_has(a, "--keep") && r.run.state != BACKUP_STALE)
		return backup_set_prune(&p.all, a->operands[0], args_number(a, "--keep", 0), stdout, why);
	return r.run.state != BACKUP_STALE || r.is_forced ||
	       fault_set(why, FAULT_OPERATOR,
	                 "the backup may be missing mail of %s: %s; back up a member that is in sync, or accept "
	                 "this with --force",
	                 r.run.server, reason.what);
}

static bool verify_backup(const char *dir, struct fault *why)
{
	uint64_t problems;

	describe_backup(dir, false, stdout);
	if (!backup_set_verify(dir, stdout, &problems, why))
		return false;
	return problems == 0 ||
	       fault_set(why, FAULT_OPERATOR,
	                 "%s: %" PRIu64 " problems found; if a full backup is damaged, move it away, and `roost "
	                 "backup` will write a new one",
	                 dir, problems);
}

static enum installed_need config_for_backup(const struct args *a)
{
	return args_has(a, "--verify") ? INSTALLED_NONE : INSTALLED_MEMBER;
}

static int run_backup(const struct args *a)
{
	const int64_t began = clock_wall_s();
	struct fault why;
	const bool ok = args_has(a, "--verify") ? verify_backup(a->operands[0], &why) : make_backup(a, &why);

	if (!args_has(a, "--verify"))
		backup_source_record(a->config, a->operands[0], began, ok ? NULL : why.what);
	return ok ? 0 : command_failed(&why);
}

static bool restore_partitions(const struct args *a, struct fault *why)
{
	const char *server = config_string(a->config, "servername");
	const struct restore_request r = { .dir = args_text(a, "--from"),
		                           .server = server != NULL ? server : "",
		                           .lsn = args_number(a, "--lsn", 0),
		                           .is_exact = args_has(a, "--exact"),
		                           .is_forced = args_has(a, "--force"),
		                           .out = stdout };
	struct chosen_partitions p;

	if (!chosen_partitions_read(a->config, args_text(a, "--partition"), &p, why))
		return false;
	if (!args_has(a, "--partition"))
		return backup_set_restore(&p.all, &r, why);
	if (!backup_set_restore_one(&p.all, p.first, &r, why))
		return false;
	if (p.all.count > 1)
		(void)printf("Run `roost mailbox check` before you start the member: a user who has moved since the "
		             "backup may be stored twice.\n");
	return true;
}

static bool is_partial_restore(const struct args *a)
{
	return args_has(a, "--user") || args_has(a, "--mailbox");
}

static enum installed_need config_for_restore(const struct args *a)
{
	return is_partial_restore(a) ? INSTALLED_ADMIN : INSTALLED_MEMBER;
}

static bool check_restore(const struct args *a, struct fault *why)
{
	if (!is_partial_restore(a) && (args_has(a, "--as") || args_has(a, "--until") || args_has(a, "--json")))
		return fault_set(why, FAULT_CLIENT, "--as, --until and --json need --user or --mailbox");
	if (args_has(a, "--until") && args_number(a, "--until", 0) == 0)
		return fault_set(why, FAULT_CLIENT, "--until takes a time after 1970");
	return !args_has(a, "--user") || !args_has(a, "--mailbox") ||
	       fault_set(why, FAULT_CLIENT, "--user cannot be combined with --mailbox");
}

static int run_restore(const struct args *a)
{
	const struct restore_selection selection = { .config = a->config,
		                                     .out = a->out,
		                                     .from = args_text(a, "--from"),
		                                     .partition = args_text(a, "--partition"),
		                                     .lsn = args_number(a, "--lsn", 0),
		                                     .until = args_number(a, "--until", 0),
		                                     .as = args_text(a, "--as"),
		                                     .user = args_text(a, "--user"),
		                                     .mailbox = args_text(a, "--mailbox"),
		                                     .is_forced = args_has(a, "--force") };
	struct fault why;
	bool ok;

	/* Scripts read the list of a user's mailboxes, one to a line. */
	describe_backup(selection.from, is_partial_restore(a) && !isatty(STDOUT_FILENO),
	                a->out->is_json ? stderr : stdout);
	ok = is_partial_restore(a) ? restore_mail(&selection, &why) : restore_partitions(a, &why);
	return ok ? 0 : command_failed(&why);
}

/* clang-format off */
const struct cli_command roost_backup = {
	.name = "backup",
	.summary = "Back up a running member, or verify a backup",
	.operands = "DIR",
	.usage = "DIR [--keep N] [--force] [-C FILE]\n"
	         "--verify DIR",
	.description = "The first run writes a full backup to DIR, which it creates if necessary. Later runs add only what is "
	               "new. An interrupted run does no harm. The backup of one member can restore any member of the "
	               "same server.\n\n"
	               "The exit status is 1 if the member may be missing some of its server's mail, if it is behind "
	               "the backup, or if DIR holds the backup of another server.",
	.example = "roost backup /backup && roost backup --verify /backup",
	.manual = "backup.md reference/backups.md",
	.options = OPTIONS(
		{ .name = "--keep", .value = "N", .min = 2, .max = 1000, .excludes = "--verify",
		  .help = "After a successful backup of a member that is in sync, delete all but the newest N full "
		          "backups." },
		{ .name = "--force",
		  .help = "Accept a member that is stopped or not in sync, or a backup without a manifest that "
		          "appears to belong to another server." },
		{ .name = "--verify",
		  .help = "Check every file of the backup. Print its server, its age, and the journal entries that "
		          "it can be restored to." },
		OPTION_CONFIG),
	.choose_config = config_for_backup,
	.run = run_backup,
};

const struct cli_command roost_restore = {
	.name = "restore",
	.summary = "Restore a member, a user or a folder from a backup",
	.usage = "--from DIR [--lsn N] [--exact] [--force] [--partition NAME] [-C FILE]\n"
	         "--from DIR (--user NAME | --mailbox NAME) [--as NAME] [--lsn N | --until TIME] [--partition NAME] "
	         "[--json] [-C FILE | --murder DIR]",
	.description = "The first form restores the backup onto the empty partitions of a stopped member. Use it "
	               "only if all members of the server are lost.\n\n"
	               "The second form adds the missing messages of one user or folder to a running cluster. It is "
	               "safe to repeat. It finds a user who has been renamed since the backup, and refuses to put an "
	               "earlier user's mail into a new account of the same name.\n\n"
	               "If a restore is interrupted, run it again. A member does not start until its restore is "
	               "complete.",
	.example = "roost restore --from /backup --user fred",
	.manual = "backup.md reference/backups.md",
	.options = OPTIONS(
		{ .name = "--from", .value = "DIR", .flags = OPTION_REQUIRED,
		  .help = "The directory that `roost backup` has written." },
		{ .name = "--lsn", .value = "N", .min = 1, .max = UINT64_MAX,
		  .help = "Restore the state at this journal entry instead of the latest state." },
		{ .name = "--exact",
		  .help = "Keep the UIDVALIDITY values. This is safe only if no client was served after the "
		          "restored state." },
		{ .name = "--force",
		  .help = "Accept the backup of another server, or one with missing files or damaged packs." },
		{ .name = "--user", .value = "NAME", .flags = OPTION_ONCE, .excludes = "--exact",
		  .help = "Restore only this user." },
		{ .name = "--mailbox", .value = "NAME", .flags = OPTION_ONCE, .excludes = "--exact",
		  .help = "Restore only the folder with this internal name, and its subfolders." },
		{ .name = "--as", .value = "NAME", .flags = OPTION_ONCE | OPTION_NOT_EMPTY,
		  .help = "Restore into this user, or with `--mailbox` into the folder with this internal name." },
		{ .name = "--until", .value = "TIME", .excludes = "--lsn", .parse = time_option_parse,
		  .expects = TIME_OPTION_EXPECTS,
		  .help = "Restore the user or folder as it was at TIME, which is " TIME_OPTION_FORMS "." },
		OPTION_PARTITION,
		OPTION_JSON,
		OPTION_CLUSTER),
	.choose_config = config_for_restore,
	.check = check_restore,
	.run = run_restore,
};
/* clang-format on */
