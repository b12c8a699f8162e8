/* cmd_restore.c - `roost restore`: a host, a member, a user or a folder. */
#include <stdio.h>
#include <unistd.h>

#include "backup_holding.h"
#include "backup_settings.h"
#include "backup_source.h"
#include "chosen_partitions.h"
#include "cluster_backup.h"
#include "command.h"
#include "restore_fill.h"
#include "restore_mail.h"
#include "restore_source.h"
#include "restored_mail.h"
#include "store_fill.h"
#include "time_option.h"

static bool restore_partitions(const struct args *a, const struct config *settings, struct fault *why)
{
	const char *server = config_string(a->config, "servername");
	bool is_damaged = false;
	const struct restore_request r = { .is_damaged_r = &is_damaged,
		                           .dir = args_text(a, "--from"),
		                           .server = server != NULL ? server : "",
		                           .lsn = args_number(a, "--lsn", 0),
		                           .until = args_number(a, "--until", 0),
		                           .is_exact = args_has(a, "--exact"),
		                           .is_forced = args_has(a, "--force"),
		                           .out = stdout };
	struct chosen_partitions p;
	struct archive *archive = NULL;
	bool ok;

	if (!chosen_partitions_read(a->config, args_text(a, "--partition"), &p, why))
		return false;
	if (!(args_has(a, "--partition") ? backup_set_restore_one(&p.all, p.first, &r, why)
	                                 : backup_set_restore(&p.all, &r, why)))
		return false;
	if (is_damaged)
		restore_report_losses();
	if (p.all.count > 1 && (args_has(a, "--partition") || r.until != 0))
		(void)printf("Run `roost mailbox check` before you start the member: a user who has moved since the "
		             "backup may be stored twice.\n");
	ok = archive_open(settings, &archive, why) &&
	     restored_mail_complete(p.all.at + p.first, p.end - p.first, archive, NULL, stdout, why);
	archive_close(&archive);
	return ok;
}

/* Without any backup, only the packs that have arrived are used. */
static bool fill_partitions(struct restore_selection selection, struct fault *why)
{
	struct restore_source source = { 0 };
	struct restore_fill r = { .backup = &source.stores,
		                  .level = (int)config_number(selection.config, "compression_level"),
		                  .is_forced = selection.is_forced,
		                  .out = stdout };
	struct chosen_partitions p;
	bool ok = chosen_partitions_read(selection.config, selection.partition, &p, why);

	selection.server = config_string(selection.config, "servername");
	if (ok && (selection.from != NULL || config_string(selection.settings, "backup_url") != NULL))
		ok = restore_source_open(&source, &selection, why);
	for (size_t i = ok ? p.first : 0; ok && i < p.end; i++) {
		if (store_check_filled(p.all.at[i].dir, NULL))
			(void)printf("%s is not waiting for old mail, and was not changed\n", p.all.at[i].dir);
		else
			ok = restore_fill(&p.all.at[i], &r, why);
	}
	restore_source_close(&source);
	return ok && (r.missing == 0 || fault_set(why, FAULT_OPERATOR,
	                                          "the messages above are lost, unless a member that has them returns. "
	                                          "This member can now be started and promoted"));
}

/* The directory of `roost backup DIR`; NULL: the backup is one of the cluster. */
static const char *member_directory(const struct args *a)
{
	const char *from = args_text(a, "--from");

	return from == NULL || args_has(a, "--cluster") || args_has(a, "--archive") || repository_is_at(from) ? NULL
	                                                                                                      : from;
}

static bool is_partial_restore(const struct args *a)
{
	return args_has(a, "--user") || args_has(a, "--mailbox");
}

static enum installed_need config_for_restore(const struct args *a)
{
	const enum installed_need need = is_partial_restore(a) ? INSTALLED_ADMIN : INSTALLED_MEMBER;

	if (args_has(a, "--cluster"))
		return backup_settings_need(a);
	return args_has(a, "--from") ? need : backup_settings_need_with_url(a, need);
}

