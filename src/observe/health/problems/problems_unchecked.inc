/* problems_unchecked.inc - the checks that could not be made. See problem_kind.h. */

PROBLEM(starting, AS_NOTICE, USERS_UNKNOWN | MAIL_UNKNOWN,
	"{} is starting", "{} has started",
	"The daemon that you asked is joining (up to 2 s), or a restarted mupdate server awaits the daemons (up to 6 "
	"s).")

PROBLEM(service_unchecked, AS_NOTICE, USERS_UNKNOWN,
	"{} has not checked a server yet", "{} has checked all servers",
	"No request or probe has ended yet at a new master. `roost status` waits up to 3.5 s for one.")

PROBLEM(mail_path_unproved, AS_NOTICE, MAIL_DELAYED,
	"The mail path of {} is being checked", "The mail path of {} has been checked",
	"A frontend's first probes are under way, or a failure is not confirmed yet.")

PROBLEM(cyrus_unchecked, AS_NOTICE, USERS_UNKNOWN,
	"Cyrus member {} was not checked", "Cyrus member {} has been checked",
	"The mupdate server has just started, lacks the member's address, or has its [checks](cyrus.md#health-checks) "
	"turned off.")

PROBLEM(login_process_slow, AS_NOTICE, USERS_UNKNOWN,
	"The login process of {} was not checked", "The login process of {} answers again",
	"A login process has not sent its status within half a second.")

PROBLEM(etcd_size_unknown, AS_NOTICE, NO_EFFECT,
	"The size of etcd is not known", "The size of etcd is known again",
	"etcd does not report its size and quota.")

PROBLEM(status_unreadable, AS_WARNING | AS_NOTICE, USERS_UNKNOWN | MAIL_UNKNOWN,
	"The status of {} cannot be read", "The status of {} can be read again",
	"A daemon is connected, but its `admin_listen` does not answer. This is a notice if a frontend or member has "
	"no `admin_listen`, or only its partner reaches it.")

PROBLEM(host_unchecked, AS_NOTICE, USERS_UNKNOWN,
	"Host {} was not checked", "Host {} has been checked",
	"A [host's](status.md#hosts) state is unknown.")
