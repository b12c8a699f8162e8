/* settings_change.c - the steps (plan_steps.h) that change the settings of a running site, and the same change for a
 * directory whose folders the operator installs. */
#include "settings_change.h"

#include <stdio.h>
#include <string.h>

#include "local_edits.h"
#include "plan_steps.h"
#include "program_clamav.h"
#include "program_settings.h"
#include "settings_trial.h"
#include "settings_view.h"
#include "setup_apply.h"
#include "site_files.h"
#include "site_hosts.h"

struct change_run;
/* Change S->settings. STEP_DONE: there is nothing to change. STEP_APPLY: a further trial follows. */
typedef enum step_result settings_edit_fn(struct setup *s, struct change_run *run, struct fault *why);

/* What one command remembers between its steps. */
struct change_run {
	settings_edit_fn *edit;
	const struct settings_request *request; /* NULL: it adopts edits */
	bool adopts_own_edits, has_adopted, is_partial, limits_postfix_first;
	uint64_t awaited_trial;      /* another command's, which this one has applied first */
	uint64_t trial;              /* its own; 0: it has changed nothing */
	const struct fault *failure; /* of applying that; NULL: none */
};

static bool publish_without_applying(struct setup *s, struct fault *why)
{
	settings_view_install(s);
	return s->revision == NULL || plan_publish(s, plan_summary(s), why);
}

/* Another command's change must have reached all hosts, or been undone, before it becomes the state to return to. */
static enum step_result step_change(struct setup *s, const void *request, struct fault *why)
{
	struct change_run *run = *(struct change_run *const *)request;
	const uint64_t pending = settings_trial_id(s);
	enum step_result result;

	if (pending != 0 && pending != run->awaited_trial) {
		(void)printf("Applying an earlier change of the settings first.\n");
		run->awaited_trial = pending;
		return STEP_APPLY;
	}
	if (!site_settings_read(s, why) || !local_edits_record(s, why))
		return STEP_FAILED;
	result = run->edit(s, run, why);
	if (result == STEP_FAILED || result == STEP_DONE)
		return result;
	run->is_partial = result == STEP_APPLY;
	run->trial = settings_trial_begin(s, why);
	return step_if(run->trial != 0 && site_settings_write(s, why), STEP_APPLY_LAST);
}

/* A host that has failed may have undone the trial already. This host then applies the earlier settings too. */
static enum step_result step_conclude(struct setup *s, const void *request, struct fault *why)
{
	const struct change_run *run = *(struct change_run *const *)request;

	if (settings_trial_id(s) == run->trial && run->failure != NULL) {
		(void)printf("Returning to the earlier settings.\n");
		return step_if(settings_trial_undo(s, run->failure->what, why), STEP_APPLY);
	}
	if (settings_trial_failure(s, run->trial) != NULL)
		return s->revision != NULL && !host_has_applied(s) ? STEP_APPLY : STEP_DONE;
	if (run->failure != NULL) {
		*why = *run->failure;
		return STEP_FAILED;
	}
	if (settings_trial_id(s) == run->trial && !settings_trial_confirm(s, why))
		return STEP_FAILED;
	return step_if(local_edits_record(s, why) && publish_without_applying(s, why), STEP_DONE);
}

/* A host that could not apply the change may fail to return too, as with a full disk. It follows later. */
static bool conclude_trial(const struct setup *options, struct change_run *run, struct fault *why)
{
	const bool is_applied = plan_steps_run(options, step_conclude, &run, why);
	struct setup s = *options;
	const char *cause = settings_trial_failure(&s, run->trial);

	if (cause != NULL && !is_applied)
		(void)printf("warning: not all hosts have returned to the earlier settings: %s\n", why->what);
	if (cause != NULL)
		(void)fault_set(why, FAULT_OPERATOR, "the change was undone, because %s", cause);
	setup_close(&s);
	return is_applied && cause == NULL;
}

static bool run_trials(const struct setup *options, struct change_run *run, struct fault *why)
{
	do {
		struct fault failure;

		run->trial = 0;
		run->is_partial = false;
		run->failure = plan_steps_run(options, step_change, &run, &failure) ? NULL : &failure;
		if (run->trial == 0 && run->failure != NULL) {
			*why = failure;
			return false;
		}
		if (run->trial != 0 && !conclude_trial(options, run, why))
			return false;
	} while (run->is_partial);
	return true;
}

/* Edits that all hosts have are adopted first, because they would win over the change. A repeated command applies the
 * settings again, which completes an interrupted one. */
static enum step_result edit_by_request(struct setup *s, struct change_run *run, struct fault *why)
{
	const bool had_scanner = clamav_is_planned(s);
	struct site_settings *first;

	if (!settings_request_put(s, run->request, &first, why) || !settings_check_hosts(s, why))
		return STEP_FAILED;
	if (!had_scanner && clamav_is_planned(s) && !clamav_check_hosts(s, why))
		return STEP_FAILED;
	if (s->starts_hosts && !run->has_adopted && settings_request_meets_edits(s, run->request)) {
		struct site_settings *changed = s->settings;

		run->has_adopted = true;
		if (!site_settings_read(s, why))
			return STEP_FAILED;
		if (edits_adopt(s, NULL) > 0)
			return STEP_APPLY;
		s->settings = changed;
	}
	if (!settings_request_check_edits(s, run->request, why))
		return STEP_FAILED;
	if (first == NULL)
		return STEP_APPLY_LAST;
	s->settings = first;
	run->limits_postfix_first = true;
	return STEP_APPLY;
}

