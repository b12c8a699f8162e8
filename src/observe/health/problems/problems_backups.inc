/* problems_backups.inc - the problems of backups and the archive. See problem_kind.h. */

PROBLEM(backup_failed, AS_WARNING, NO_EFFECT,
	"The backup of {} has failed", "The backup of {} works again",
	"A server's last [backup](../backup.md#back-up-the-cluster) has failed.",
	.symptom_of = OUTAGE_BACKED_UP_SERVER)

PROBLEM(backup_overdue, AS_WARNING, NO_EFFECT,
	"The backup of {} is overdue", "The backup of {} is no longer overdue",
	"A server has had no [backup](../backup.md#back-up-the-cluster) for two intervals (in a directory, "
	"`backup_directory_max_age_s`).",
	.symptom_of = OUTAGE_BACKED_UP_SERVER)

PROBLEM(backups_unreachable, AS_WARNING, NO_EFFECT,
	"The backups of {} are out of reach", "The backups of {} can be reached again",
	"All members that have a server's backups (`backup_member`) are down.",
	.symptom_of = OUTAGE_BACKED_UP_SERVER)

PROBLEM(backup_copy_incomplete, AS_WARNING, NO_EFFECT,
	"The copy of the backups at {} is incomplete", "The copy of the backups at {} is complete",
	"One of the [two copies](backups.md#copies-on-two-hosts) of the backups is being filled, unwritable or "
	"incomplete.",
	.symptom_of = OUTAGE_DAEMON, .recovery_of = OUTAGE_BACKUP_COPY)

PROBLEM(backup_damaged, AS_WARNING, NO_EFFECT,
	"A backup of {} is damaged", "No backup of {} is known to be damaged",
	"A [check](backups.md#checks) has found damage that it could not repair.")

PROBLEM(backup_test_failed, AS_WARNING, NO_EFFECT,
	"The restore test of {} has failed", "The restore test of {} no longer fails",
	"The last restore test has failed.")

PROBLEM(backup_test_overdue, AS_WARNING, NO_EFFECT,
	"The restore test of {} is overdue", "The restore test of {} is no longer overdue",
	"No restore test has passed for two `backup_test_interval_s`.",
	.symptom_of = OUTAGE_BACKED_UP_SERVER)

PROBLEM(backup_files_failed, AS_WARNING, NO_EFFECT,
	"A host's files were not backed up", "The hosts' files are backed up again",
	"A daemon could not back up its host's files. Only the first is named; a stopped one is forgotten after two "
	"backups.")

PROBLEM(backup_offline, AS_WARNING, NO_EFFECT,
	"Backups of {} are in offline storage", "No new backups of {} are in offline storage",
	"Objects of a server's backups were found in an offline storage class. Each backup uploads those that it "
	"needs again, but earlier backups cannot be read until their objects are restored.")

PROBLEM(backup_keeps_versions, AS_NOTICE, NO_EFFECT,
	"The backups of {} keep old versions", "The backups of {} let old versions expire",
	"The bucket of the backups [keeps old versions](backups.md#versions), without a visible rule to expire them.")

PROBLEM(backup_key_unconfirmed, AS_WARNING, NO_EFFECT,
	"No copy of the backup key of {} is confirmed", "A copy of the backup key of {} is confirmed",
	"With `backup_key_reminder`, no copy of the newest key has been confirmed (`roost backup --confirm-key`).")

PROBLEM(recovery_key_unconfirmed, AS_WARNING, NO_EFFECT,
	"No copy of the recovery key is confirmed", "A copy of the recovery key is confirmed",
	"With `backup_key_reminder`, no copy of [the recovery key](backups.md#the-recovery-key) has been confirmed.")

PROBLEM(storage_not_adopted, AS_WARNING, NO_EFFECT,
	"The restored cluster makes no backups", "The restored cluster has adopted its storage",
	"A [restored](../disaster.md#restore-the-cluster) cluster makes no scheduled backups, and deletes nothing "
	"from the archive or backups, until `roost adopt-storage`.")

PROBLEM(old_secrets_restored, AS_WARNING, NO_EFFECT,
	"A restore has brought back old secrets", "The restored secrets are replaced",
	"A host's files were restored from a backup that is older than the newest recovery key, so it has passwords and "
	"keys that were replaced since. This lasts until you repeat [`roost setup new-secrets`](../lost-host.md#after-losing-a-disk), "
	"or remove the file `old-secrets-restored` beside each daemon's configuration.")

PROBLEM(archive_unavailable, AS_CRITICAL | AS_WARNING, NO_EFFECT,
	"{} cannot use the archive", "{} can use the archive again",
	"A member [cannot use the archive](../archive.md#during-an-outage). This is a warning on a replica, or if no "
	"mail is archived.",
	.if_critical = USERS_SOME | MAIL_UNKNOWN)

PROBLEM(archive_damaged, AS_CRITICAL | AS_WARNING, MAIL_UNKNOWN,
	"{} cannot read some archived mail", "{} can read all archived mail again",
	"A member [cannot use](../archive.md#during-an-outage) some objects of the archive. This is a warning on a "
	"replica, or if no mail is archived.",
	.if_critical = USERS_SOME | MAIL_AT_RISK)

PROBLEM(archive_not_set, AS_CRITICAL | AS_WARNING, NO_EFFECT,
	"{} has no archive_url", "{} no longer lacks archive_url",
	"A member lacks `archive_url`, although it has archived mail or its partner has the key. This is a warning "
	"on a replica, or if no mail is archived.",
	.if_critical = USERS_SOME)

PROBLEM(archive_failing, AS_WARNING, USERS_PERHAPS,
	"Requests of {} to the archive fail", "Requests of {} to the archive work again",
	"Requests to the [archive](../archive.md) fail, or mail cannot be archived or recalled.")

PROBLEM(archive_check_overdue, AS_WARNING, NO_EFFECT,
	"The check of the archive on {} is overdue", "The archive on {} has been checked",
	"The [scheduled checks](archive.md#scheduled-checks) are late, usually because `archive_verify_budget` is "
	"too small.")

PROBLEM(archive_checking, AS_NOTICE, NO_EFFECT,
	"{} is checking the archive", "{} has checked the archive",
	"A member has been checking or copying archived objects for a minute.")

PROBLEM(archive_recall, AS_NOTICE, NO_EFFECT,
	"The archive of {} is recalled", "The recall of the archive of {} has ended",
	"A server is [recalling its mail](../archive.md#bring-the-mail-back), or has done so and archives nothing.")

PROBLEM(archive_keeps_versions, AS_NOTICE, NO_EFFECT,
	"The archive of {} keeps old versions", "The archive of {} lets old versions expire",
	"The archive's bucket [keeps old versions](backups.md#versions), without a visible rule to expire them.")