static bool check_restore(const struct args *a, struct fault *why)
{
	if (!is_partial_restore(a) && (args_has(a, "--as") || args_has(a, "--server") || args_has(a, "--json")))
		return fault_set(why, FAULT_CLIENT, "--as, --server and --json need --user or --mailbox");
	if ((args_has(a, "--cluster") || args_has(a, "--archive")) &&
	    (is_partial_restore(a) || args_has(a, "--partition") || args_has(a, "--exact")))
		return fault_set(
			why, FAULT_CLIENT,
			"--cluster and --archive cannot be combined with --user, --mailbox, --partition or --exact");
	if (args_has(a, "--fill") && (is_partial_restore(a) || args_has(a, "--cluster") || args_has(a, "--archive")))
		return fault_set(why, FAULT_CLIENT,
		                 "--fill cannot be combined with --user, --mailbox, --cluster or --archive");
	if (member_directory(a) == NULL && args_has(a, "--lsn"))
		return fault_set(why, FAULT_CLIENT, "--lsn needs --from with a member's backup directory; use --until");
	if (member_directory(a) != NULL && args_has(a, "--server"))
		return fault_set(why, FAULT_CLIENT, "--server needs a backup of the cluster");
	if (args_has(a, "--until") && args_number(a, "--until", 0) == 0)
		return fault_set(why, FAULT_CLIENT, "--until takes a time after 1970");
	return !args_has(a, "--user") || !args_has(a, "--mailbox") ||
	       fault_set(why, FAULT_CLIENT, "--user cannot be combined with --mailbox");
}

static int run_restore(const struct args *a)
{
	const char *dir = member_directory(a);
	const struct config *given = backup_settings_of(a->config, dir == NULL ? args_text(a, "--from") : NULL,
	                                                args_text(a, "--key-file"), a->arena);
	const struct config *settings = args_has(a, "--from") ? given : backup_holding_choose(given, a->arena);
	const struct restore_selection selection = { .config = a->config,
		                                     .out = a->out,
		                                     .from = dir,
		                                     .settings = settings,
		                                     .server = args_text(a, "--server"),
		                                     .partition = args_text(a, "--partition"),
		                                     .lsn = args_number(a, "--lsn", 0),
		                                     .until = args_number(a, "--until", 0),
		                                     .as = args_text(a, "--as"),
		                                     .user = args_text(a, "--user"),
		                                     .mailbox = args_text(a, "--mailbox"),
		                                     .is_forced = args_has(a, "--force") };
	struct fault why;
	bool ok;

	if (dir == NULL && config_string(settings, "backup_url") == NULL &&
	    !config_is_set(settings, "backup_holders") && !args_has(a, "--fill")) {
		(void)fault_set(&why, FAULT_CLIENT, "--from is required, because backup_url is not set");
		return command_usage_error(a->command, &why);
	}
	/* Scripts read the list of a user's mailboxes, one to a line. */
	if (dir != NULL)
		backup_source_describe(dir, is_partial_restore(a) && !isatty(STDOUT_FILENO),
		                       a->out->is_json ? stderr : stdout);
	if (is_partial_restore(a))
		ok = restore_mail(&selection, &why);
	else if (args_has(a, "--fill"))
		ok = fill_partitions(selection, &why);
	else if (args_has(a, "--archive"))
		ok = cluster_restore_archive(settings, &why);
	else if (args_has(a, "--cluster"))
		ok = cluster_restore_host(a, settings, &why);
	else
		ok = dir != NULL ? restore_partitions(a, settings, &why) : cluster_restore_member(a, settings, &why);
	return ok ? 0 : command_failed(&why);
}

static enum cli_effect effect_of_restore(const struct args *a)
{
	return is_partial_restore(a) ? COMMAND_OPERATES : COMMAND_LOCAL;
}

