/* role_jobs.c - the table of the recurring work that daemons share (runner.h). Each job's ARG is the role. */
#include "audit_event.h"
#include "backup_agent.h"
#include "guess_counts.h"
#include "known_addresses.h"
#include "lesson_port.h"
#include "role_crashes.h"
#include "role_naming.h"
#include "role_private.h"
#include "role_sealing.h"
#include "role_settings.h"
#include "runner.h"
#include "sent_counts.h"
#include "separation.h"

/* Jobs that no other code refers to have no header. */
extern struct runner_job forgetting_job;
extern struct runner_job recheck_requests_job;

struct runner_job *const role_jobs[] = {
	&naming_job,           /* publishes and compares the naming rules */
	&settings_job,         /* computes the digests of the settings */
	&forgetting_job,       /* answers the directory's rounds of forgetting */
	&audit_job,            /* writes events to the audit log */
	&backup_agent_job,     /* schedules, starts and records backups */
	&crashes_job,          /* shares crashes, and applies those of others */
	&lesson_token_job,     /* announces the host's spam filter */
	&guess_counts_job,     /* shares the counts of wrong passwords */
	&known_addresses_job,  /* stores the addresses from which users log in */
	&sent_counts_job,      /* shares the counts of recipients */
	&recheck_requests_job, /* asks frontends to keep looking up a user in LDAP or SQL */
	&sealing_job,          /* encrypts the credentials in the registry */
	NULL,
};

unsigned role_process(const struct role *r)
{
	if (r->class->kind != ROSTER_FRONTEND)
		return r->class->kind == ROSTER_MEMBER ? RUNS_IN_BACKEND : RUNS_IN_DIRECTORY;
	if (is_login_process(r->config))
		return RUNS_IN_LOGIN;
	return role_is_separated(r) ? RUNS_IN_FRONTEND : RUNS_IN_FRONTEND | RUNS_IN_LOGIN;
}
