/* job_outcome.c - the outcome for each recipient is logged and counted like those of the outbox's other jobs. */
#include "job_pass.h"

#include <string.h>

#include "log.h"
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

#define LOG_JOB_SLOT(r, s) \
	LOG_BYTES("job", (r)->job.id), LOG_STR("kind", (r)->pass->route == JOB_LOCAL ? "itip" : "imip"), \
		LOG_BYTES("user", (r)->pass->task.user.names.user), LOG_BYTES("to", trace_censor((s)->recipient))

void job_settle(struct job_run *r, struct job_slot *s, const char *state)
{
	const struct bytes why = trace_censor(bytes_of(r->why.what));
	struct job_pass *p = r->pass;

	if (strcmp(state, JOB_WAITS) == 0) {
		job_block(p, s->recipient);
		log_event(LOG_WARNING, "outbox.job.deferred", LOG_JOB_SLOT(r, s), LOG_BYTES("why", why));
		outbox_note_deferral(p->outbox, &r->why);
		return;
	}
	s->states[p->route] = state;
	s->is_new = p->has_progress = true;
	if (job_is_success(state)) {
		log_event(LOG_INFO, "outbox.job.done", LOG_JOB_SLOT(r, s));
		p->outbox->sent++;
	} else if (strcmp(state, JOB_BY_MAIL) != 0 && strcmp(state, JOB_SKIPPED) != 0) {
		log_event(LOG_WARNING, "outbox.job.failed", LOG_JOB_SLOT(r, s), LOG_STR("status", state),
		          LOG_BYTES("why", why));
		p->outbox->failed++;
	}
}