/* A host may have been edited since its last report. */
static enum step_result step_report(struct setup *s, const void *request, struct fault *why)
{
	if (!site_settings_read(s, why))
		return STEP_FAILED;
	settings_request_print(s, request);
	if (!settings_request_check_edits(s, request, why))
		return step_if(fault_context(why, "this is not in force on all hosts"), STEP_FAILED);
	return STEP_DONE;
}

static bool write_changed_folders(struct setup *s, const struct settings_request *r, struct fault *why)
{
	const struct setup_folder *folders;

	if (!site_settings_read(s, why) || !settings_request_put(s, r, &(struct site_settings *){ NULL }, why))
		return false;
	if (!settings_request_check_edits(s, r, why) || !site_settings_write(s, why))
		return false;
	folders = setup_write_folders(s, why);
	if (folders == NULL)
		return false;
	settings_request_print(s, r);
	setup_print_install_steps(s, folders);
	return true;
}

static bool change_files_only(struct setup *s, const struct settings_request *r, struct fault *why)
{
	json_t *before = plan_files_read(s, why), *after;

	if (before == NULL || !setup_plan_settle(s, why))
		return false;
	if (write_changed_folders(s, r, why)) {
		site_files_delete_unused(s);
		return true;
	}
	after = plan_files_read(s, NULL);
	if (after != NULL)
		(void)plan_files_merge(s, after, before, &(const char *){ NULL }, NULL);
	return false;
}

bool settings_change(const struct setup *options, const struct settings_request *r, struct fault *why)
{
	struct change_run run = { .edit = edit_by_request, .request = r };
	struct setup s = *options;
	bool ok = setup_lock_site(&s, s.wait_s, why) && setup_plan_read(&s, why);
	const bool is_files_only = r->is_files_only || s.domain == NULL;

	if (ok && is_files_only)
		ok = change_files_only(&s, r, why);
	else if (ok)
		ok = setup_can_start(&s, why) ||
		     fault_set(why, why->kind, "%s, or add --files-only", arena_str(&s.arena, bytes_of(why->what)));
	setup_close(&s);
	if (!ok || is_files_only)
		return ok;
	if (run_trials(options, &run, why))
		return plan_steps_run(options, step_report, r, why);
	if (run.limits_postfix_first)
		(void)printf("warning: Postfix may have the lower limit already; `roost config unset " POSTFIX_SIZE_KEY
		             "` removes it\n");
	return false;
}

static enum step_result edit_by_adoption(struct setup *s, struct change_run *run, struct fault *why)
{
	const char *own = local_edits_own_host(s);

	if (run->adopts_own_edits && own == NULL)
		return step_if(fault_set(why, FAULT_CLIENT, "run this on one of the site's hosts"), STEP_FAILED);
	if (local_edits_of_site(s, false)->first == NULL)
		return STEP_DONE;
	if (!settings_check_hosts(s, why))
		return STEP_FAILED;
	return edits_adopt(s, run->adopts_own_edits ? own : NULL) > 0 ? STEP_APPLY_LAST : STEP_DONE;
}

static void print_remaining_edits(const struct setup *options)
{
	struct setup s = *options;

	if (setup_plan_read(&s, NULL) && site_settings_read(&s, NULL))
		edits_print_remaining(&s, stdout);
	setup_close(&s);
}

bool settings_adopt_own_edits(const struct setup *options, struct fault *why)
{
	struct change_run run = { .edit = edit_by_adoption, .adopts_own_edits = true };

	if (!run_trials(options, &run, why))
		return false;
	if (run.trial == 0)
		(void)printf("This host has no edit that can become a setting.\n");
	print_remaining_edits(options);
	return true;
}

/* Without edits, this needs neither the turn nor the directory. */
static bool has_site_edits(const struct setup *options)
{
	struct setup s = *options;
	bool has_edits = false;

	if (setup_lock_site(&s, s.wait_s, &(struct fault){ 0 }) && plan_revision_read(&s, NULL)) {
		if (plan_own_host(&s) != NULL)
			(void)plan_pull(&s, &(struct fault){ 0 });
		if (setup_plan_read(&s, NULL) && site_settings_read(&s, NULL))
			has_edits = local_edits_of_site(&s, true)->first != NULL;
	}
	setup_close(&s);
	return has_edits;
}

void settings_adopt_agreed_edits(const struct setup *options)
{
	struct change_run run = { .edit = edit_by_adoption };
	const struct setup adopting = { .arena.is_secret = true,
		                        .dir = SETUP_SITE_DIR,
		                        .conflict = SETUP_KEEP,
		                        .days = SETUP_DAYS,
		                        .wait_s = options->wait_s,
		                        .starts_hosts = true,
		                        .changes_hosts = true,
		                        .changes_settings = true };
	struct fault why;

	if (!has_site_edits(&adopting))
		return;
	if (!run_trials(&adopting, &run, &why))
		(void)printf("\nwarning: no edit was adopted: %s\n", why.what);
	print_remaining_edits(&adopting);
}
