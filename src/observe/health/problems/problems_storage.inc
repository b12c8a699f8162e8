/* problems_storage.inc - the problems of disks and stored mail. See problem_kind.h. */

PROBLEM(no_room, AS_CRITICAL, USERS_SOME | MAIL_DELAYED,
	"{} has no room for mail", "{} has room for mail again",
	"A master [has no space for mail](../troubleshooting.md#a-disk-is-full).")

PROBLEM(store_failed, AS_CRITICAL, USERS_PERHAPS | MAIL_DELAYED | MAIL_UNKNOWN,
	"{} cannot write its partition", "{} can write its partition again",
	"A member has stopped serving, because a partition cannot be written.")

PROBLEM(kept_mail_endangered, AS_CRITICAL, USERS_PERHAPS | MAIL_AT_RISK,
	"{} is about to drop deleted mail", "{} is no longer about to drop deleted mail",
	"A master with a full disk is about to [drop expunged mail or deleted mailboxes](cluster.md#disk-space).")

PROBLEM(disk_low, AS_WARNING, NO_EFFECT,
	"The disk of {} is nearly full", "The disk of {} has room again",
	"Less than 10% and less than 100 GB are free.")

PROBLEM(replica_full, AS_WARNING, NO_EFFECT,
	"The disk of replica {} is full", "The disk of replica {} has room again",
	"A replica is out of sync because its [disk is full](cluster.md#disk-space).")

PROBLEM(packs_damaged, AS_CRITICAL | AS_WARNING, USERS_PERHAPS | MAIL_UNKNOWN,
	"{} cannot read some messages", "{} can read all messages again",
	"Some of a member's packs, which hold the messages, are [damaged](../troubleshooting.md#data-is-damaged) or "
	"missing. The messages are fetched from the other members. This is critical if a pack is missing.")

PROBLEM(damaged, AS_WARNING, NO_EFFECT,
	"{} has found damaged data", "{} no longer reports damaged data",
	"A member has found [damaged data](../troubleshooting.md#data-is-damaged). The text says how much of it was "
	"not repaired.")

PROBLEM(copies_differ, AS_WARNING, MAIL_UNKNOWN,
	"The data of {} differs from its master's", "The data of {} matches its master's",
	"A member's digests differ from its master's, so [one of them has damaged "
	"data](../troubleshooting.md#data-is-damaged).")

PROBLEM(file_damaged, AS_WARNING, NO_EFFECT,
	"{} has replaced a damaged file", "The damaged file of {} is removed",
	"A daemon has replaced a damaged file. This lasts until you or an erasure remove the old one.")

PROBLEM(salvaged, AS_WARNING | AS_NOTICE, USERS_PERHAPS | MAIL_DELAYED,
	"{} has salvaged mail", "{} has no salvaged mail left",
	"[Salvaged mail is waiting](../troubleshooting.md#salvaged-mail-is-waiting). This is a notice if it needs no "
	"decision.")

PROBLEM(quarantined, AS_WARNING, USERS_PERHAPS,
	"{} has mailboxes in quarantine", "The quarantine of {} is empty",
	"A server has [old copies of mailboxes](../disaster.md#the-quarantine).")

PROBLEM(verify_overdue, AS_WARNING, NO_EFFECT,
	"The check of the mail on {} is overdue", "The mail on {} has been checked",
	"A member has run for 30 days and two intervals without a complete [check of its "
	"mail](status.md#what-is-checked). Raise `verify_rate`.")

PROBLEM(index_unchecked, AS_WARNING, NO_EFFECT,
	"The index of {} has no checksums", "The index of {} has checksums",
	"There was no room to add checksums to an earlier release's index.")

PROBLEM(conversion_stuck, AS_WARNING, NO_EFFECT,
	"{} cannot convert its mail to packs", "{} converts its mail again",
	"A member's conversion to packs has failed, and is retried after the others' turns.")

PROBLEM(search_index, AS_NOTICE, NO_EFFECT,
	"{} cannot write its search index", "{} writes its search index again",
	"The search index cannot be written.")

PROBLEM(erasure_overdue, AS_WARNING, NO_EFFECT,
	"{} is late in erasing removed mail", "{} has erased the removed mail",
	"A member has not [erased removed mail](../users.md#erase-mail) within `erase_within`.")

PROBLEM(erasure_pending, AS_NOTICE, NO_EFFECT,
	"{} is erasing purged mail", "{} has erased the purged mail",
	"A member is still [erasing](../users.md#erase-mail) a purged user or a quarantined copy.")

PROBLEM(not_erased, AS_NOTICE, NO_EFFECT,
	"{} keeps old mail that is never erased", "{} no longer keeps that old mail",
	"A partition has a `set-aside-*` directory, from which mail is never erased.")

PROBLEM(packs_held, AS_NOTICE, NO_EFFECT,
	"A copy delays the erasure on {}", "A copy no longer delays the erasure on {}",
	"A member has not erased expunged mail for an hour, because a backup or another member is copying its packs.")

PROBLEM(expiry_waits, AS_WARNING, NO_EFFECT,
	"{} does not trust its clock", "{} trusts its clock again",
	"A member [does not trust its clock](cluster.md#wrong-clocks), and destroys nothing by age.")
