/* task_repair.c - client_repair() as a step. */
#include "task_repair.h"

struct body_repair {
	lsn_t body;
	bool is_repaired;
};

static void end_body_repair(struct client *c, bool is_repaired, void *step)
{
	struct mail_step *s = step;

	((struct body_repair *)s->arg)->is_repaired = is_repaired;
	mail_step_end(s, NULL);
}

static void start_body_repair(struct mail_step *s, const struct mail_user *u, mail_done_fn *done)
{
	client_repair(u->client, ((const struct body_repair *)s->arg)->body, end_body_repair, s);
}

bool task_repair_body(struct mail_task *t, lsn_t body)
{
	struct body_repair repair = { .body = body };
	struct mail_step step = { .start = start_body_repair, .arg = &repair };

	return mail_task_run(t, &(struct mail_step *){ &step }, 1) && repair.is_repaired;
}
