/* role_jobs.c - the table of the recurring work that daemons share (runner.h). Each job's ARG is the role. */
#include "audit_event.h"
#include "role_private.h"
#include "role_sealing.h"
#include "runner.h"
#include "separation.h"

/* Jobs that no other code refers to have no header. */
extern struct runner_job forgetting_job;

struct runner_job *const role_jobs[] = {
	&forgetting_job, /* answers the directory's rounds of forgetting */
	&audit_job,      /* writes events to the audit log */
	&sealing_job,    /* encrypts the credentials in the registry */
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
