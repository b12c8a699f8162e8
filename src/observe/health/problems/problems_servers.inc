/* problems_servers.inc - the problems of servers and their members. See problem_kind.h. */

PROBLEM(no_master, AS_CRITICAL, USERS_UNSERVED | MAIL_DELAYED,
	"{} has no master", "{} has a master again",
	"[No member of a server is serving](../troubleshooting.md#a-server-has-no-master).")

PROBLEM(members_awaited, AS_CRITICAL | AS_WARNING, NO_EFFECT,
	"{} waits for its members", "{} no longer waits for its members",
	"A new or restored server [waits for all its members](../backup.md#restore-the-directory), because a missing "
	"one may have mail. This is a warning while its master serves.",
	.if_critical = USERS_UNSERVED | MAIL_DELAYED | MAIL_UNKNOWN)

PROBLEM(handing_over, AS_NOTICE, NO_EFFECT,
	"{} is changing its master", "{} has changed its master",
	"A master's successor is about to serve. After 2 s this becomes `no_master`.")

PROBLEM(master_relieved, AS_NOTICE | AS_WARNING, NO_EFFECT,
	"The master of {} was replaced", "The master of {} has not been replaced again",
	"The role has [moved automatically](status.md#when-the-role-moves), and the former master's fault may "
	"remain. After the frontends' complaints this is a warning for 30 minutes, so that you get an alert.")

PROBLEM(too_few_copies, AS_CRITICAL, USERS_SOME | MAIL_DELAYED,
	"{} defers mail for lack of copies", "{} has enough copies again",
	"Mail is deferred, because fewer than `min_copies` members are in sync.")

PROBLEM(member_down, AS_WARNING, NO_EFFECT,
	"Member {} is down", "Member {} is back",
	"A member is down while another serves.",
	.symptom_of = OUTAGE_DAEMON)

PROBLEM(member_exited, AS_WARNING, NO_EFFECT,
	"Member {} has exited", "Member {} is back",
	"A member is down, and has reported why it exited.")

PROBLEM(member_not_following, AS_WARNING, NO_EFFECT,
	"Member {} does not replicate", "Member {} replicates again",
	"A member runs but [does not replicate](../troubleshooting.md#a-member-stays-behind), or lacks a partition.",
	.recovery_of = OUTAGE_DAEMON)

PROBLEM(member_too_old, AS_WARNING, NO_EFFECT,
	"Member {} is too old to replicate", "Member {} is no longer too old",
	"A member runs but [does not replicate](../troubleshooting.md#a-member-stays-behind), because its release "
	"cannot read the server's format level.")

PROBLEM(member_behind, AS_WARNING, NO_EFFECT,
	"Member {} is not in sync yet", "Member {} is in sync",
	"A member is starting, catching up or receiving its old mail. A remote member's lag is not reported.",
	.recovery_of = OUTAGE_DAEMON)

PROBLEM(cyrus_member_silent, AS_WARNING, USERS_UNKNOWN,
	"Cyrus member {} does not report", "Cyrus member {} reports again",
	"A member of a [Cyrus pair that fails over automatically](cyrus.md#a-pair-of-cyrus-backends) does not report "
	"that it acts in its role. Its keepalived has stopped, or `cyrus-member` fails.")

PROBLEM(member_slow, AS_WARNING, NO_EFFECT,
	"Member {} is slow", "Member {} is no longer slow",
	"A member's disk, process or network is [much slower than its "
	"partners'](cluster.md#slow-and-flapping-members).")

PROBLEM(member_flapping, AS_WARNING, NO_EFFECT,
	"Member {} keeps dropping out of sync", "Member {} is stable again",
	"A member has recently dropped out of sync three times, without a restart.")

PROBLEM(histories_differ, AS_CRITICAL, MAIL_AT_RISK,
	"Member {} has changes that its master lacks", "Member {} agrees with its master again",
	"A member has entries that its master lacks, and is [not in "
	"sync](../troubleshooting.md#a-member-stays-behind) until they are salvaged.")

PROBLEM(partitions_differ, AS_WARNING, NO_EFFECT,
	"The partitions of {} differ from its master's", "The partitions of {} match its master's",
	"A member has a different number of `writers`, or more partitions than its master, so a failover would leave "
	"no second copy.")

PROBLEM(backend_not_ready, AS_WARNING, USERS_PERHAPS,
	"Member {} is not ready", "Member {} is ready",
	"A backend that has run for 10 s is [not ready](status.md#readyz).",
	.recovery_of = OUTAGE_DAEMON)

PROBLEM(server_awaited, AS_WARNING, USERS_UNKNOWN | MAIL_DELAYED,
	"{} has not reported to the directory", "{} has reported to the directory",
	"A server has not yet [reported its mailboxes](mupdate.md#after-a-restore), or reconnected to a restarted "
	"mupdate server.")

PROBLEM(server_forgotten, AS_NOTICE, MAIL_UNKNOWN,
	"{} was forgotten", "{} is no longer listed as forgotten",
	"`roost server forget` has given up this server, and no member runs.")

PROBLEM(mailbox_conflict, AS_WARNING, USERS_SOME,
	"{} has mailboxes that another server has", "{} has no conflicting mailboxes",
	"Two servers have [the same mailbox](mupdate.md#conflicts).")

PROBLEM(changes_stuck, AS_WARNING, USERS_PERHAPS | MAIL_DELAYED,
	"{} cannot apply a rename, deletion or move", "{} applies changes again",
	"A master has failed for a minute to apply a rename, deletion or move.")

PROBLEM(xfer_unfinished, AS_WARNING, USERS_PERHAPS,
	"{} has an unfinished XFER", "{} has no unfinished XFER",
	"An [XFER from Cyrus](cyrus.md#the-end-of-an-xfer) has left invisible mailboxes.")

PROBLEM(format_held, AS_NOTICE, NO_EFFECT,
	"{} keeps an older format level", "{} no longer waits for an upgrade",
	"An upgrade is not finished, so a server does not raise its format level. The text names the members that it "
	"waits for.")

PROBLEM(deleteright_unset, AS_NOTICE, NO_EFFECT,
	"deleteright is not set as in Cyrus", "deleteright is set",
	"The cluster has a Cyrus backend, and a Roost backend has no [`deleteright`](mailboxes.md#access-rights).")
