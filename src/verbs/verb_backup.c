/* verb_backup.c - `roost backup DIR` and `roost restore --from DIR`: copies of a member's partitions. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "backup_set.h"
#include "chosen_partitions.h"
#include "restore_mail.h"
#include "verb_args.h"
#include "verbs.h"

#define RESTORE_USAGE \
	"--from DIR [--lsn N] [--exact | --user NAME | --mailbox NAME] [-C FILE | --murder DIR] [--partition NAME]"

static bool verify_backup(const char *dir, struct fault *why)
{
	uint64_t problems;

	if (!backup_set_verify(dir, stdout, &problems, why))
		return false;
	return problems == 0 ||
	       fault_set(why, FAULT_OPERATOR,
	                 "%s: %" PRIu64
	                 " problems found; move the damaged base away, and `roost backup` makes a new one",
	                 dir, problems);
}

int verb_backup(int argc, char **argv)
{
	struct verb_args a;
	struct chosen_partitions p;
	struct fault why;
	int status = verb_args_read(&a, argc, argv, VERB_CONFIG | VERB_VERIFY, 1, 1, "DIR -C FILE | --verify DIR");

	if (status == 0) {
		bool ok = a.is_verify ? verify_backup(a.words[0], &why)
		                      : chosen_partitions_read(&a, &p, &why) &&
		                                backup_set_make(&p.all, a.words[0], stdout, &why);

		if (!ok)
			status = verb_failed(argv[0], &why);
	}
	verb_args_fini(&a);
	return status;
}

static bool restore_partitions(const struct verb_args *a, struct fault *why)
{
	const struct restore_request r = { a->from, a->lsn, a->is_exact, stdout };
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
	int status = verb_args_read(&a, argc, argv, VERB_CONFIG | VERB_MURDER | VERB_FROM | VERB_PARTITION, 0, 0,
	                            RESTORE_USAGE);

	is_part = a.user != NULL || a.mailbox != NULL;
	if (status == 0 && (a.from == NULL || (is_part && a.is_exact))) {
		(void)fprintf(stderr, "usage: roost restore " RESTORE_USAGE "\n");
		status = EXIT_USAGE;
	}
	if (status == 0) {
		ok = is_part ? restore_mail(&a, &why) : restore_partitions(&a, &why);
		if (!ok)
			status = verb_failed(argv[0], &why);
	}
	verb_args_fini(&a);
	return status;
}
