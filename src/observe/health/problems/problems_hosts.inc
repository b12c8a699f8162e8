/* problems_hosts.inc - the problems of a site's hosts. See problem_kind.h. */

PROBLEM(host_down, AS_WARNING, NO_EFFECT,
	"Host {} is down", "Host {} is back",
	"None of the host's daemons is up, or known to a new directory. See [what to do](../lost-host.md).",
	.begins_outage_of = OUTAGE_HOST)

PROBLEM(host_silent, AS_WARNING, USERS_UNKNOWN | MAIL_UNKNOWN,
	"Host {} does not answer", "Host {} answers again",
	"None of the host's daemons sends its status, although the directory has not missed all of them. This replaces "
	"their warnings. If the host is lost, it becomes `host_down` within seconds.",
	.recovery_of = OUTAGE_HOST)

PROBLEM(host_awaited, AS_WARNING, NO_EFFECT,
	"Host {} waits for its invitation", "Host {} has joined",
	"The host is in the plan, but has not joined yet, and none of its daemons runs.",
	.begins_outage_of = OUTAGE_HOST)

PROBLEM(host_not_joined, AS_WARNING, NO_EFFECT,
	"Host {} has not finished joining", "Host {} has joined",
	"The host has not joined yet, although one of its daemons runs.",
	.recovery_of = OUTAGE_HOST)

PROBLEM(host_maintenance, AS_NOTICE, NO_EFFECT,
	"Host {} is in maintenance", "Host {} is back in service",
	"`roost host maintenance` has taken the host out of service, or it has shut down within the last ten minutes.")

PROBLEM(host_maintenance_overdue, AS_WARNING, NO_EFFECT,
	"Host {} is still in maintenance", "Host {} is back in service",
	"The host has been in maintenance for four hours without a change of the plan.")

PROBLEM(host_applying, AS_WARNING | AS_NOTICE, NO_EFFECT,
	"Host {} is applying a change", "Host {} has applied the change",
	"The host has not applied the current plan yet. This is a warning while one of its daemons is down, starting or "
	"catching up, and then replaces those warnings. After five minutes without progress, it becomes `host_behind`.",
	.recovery_of = OUTAGE_HOST)

PROBLEM(host_plan_failed, AS_WARNING, NO_EFFECT,
	"Host {} cannot apply the site's plan", "Host {} follows the site's plan again",
	"The host reports an error in applying the current plan.")

PROBLEM(host_behind, AS_WARNING, NO_EFFECT,
	"Host {} has not applied the site's plan", "Host {} has applied the site's plan",
	"The host has not applied the current plan, five minutes after it was last changed or applied anywhere. This "
	"is not reported while the directory is down.",
	.recovery_of = OUTAGE_HOST)

PROBLEM(host_lacks_frontend, AS_WARNING, USERS_PERHAPS,
	"The frontend of host {} is not connected", "The frontend of host {} is connected",
	"The directory does not know the host's frontend.",
	.recovery_of = OUTAGE_HOST)

PROBLEM(host_lacks_certificate, AS_WARNING, USERS_PERHAPS,
	"Host {} lacks the public certificate", "Host {} has the public certificate",
	"The host lacks a certificate for `public_name` that another host has.",
	.recovery_of = OUTAGE_HOST)

PROBLEM(host_lacks_backups, AS_WARNING, NO_EFFECT,
	"Host {} lacks a backup", "Host {} has its backups",
	"The host has no local backup yet of one of its servers.",
	.recovery_of = OUTAGE_HOST)

PROBLEM(service_address_unheld, AS_CRITICAL, USERS_UNKNOWN,
	"No host has the service address", "A host has the service address again",
	"No frontend that answers is on a host with [the service address](balancers.md#which-host-holds-it), so clients "
	"cannot connect to the public name. A host gives the address up if it reaches no majority of the hosts. Other "
	"sites still deliver to the hosts' own names.")
