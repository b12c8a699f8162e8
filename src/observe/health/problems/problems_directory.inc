/* problems_directory.inc - the problems of the mupdate servers and etcd. See problem_kind.h. */

PROBLEM(mupdate_down, AS_WARNING, USERS_PERHAPS,
	"The mupdate server is down", "The mupdate server is back",
	"The mupdate server is down. There is no failover, and no mailbox can be created.",
	.symptom_of = OUTAGE_DIRECTORY)

PROBLEM(etcd_unreachable, AS_WARNING, USERS_PERHAPS,
	"The mupdate server cannot reach etcd", "The mupdate server reaches etcd again",
	"The mupdate server reaches no majority of etcd. There is no failover, and no mailbox can be created.")

PROBLEM(etcd_refuses_writes, AS_WARNING, USERS_PERHAPS,
	"etcd refuses writes", "etcd accepts writes again",
	"etcd has an alarm, or has refused the last heartbeat, or a change within 5 minutes.")

PROBLEM(etcd_member_down, AS_WARNING, NO_EFFECT,
	"A member of etcd is down", "The member of etcd is back",
	"etcd is down on one of three hosts. If nothing runs on that host, only the host is reported.")

PROBLEM(mupdate_spare_down, AS_WARNING, NO_EFFECT,
	"A spare mupdate server is down", "The spare mupdate server is back",
	"The mupdate server is down on one of three hosts. If nothing runs on that host, only the host is reported.")

PROBLEM(etcd_nearly_full, AS_WARNING, NO_EFFECT,
	"etcd is nearly full", "etcd has room again",
	"A member of [etcd](mupdate.md#etcd) has used 80% of its quota.")

PROBLEM(mupdate_unreachable, AS_WARNING, USERS_PERHAPS,
	"{} is not connected to the directory", "{} is connected to the directory again",
	"The mupdate server runs, but this daemon is not connected to it. For a replica, the first 2 s may show as "
	"`member_down`.",
	.recovery_of = OUTAGE_DAEMON)

PROBLEM(single_mupdate_address, AS_WARNING, NO_EFFECT,
	"{} knows only one mupdate server", "{} knows several mupdate servers",
	"This daemon's running configuration names only one of several mupdate servers. Install its host's folder "
	"and reload it.")

PROBLEM(conversion_pending, AS_WARNING, NO_EFFECT,
	"The directory is not in etcd yet", "The directory is in etcd",
	"[The conversion](../cluster.md#convert-a-single-mupdate-server) to three mupdate servers is not finished.")
