/* role_forgetting.c - the job with which a backend or frontend answers the directory's rounds (forgetting.h). */
#include "forgetting.h"
#include "registry.h"
#include "role_private.h"
#include "runner.h"
#include "user_name.h"

#define ANSWER_RETRY_MS 2000

extern struct runner_job forgetting_job;

/* It belongs to T. */
static struct bytes answering_name(struct registry_txn *t)
{
	const struct role *r = forgetting_job.arg;
	struct buffer name = { 0 };

	if (r->class->kind == ROSTER_MEMBER)
		user_name_lower(bytes_of(config_string(r->config, "servername")), &name);
	buffer_add_u8(&name, '/');
	buffer_add(&name, bytes_of(config_string(r->config, "member")));
	return bytes_of(registry_adopt(t, &name));
}

/* MASTER is NULL unless this daemon is one. */
static bool write_round_answer(void *master, struct registry_txn *t, struct fault *why)
{
	forgetting_answer(t, forgetting_job.config, answering_name(t), master != NULL);
	return true;
}

static void answer_round(struct runner_job *job)
{
	struct role *r = job->arg;
	struct role_backup_state state = { 0 };
	struct registry_txn *t;
	const json_t *answer;
	bool is_due;

	if (role_is_draining(r))
		return;
	t = registry_read();
	answer = registry_peek(t, FORGETTING_ANSWER_RECORDS, answering_name(t));
	is_due = !bytes_equal_str(json_get_bytes(answer, "round"), forgetting_round(t));
	if (is_due && r->class->backup_state != NULL)
		state = r->class->backup_state(r->arg, t);
	registry_end(&t);
	if (!is_due)
		return;
	if (!state.is_master || state.is_settled)
		runner_update(job, write_round_answer, NULL, state.is_master ? r : NULL);
	else
		runner_fail(job, NULL);
}

struct runner_job forgetting_job = {
	.name = "forgetting",
	.processes = RUNS_IN_BACKEND | RUNS_IN_FRONTEND,
	.run = answer_round,
	.on_records = { FORGETTING_RECORDS "round" },
	.retry_ms = ANSWER_RETRY_MS,
};
