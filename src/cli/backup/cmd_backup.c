/* cmd_backup.c - `roost backup`: of the cluster, or of one member into a directory. */
#include <stdlib.h>

#include "backup_holding.h"
#include "backup_settings.h"
#include "backup_source.h"
#include "cluster_backup.h"
#include "command.h"
#include "directory_backup.h"
#include "directory_report.h"
#include "murder_health.h"
#include "public_seal.h"
#include "time_option.h"

/* A backup can be verified on any host, so a configuration is optional, and serves only to record the outcome. */
static bool verify_backup(const struct args *a, struct fault *why)
{
	struct fault ignored;
	char *installed = args_has(a, "-C") ? NULL : installed_for_command(INSTALLED_VIEW, &ignored);
	const char *path = installed != NULL ? installed : args_text(a, "-C");
	struct config *c = path != NULL ? config_read(path, &ignored) : NULL;
	bool ok;

	backup_source_describe(a->operands[0], false, stdout);
	ok = directory_backup_verify(c, a->operands[0], why);
	if (!ok && c == NULL)
		(void)fprintf(stderr,
		              "warning: without the member's configuration (-C), the status does not show this\n");
	config_free(&c);
	free(installed);
	return ok;
}

static bool is_inspection(const struct args *a)
{
	return args_has(a, "--list") || args_has(a, "--test");
}

static enum installed_need config_for_backup(const struct args *a)
{
	if (args_has(a, "--verify") || args_has(a, "--public-key"))
		return INSTALLED_NONE;
	if (is_inspection(a) && a->count > 0)
		return backup_settings_need(a);
	if (is_inspection(a) || args_has(a, "--files") || args_has(a, "--retire"))
		return INSTALLED_VIEW;
	return a->count > 0 ? INSTALLED_MEMBER : backup_settings_need_with_url(a, INSTALLED_ADMIN);
}

static bool check_backup(const struct args *a, struct fault *why)
{
	const bool is_for_directory = args_has(a, "--verify") || args_has(a, "--keep") || args_has(a, "--force") ||
	                              args_has(a, "--prune") || args_has(a, "--check");

	if (is_for_directory + args_has(a, "--list") + args_has(a, "--test") + args_has(a, "--full") +
	            args_has(a, "--init") + args_has(a, "--files") + args_has(a, "--retire") +
	            args_has(a, "--confirm-key") + args_has(a, "--public-key") >
	    1)
		return fault_set(why, FAULT_CLIENT, "these options belong to different forms of the command");
	if ((is_for_directory || args_has(a, "--retire")) && a->count == 0)
		return fault_set(why, FAULT_CLIENT, "DIR is missing");
	if (args_has(a, "--public-key") && a->count > 0)
		return fault_set(why, FAULT_CLIENT, "--public-key takes no DIR");
	if (args_has(a, "--retire"))
		return true;
	if (a->count > 0 &&
	    (args_has(a, "--full") || args_has(a, "--init") || args_has(a, "--files") || args_has(a, "--confirm-key")))
		return fault_set(why, FAULT_CLIENT,
		                 "--full, --init, --files and --confirm-key use backup_url, and take no DIR");
	if (a->count > 0 && !is_inspection(a) && repository_is_at(a->operands[0]))
		return fault_set(
			why, FAULT_CLIENT,
			"this place is for backups of the cluster: set backup_url, and run `roost backup` or `roost backup --test` without DIR");
	if (args_has(a, "--until") && args_number(a, "--until", 0) == 0)
		return fault_set(why, FAULT_CLIENT, "--until takes a time after 1970");
	return is_inspection(a) || !(args_has(a, "--server") || args_has(a, "--key-file")) ||
	       fault_set(why, FAULT_CLIENT, "--server and --key-file need --list or --test");
}

/* The host of admin.conf does not need the key itself. */
static bool cluster_has_backup_url(const struct config *c)
{
	bool has_url = config_string(c, "backup_url") != NULL || config_is_set(c, "backup_holders") ||
	               config_is_set(c, "backup_member");
	struct fault ignored;
	struct health h;

	if (has_url || !config_is_set(c, "mupdate_server") || murder_health(c, NULL, &h, &ignored) == MURDER_UNSEEN)
		return has_url;
	HEALTH_EACH (s, h.servers, h.server_count) {
		HEALTH_EACH (m, s->members, s->count)
			has_url = has_url || json_get_flag(m->page, "has_backup_url");
	}
	health_fini(&h);
	return has_url;
}

static int run_with_settings(const struct args *a)
{
	const char *place = a->operands[0], *dir = place != NULL && !repository_is_at(place) ? place : NULL;
	const struct config *c = backup_settings_of(a->config, dir == NULL ? place : NULL, args_text(a, "--key-file"),
	                                            a->arena);
	struct fault why;
	bool ok;

	if (place == NULL && !args_has(a, "--files") && !args_has(a, "--confirm-key") && !cluster_has_backup_url(c)) {
		(void)fault_set(&why, FAULT_CLIENT,
		                "DIR is missing, and neither this host nor a reachable member has backup_url");
		return command_usage_error(a->command, &why);
	}
	if (place == NULL && is_inspection(a))
		c = backup_holding_choose(c, a->arena);
	if (args_has(a, "--list"))
		ok = cluster_backup_list(a, c, dir, &why);
	else if (args_has(a, "--test"))
		ok = cluster_backup_test(a, c, dir, &why);
	else if (args_has(a, "--files"))
		ok = cluster_backup_files(c, &why);
	else if (args_has(a, "--confirm-key"))
		ok = cluster_backup_confirm_key(c, args_text(a, "--confirm-key"), &why);
	else
		ok = cluster_backup_make(a, c, &why);
	return ok ? 0 : command_failed(&why);
}

