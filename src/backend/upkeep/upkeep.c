/* upkeep.c - the timer of background work, on the first shard's loop. */
#include "upkeep.h"

#include <string.h>

static void schedule_upkeep(void *arg)
{
	struct upkeep *u = arg;
	const uint64_t ms = u->timer == NULL || u->is_running ? 0 : u->pause_ms(u->backend);

	if (ms > 0)
		timer_start(u->timer, ms, 0);
}

static void run_upkeep(void *arg)
{
	struct upkeep *u = arg;

	u->run(u->backend, &u->task);
}

static void end_upkeep(void *arg)
{
	struct upkeep *u = arg;

	mail_task_fini(&u->task);
	u->is_running = false;
	schedule_upkeep(u);
}

static void begin_upkeep(void *arg)
{
	struct upkeep *u = arg;

	if (!backend_may_serve(u->backend)) {
		schedule_upkeep(u);
		return;
	}
	memset(&u->task, 0, sizeof(u->task));
	mail_task_init(&u->task, &u->backend->shards[0], BYTES_NONE, u->via, "");
	u->is_running = true;
	mail_task_start(&u->task, run_upkeep, end_upkeep, u);
}

static void arm_upkeep(void *arg)
{
	struct upkeep *u = arg;

	u->timer = timer_new(loop_current(), begin_upkeep, u);
	schedule_upkeep(u);
}

static void disarm_upkeep(void *arg)
{
	struct upkeep *u = arg;

	timer_free(&u->timer);
	if (u->is_running)
		atomic_store(&u->task.is_abandoned, true);
}

void upkeep_start(struct upkeep *u, struct backend *b)
{
	u->backend = b;
	loop_post(b->shards[0].loop, arm_upkeep, u);
}

void upkeep_wake(struct upkeep *u)
{
	if (u->backend != NULL)
		loop_post(u->backend->shards[0].loop, schedule_upkeep, u);
}

void upkeep_stop(struct upkeep *u)
{
	if (u->backend != NULL)
		loop_post(u->backend->shards[0].loop, disarm_upkeep, u);
}
