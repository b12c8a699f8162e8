/* plan_steps.c - opens the site for each step of a command, applies the step, and undoes one that has failed. */
#include "plan_steps.h"

#include <stdio.h>

#include "settings_trial.h"
#include "setup_apply.h"
#include "site_hosts.h"

#define MAX_PLAN_STEPS 16

static bool apply_step(struct setup *s, struct fault *why)
{
	if (!setup_plan_settle(s, why))
		return false;
	if (s->is_files_only)
		return setup_write_folders(s, why) != NULL;
	return settings_trial_apply(s, why);
}

/* A change that was not published is undone, so that it neither blocks this host nor surprises the next operator. */
static enum step_result run_step(struct setup *s, plan_step_fn *fn, const void *request, struct fault *why)
{
	enum step_result result;
	json_t *before, *after;
	uint64_t serial;

	if (!setup_open(s, why) || !setup_plan_read(s, why) || !site_check_exists(s, why) ||
	    (before = plan_files_read(s, why)) == NULL)
		return STEP_FAILED;
	serial = plan_serial(s);
	if (s->revision != NULL && plan_files_find_edit(json_object_get(s->revision, "files"), before) != NULL) {
		(void)printf("%s has changes that were not published; applying them first\n", s->dir);
		s->awaits_nothing = s->lacks_directory;
		result = STEP_APPLY;
	} else {
		result = fn(s, request, why);
	}
	if (result > STEP_DONE && !apply_step(s, why))
		result = STEP_FAILED;
	if (result == STEP_FAILED && plan_serial(s) == serial && (after = plan_files_read(s, NULL)) != NULL)
		(void)plan_files_merge(s, after, before, &(const char *){ NULL }, NULL);
	return result;
}

bool plan_steps_run(const struct setup *options, plan_step_fn *fn, const void *request, struct fault *why)
{
	for (int i = 0; i < MAX_PLAN_STEPS; i++) {
		struct setup s = *options;
		const enum step_result result = run_step(&s, fn, request, why);

		setup_close(&s);
		if (result != STEP_APPLY)
			return result != STEP_FAILED;
	}
	return fault_set(why, FAULT_TRANSIENT,
	                 "the hosts keep changing; see `roost host list`, and repeat this command");
}
