/* cmd_backup.c - `roost backup DIR` and `roost restore --from DIR`: copies of a member's partitions. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "backup_set.h"
#include "backup_source.h"
#include "chosen_partitions.h"
#include "restore_mail.h"
#include "verb_args.h"
#include "verbs.h"

#define RESTORE_USAGE \
	"--from DIR [--lsn N] [--force] [--exact | --user NAME | --mailbox NAME] [-C FILE | --murder DIR] [--partition NAME]"

/* Print the server, age and source of the backup in DIR. With ONLY_WARNINGS a backup of a good source is not shown. */
static void describe_backup(const char *dir, bool only_warnings)
{
	struct backup_manifest m;
	struct fault ignored;

	if (backup_manifest_read(dir, &m, &ignored) && access(dir, F_OK) == 0 &&
	    (!only_warnings || m.run.state == BACKUP_STALE))
		backup_manifest_print(&m, stdout);
	backup_manifest_fini(&m);
}

/* What a stale member has is still copied: it may be more than the backup has. */
static bool make_backup(const struct verb_args *a, struct fault *why)
{
	struct backup_request r = { .is_forced = a->is_forced, .out = stdout };
	struct chosen_partitions p;
	struct fault reason = { 0 };

	if (!chosen_partitions_read(a, &p, why))
		return false;
	backup_source_examine(a->config, p.all.at[0].dir, &r.run, &reason);
	if (!backup_set_make(&p.all, a->words[0], &r, why))
		return false;
	describe_backup(a->words[0], false);
	return r.run.state != BACKUP_STALE || a->is_forced ||
	       fault_set(
		       why, FAULT_OPERATOR,
		       "the backup may lack mail of %s: %s; back up a member that is in sync, or accept this with --force",
		       r.run.server, reason.what);
}

static bool verify_backup(const char *dir, struct fault *why)
{
	uint64_t problems;

	describe_backup(dir, false);
	if (!backup_set_verify(dir, stdout, &problems, why))
		return false;
	return problems == 0 ||
	       fault_set(why, FAULT_OPERATOR,
	                 "%s: %" PRIu64
	                 " problems found; if a base is damaged, move it away, and `roost backup` makes a new one",
	                 dir, problems);
}

int verb_backup(int argc, char **argv)
{
	struct verb_args a;
	struct fault why;
	int status = verb_args_read(&a, argc, argv, VERB_CONFIG | VERB_VERIFY | VERB_FORCE, 1, 1,
	                            "DIR [--force] -C FILE | --verify DIR");

	if (status == 0) {
		bool ok = a.is_verify ? verify_backup(a.words[0], &why) : make_backup(&a, &why);

		if (!ok)
			status = verb_failed(argv[0], &why);
	}
	verb_args_fini(&a);
	return status;
}

static bool restore_partitions(const struct verb_args *a, struct fault *why)
{
	const char *server = config_string(a->config, "servername");
	const struct restore_request r = { .dir = a->from,
		                           .server = server != NULL ? server : "",
		                           .lsn = a->lsn,
		                           .is_exact = a->is_exact,
		                           .is_forced = a->is_forced,
		                           .out = stdout };
	struct chosen_partitions p;

	if (!chosen_partitions_read(a, &p, why))
		return false;
	if (a->partition == NULL)
		return backup_set_restore(&p.all, &r, why);
	if (!backup_set_restore_one(&p.all, p.first, &r, why))
		return false;
	if (p.all.count > 1)
		(void)printf(
			"Run `roost mailbox check` before you start the member: a user who has moved since may be here twice.\n");
	return true;
}

int verb_restore(int argc, char **argv)
{
	struct verb_args a;
	struct fault why;
	bool is_part, ok;
	int status = verb_args_read(&a, argc, argv, VERB_CONFIG | VERB_MURDER | VERB_FROM | VERB_FORCE | VERB_PARTITION,
	                            0, 0, RESTORE_USAGE);

	is_part = a.user != NULL || a.mailbox != NULL;
	if (status == 0 && (a.from == NULL || (is_part && a.is_exact))) {
		(void)fprintf(stderr, "usage: roost restore " RESTORE_USAGE "\n");
		status = EXIT_USAGE;
	}
	if (status == 0) {
		/* Scripts read the list of a user's mailboxes, one to a line. */
		describe_backup(a.from, is_part && !isatty(STDOUT_FILENO));
		ok = is_part ? restore_mail(&a, &why) : restore_partitions(&a, &why);
		if (!ok)
			status = verb_failed(argv[0], &why);
	}
	verb_args_fini(&a);
	return status;
}
