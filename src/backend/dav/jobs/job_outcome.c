/* job_outcome.c - the outcome for each recipient is logged and counted like those of the outbox's other jobs. */
#include "job_pass.h"

#include <string.h>

#include "trace.h"

bool job_is_success(const char *state)
{
	return state[0] == '1' || state[0] == '2';
}

bool job_slot_waits(const struct job_run *r, const struct job_slot *s)
{
	return strcmp(s->states[r->pass->route], JOB_WAITS) == 0 &&
	       (r->pass->route == JOB_LOCAL || strcmp(s->states[JOB_LOCAL], JOB_BY_MAIL) == 0);
}

void job_settle(struct job_run *r, struct job_slot *s, const char *state)
{
	struct job_pass *p = r->pass;
	const struct job_label label = { p->route == JOB_LOCAL ? "itip" : "imip", r->job.id, p->task.user.names.user,
		                         trace_censor(s->recipient), state };

	if (strcmp(state, JOB_WAITS) == 0) {
		job_block(p, s->recipient);
		outbox_record_outcome(p->outbox, &label, ATTEMPT_LATER, &r->why);
		return;
	}
	s->states[p->route] = state;
	s->is_new = p->has_progress = true;
	if (strcmp(state, JOB_BY_MAIL) != 0 && strcmp(state, JOB_SKIPPED) != 0)
		outbox_record_outcome(p->outbox, &label, job_is_success(state) ? ATTEMPT_DONE : ATTEMPT_REFUSED,
		                      &r->why);
}