static int print_public_key(const char *path)
{
	struct buffer text = { 0 };
	struct fault why;

	if (!public_key_of_file(path, &text, &why))
		return command_failed(&why);
	(void)printf("%.*s\n", BYTES_FMT(buffer_bytes(&text)));
	buffer_fini(&text);
	return 0;
}

static int run_backup(const struct args *a)
{
	struct fault why;
	bool ok;

	if (args_has(a, "--public-key"))
		return print_public_key(args_text(a, "--public-key"));
	if (a->count == 0 || is_inspection(a))
		return run_with_settings(a);
	if (args_has(a, "--retire"))
		ok = directory_report_retire(a->config, args_text(a, "--server"), a->operands[0], &why);
	else if (args_has(a, "--verify"))
		ok = verify_backup(a, &why);
	else
		ok = directory_backup_make(a, a->operands[0], &why);
	return ok ? 0 : command_failed(&why);
}

/* clang-format off */
const struct cli_command roost_backup = {
	.name = "backup",
	.summary = "Back up the cluster or a member, or test a backup",
	.operands = "[DIR]",
	.usage = "[--full | --init | --files | --confirm-key FILE] [-C FILE | --murder DIR]\n"
	         "--list [DIR] [--server NAME] [--key-file FILE] [--json] [-C FILE | --murder DIR]\n"
	         "--test [DIR] [--server NAME] [--until TIME] [--key-file FILE] [-C FILE | --murder DIR]\n"
	         "DIR [--prune] [--keep N] [--check] [--force] [-C FILE]\n"
	         "--verify DIR\n"
	         "--public-key FILE\n"
	         "--retire DIR --server NAME [-C FILE | --murder DIR]",
	.description = "Without DIR, the daemons back up the mail of all servers and the files of all hosts to `backup_url`. "
	               "The command waits for them, and its exit status is 1 if any has failed.\n\n"
	               "With DIR, it copies one member without encryption. "
	               "The first run writes a full backup to DIR, which it creates if necessary. Later runs add only what is "
	               "new. An interrupted run does no harm. The backup of one member can restore any member of the "
	               "same server.\n\n"
	               "The exit status is 1 if the member may be missing some of its server's mail, if it is behind "
	               "the backup, or if DIR holds the backup of another server.",
	.example = "roost backup && roost backup --test\n"
	           "roost backup /backup && roost backup --verify /backup",
	.manual = "backup.md reference/backups.md",
	.options = OPTIONS(
		{ .name = "--full", .help = "Upload everything again, for example because the backup is damaged." },
		{ .name = "--init",
		  .help = "Start again at a `backup_url` whose earlier backups are lost, or accept another disk there." },
		{ .name = "--files",
		  .help = "Back up only the files of this host, including those that the daemons cannot read." },
		{ .name = "--confirm-key", .value = "FILE", .flags = OPTION_ONCE,
		  .help = "Check the copy of the key or of the recovery key that you keep outside the cluster, which ends the "
		          "status's reminder. With `-`, it is read from standard input." },
		{ .name = "--public-key", .value = "FILE", .flags = OPTION_ONCE | OPTION_NOT_EMPTY,
		  .help = "Print the value of `backup_public_key` that makes the key file FILE the recovery key." },
		{ .name = "--list", .help = "Show the times that can be restored. DIR can also be a `backup_url`." },
		{ .name = "--test",
		  .help = "Restore each server into `$TMPDIR` or `/var/tmp`, compare its index and all its messages, and "
		          "delete it again. DIR can also be a `backup_url`." },
		{ .name = "--server", .value = "NAME", .flags = OPTION_ONCE, .help = "List or test only this server. With --retire, the server of DIR." },
		{ .name = "--until", .value = "TIME", .needs = "--test", .parse = time_option_parse,
		  .expects = TIME_OPTION_EXPECTS, .help = "Test the last backup up to TIME." },
		OPTION_KEY_FILE,
		{ .name = "--json", .needs = "--list", .help = "Print the list as one JSON object." },
		{ .name = "--keep", .value = "N", .min = 2, .max = 1000, .excludes = "--verify",
		  .help = "After a successful backup of a member that is in sync, delete all but the newest N full "
		          "backups." },
		{ .name = "--prune", .excludes = "--verify",
		  .help = "Delete the full backups that are not needed to restore the last `backup_keep_s`. With this "
		          "option, --keep N is the least number that stays." },
		{ .name = "--check", .excludes = "--verify",
		  .help = "After the backup, verify DIR once a day, replace a damaged full backup, and run a restore test "
		          "every `backup_test_interval_s`." },
		{ .name = "--retire", .needs = "--server",
		  .help = "Make `roost status` forget the backup in DIR until it runs again. No file is deleted." },
		{ .name = "--force",
		  .help = "Accept a member that is stopped or not in sync, or a backup without a manifest that "
		          "appears to belong to another server." },
		{ .name = "--verify",
		  .help = "Check every file of the backup. Print its server, its age, and the journal entries that "
		          "it can be restored to." },
		OPTION_CLUSTER),
	.choose_config = config_for_backup,
	.effect = COMMAND_LOCAL,
	.skips_naming_rules = true,
	.check = check_backup,
	.run_with_status = run_backup,
};
/* clang-format on */