/* clang-format off */
const struct cli_command roost_restore = {
	.name = "restore",
	.summary = "Restore the cluster, a member, a user or a folder from a backup",
	.usage = "[--from DIR] [--lsn N | --until TIME] [--exact] [--force] [--partition NAME] [-C FILE]\n"
	         "[--from DIR] (--user NAME | --mailbox NAME) [--as NAME] [--lsn N | --until TIME] [--server NAME] "
	         "[--partition NAME] [--json] [-C FILE | --murder DIR]\n"
	         "--cluster [--from DIR] [--key-file FILE] [--recovery-key FILE] [--until TIME] [--host NAME] "
	         "[--drill URL] [--force] [-C FILE]\n"
	         "--archive [--from DIR] [-C FILE]\n"
	         "--fill [--from DIR] [--until TIME] [--force] [--partition NAME] [-C FILE]",
	.description = "The first form restores the backup onto the empty partitions of a stopped member. Use it "
	               "only if all members of the server are lost.\n\n"
	               "The second form adds the missing messages of one user or folder to a running cluster. It is "
	               "safe to repeat. It finds a user who has been renamed since the backup, and refuses to put an "
	               "earlier user's mail into a new account of the same name.\n\n"
	               "The third form restores the files of this host and the mail of its members. Run it on every host, "
	               "and then start the daemons. It never changes a file that exists.\n\n"
	               "If a restore is interrupted, run it again. A member does not start until its restore is "
	               "complete.",
	.example = "roost restore --from /backup --user fred\n"
	           "roost restore --cluster --from /mnt/backups --key-file archive.key",
	.manual = "backup.md reference/backups.md",
	.options = OPTIONS(
		{ .name = "--from", .value = "DIR",
		  .help = "The directory that `roost backup` has written, or a bucket. The default is `backup_url`." },
		OPTION_KEY_FILE,
		{ .name = "--archive", .excludes = "--until",
		  .help = "Replace the missing and damaged archive objects of a member's server from the backup's copy. "
		          "The member may be running." },
		{ .name = "--fill", .excludes = "--exact",
		  .help = "Add the old mail that a stopped new member had not received when its master was lost. It "
		          "keeps its new mail. With `--force`, messages that the backup lacks are given up." },
		{ .name = "--cluster", .excludes = "--archive", .help = "Restore this host's part of the cluster." },
		{ .name = "--host", .value = "NAME", .flags = OPTION_ONCE | OPTION_NOT_EMPTY, .needs = "--cluster",
		  .help = "Restore the host that had this name." },
		{ .name = "--recovery-key", .value = "FILE", .flags = OPTION_ONCE | OPTION_NOT_EMPTY, .needs = "--cluster",
		  .help = "The key for files that were saved with `backup_public_key`. The default is `recovery.key` "
		          "beside the key of the backups." },
		{ .name = "--drill", .value = "URL", .flags = OPTION_ONCE | OPTION_NOT_EMPTY, .needs = "--cluster",
		  .help = "Make a cluster for practice: it has no `backup_url`, and its archive is a copy at URL." },
		{ .name = "--server", .value = "NAME", .flags = OPTION_ONCE,
		  .help = "Take the user or folder from the backup of this server, instead of searching all." },
		{ .name = "--lsn", .value = "N", .min = 1, .max = UINT64_MAX,
		  .help = "Restore the state at this journal entry instead of the latest state." },
		{ .name = "--exact",
		  .help = "Keep the UIDVALIDITY values. This is safe only if no client was served after the "
		          "restored state." },
		{ .name = "--force",
		  .help = "Accept the backup of another server, or one with missing files or damaged packs. With "
		          "`--cluster`, also use backups that a move has left inconsistent." },
		{ .name = "--user", .value = "NAME", .flags = OPTION_ONCE, .excludes = "--exact",
		  .help = "Restore only this user." },
		{ .name = "--mailbox", .value = "NAME", .flags = OPTION_ONCE, .excludes = "--exact",
		  .help = "Restore only the folder with this internal name, and its subfolders." },
		{ .name = "--as", .value = "NAME", .flags = OPTION_ONCE | OPTION_NOT_EMPTY,
		  .help = "Restore into this user, or with `--mailbox` into the folder with this internal name." },
		{ .name = "--until", .value = "TIME", .excludes = "--lsn", .parse = time_option_parse,
		  .expects = TIME_OPTION_EXPECTS,
		  .help = "Restore the last state up to TIME, which is " TIME_OPTION_FORMS "." },
		OPTION_PARTITION,
		OPTION_JSON,
		OPTION_CLUSTER),
	.choose_config = config_for_restore,
	.choose_effect = effect_of_restore,
	.check = check_restore,
	.run_with_status = run_restore,
};
/* clang-format on */
