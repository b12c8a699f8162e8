/* upkeep.h - background work of a master that runs as a task (mail_task.h), one run at a time. */
#ifndef ROOST_BACKEND_UPKEEP_UPKEEP_H
#define ROOST_BACKEND_UPKEEP_UPKEEP_H

#include "backend_private.h"
#include "mail_task.h"

/* It must outlive the loops. The caller sets the first three fields, and zeroes the rest. */
struct upkeep {
	const char *via; /* for the log */
	/* On the task's thread. It should end soon after the task is abandoned. */
	void (*run)(struct backend *b, struct mail_task *t);
	/* The time until the next run; 0: there is none before upkeep_wake(). On a loop. */
	uint64_t (*pause_ms)(const struct backend *b);

	/* Private. */
	struct backend *backend; /* NULL: it has not started */
	struct timer *timer;     /* NULL: it has stopped */
	struct mail_task task;
	bool is_running;
};

/* After the shards exist. A run that is due while the member is not the master is skipped. */
void upkeep_start(struct upkeep *u, struct backend *b);
/* Have the pause begin again, unless a run is under way. Any thread. */
void upkeep_wake(struct upkeep *u);
void upkeep_stop(struct upkeep *u);

#endif
