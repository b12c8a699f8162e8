/* judge_backups.c - judges the backups of a server, and whether the operator has copies of their keys. */
#include <string.h>

#include "health_private.h"

static void judge_cluster_backup(struct health *h, struct health_server *s, const json_t *page)
{
	const char *error = json_get_text(page, "backup_error"), *test_error = json_get_text(page, "backup_test_error");
	const char *damage = json_get_text(page, "backup_damage");

	if (test_error[0] != '\0')
		health_blame_server(
			h, s, HEALTH_WARNING, PROBLEM_backup_test_failed,
			health_say(h, "the backup of %s has failed its last test: %s", s->name, test_error),
			"Remove the cause, or replace damaged data with roost backup. Then run roost backup --test.");
	else if (damage[0] != '\0')
		health_blame_server(
			h, s, HEALTH_WARNING, PROBLEM_backup_damaged,
			health_say(h, "some earlier backups of %s are damaged: %s", s->name, damage),
			"roost backup --list shows them as not complete, and new backups do not rely on them. "
			"Check the storage, and run roost backup --test.");
	else if (json_get_flag(page, "backup_test_overdue"))
		health_blame_server(h, s, HEALTH_WARNING, PROBLEM_backup_test_overdue,
		                    health_say(h, "the restore test of the backup of %s is overdue", s->name),
		                    "Run roost backup --test. Check the members' versions, their clocks, and their "
		                    "roost-backup processes.");
	if (error[0] != '\0')
		health_blame_server(
			h, s, HEALTH_WARNING, PROBLEM_backup_failed,
			health_say(h, "the last backup of %s has failed: %s", s->name, error),
			"Remove the cause, and run roost backup. If the storage is full, enlarge it or lower "
			"backup_keep_s.");
	else if (json_get_flag(page, "backup_overdue"))
		health_blame_server(
			h, s, HEALTH_WARNING, PROBLEM_backup_overdue,
			health_say(h, "the backup of %s is overdue", s->name),
			"A first backup can take long. Otherwise, check the members' clocks, and their roost-backup processes.");
}

static void judge_backup_directory(struct health *h, struct health_server *s, const json_t *d)
{
	const char *error = json_get_text(d, "error"), *damage = json_get_text(d, "damage");
	const char *test_error = json_get_text(d, "test_error");
	const char *name = health_say(h, "the backup of %s in %s on %s", s->name, json_get_text(d, "directory"),
	                              json_get_text(d, "member"));
	const char *retire =
		health_say(h, "If this backup is no longer wanted, run roost backup --retire DIR --server %s.",
	                   s->name);

	if (error[0] != '\0')
		health_blame_server(h, s, HEALTH_WARNING, PROBLEM_backup_failed,
		                    health_say(h, "%s has failed: %s", name, error),
		                    health_say(h, "Remove the cause, and run roost backup DIR there. %s", retire));
	else if (json_get_flag(d, "is_overdue"))
		health_blame_server(h, s, HEALTH_WARNING, PROBLEM_backup_overdue, health_say(h, "%s is overdue", name),
		                    health_say(h, "Check its timer and that host's clock. %s", retire));
	if (damage[0] != '\0')
		health_blame_server(
			h, s, HEALTH_WARNING, PROBLEM_backup_damaged, health_say(h, "%s is damaged: %s", name, damage),
			"Check the disk, and run roost backup DIR --check there. Move away the full backups that "
			"roost backup --verify DIR names, and verify again.");
	if (test_error[0] != '\0')
		health_blame_server(h, s, HEALTH_WARNING, PROBLEM_backup_test_failed,
		                    health_say(h, "%s has failed its last test: %s", name, test_error),
		                    "Remove the cause, and run roost backup --test DIR there.");
	else if (json_get_flag(d, "is_test_overdue"))
		health_blame_server(h, s, HEALTH_WARNING, PROBLEM_backup_test_overdue,
		                    health_say(h, "the restore test of %s is overdue", name),
		                    "Run roost backup --test DIR there, and check the log of its timer.");
}

/* The subject is the holder, which may be a member of another server than S. */
static void judge_backup_copy(struct health *h, struct health_server *s, const char *holder, const char *reason)
{
	const char *text = health_say(h, "the copy of the backups on the host of %s is not complete: %s", holder,
	                              reason);
	const char *advice =
		"Until it is, some backups are on only one host. It is filled automatically while that member runs "
		"and reaches the other's status port. If its disk is full, enlarge it or lower backup_keep_s.";

	HEALTH_EACH (server, h->servers, h->server_count) {
		HEALTH_EACH (m, server->members, server->count) {
			if (strcmp(m->name, holder) == 0) {
				health_blame(h, m, HEALTH_WARNING, PROBLEM_backup_copy_incomplete, text, advice);
				return;
			}
		}
	}
	health_blame_server(h, s, HEALTH_WARNING, PROBLEM_backup_copy_incomplete, text, advice);
}

void judge_backups(struct health *h, struct health_server *s, const json_t *page)
{
	const json_t *directories = json_object_get(page, "backup_directory_problems");
	json_t *copies = json_object_get(page, "backup_incomplete_copies"), *reason;
	const char *holder;

	judge_cluster_backup(h, s, page);
	json_object_foreach (copies, holder, reason)
		judge_backup_copy(h, s, holder, json_get_text(copies, holder));
	if (json_get_flag(page, "backup_key_unconfirmed"))
		health_blame_server(
			h, s, HEALTH_WARNING, PROBLEM_backup_key_unconfirmed,
			health_say(h, "no copy of the key for the backups of %s has been confirmed", s->name),
			"Without the key, nobody can read them. Copy archive_key_file to a safe place outside the cluster, and "
			"give that copy to: roost backup --confirm-key -");
	if (json_get_flag(page, "recovery_key_unconfirmed"))
		health_add(
			h,
			(struct health_finding){
				HEALTH_WARNING, PROBLEM_recovery_key_unconfirmed, "murder",
				"No copy of the recovery key has been confirmed",
				"Without it, the hosts' files cannot be restored. Setup keeps it in /etc/roost/setup/private/recovery.key. Copy it to a safe "
				"place outside the cluster, and give that copy to: roost backup --confirm-key -" });
	for (size_t i = 0; i < json_array_size(directories); i++)
		judge_backup_directory(h, s, json_array_get(directories, i));
}
