/* plan_steps.h - runs a command that changes a running site in one or more steps.
 *
 * A step reads the current plan, decides the next change from it and from the cluster's state, and waits until the
 * hosts have applied it. A command keeps nothing between its steps, so a repeated one continues where it has stopped.
 */
#ifndef ROOST_CLI_SETUP_PLAN_STEPS_H
#define ROOST_CLI_SETUP_PLAN_STEPS_H

#include "setup_private.h"

enum step_result {
	STEP_FAILED,
	STEP_DONE,       /* nothing is left to apply */
	STEP_APPLY,      /* apply the plan, and decide again */
	STEP_APPLY_LAST, /* apply it, and end */
};

/* S has the turn, and the latest plan. The function changes S, or the files of the setup directory. */
typedef enum step_result plan_step_fn(struct setup *s, const void *request, struct fault *why);

static inline enum step_result step_if(bool ok, enum step_result result)
{
	return ok ? result : STEP_FAILED;
}

/* Call FN, each time with a new copy of OPTIONS, until it has finished or failed. */
bool plan_steps_run(const struct setup *options, plan_step_fn *fn, const void *request, struct fault *why);

#endif
