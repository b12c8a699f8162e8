/* site_move_steps.c - the steps (plan_steps.h) of `roost setup move`.
 *
 * The first step makes all hosts accept both the old and the new names, and only the second lets them use the new ones.
 * A third drops the old names, if the operator asks for that. */
#include <stdio.h>
#include <string.h>

#include "plan_steps.h"
#include "setup_apply.h"
#include "setup_mx.h"
#include "site_hosts.h"
#include "site_move.h"
#include "site_settings.h"
#include "words.h"

static bool has_former_names(struct setup *s, const char *names)
{
	return bytes_equal_str(bytes_of(site_settings_value(s, "former_mx_hosts")), names);
}

static bool set_former_names(struct setup *s, const char *names, struct fault *why)
{
	return site_settings_set(s, "former_mx_hosts", names[0] != '\0' ? names : NULL, why);
}

static enum step_result step_to_accept_names(struct setup *s, const struct site_move_target *t, struct fault *why)
{
	(void)printf("Preparing the hosts for %s.\n", t->public_name);
	if (!setup_plan_add(s, "public-name", t->public_name, why))
		return STEP_FAILED;
	return step_if(set_former_names(s, t->former_names, why), STEP_APPLY);
}

/* The domain is written last, because a repeated command needs the earlier one to find the names that must move. */
static enum step_result step_to_use_names(struct setup *s, const struct site_move_target *t, struct fault *why)
{
	(void)printf("Moving the site to %s.\n", t->domain);
	site_move_set_names(s, t);
	if (!host_table_write(s, why) || !setup_plan_write(s, why))
		return STEP_FAILED;
	return step_if(site_settings_set(s, "site_domain", t->domain, why), STEP_APPLY);
}

static const char *former_names_outside(struct setup *s, const struct site_move_target *t, const char *domain)
{
	const char *kept = "";
	struct bytes word;

	for (struct bytes rest = bytes_of(t->former_names); words_next(&rest, &word);) {
		const char *name = arena_str(&s->arena, word);

		if (!setup_name_is_in(name, domain, t->domain))
			kept = arena_printf(&s->arena, "%s%s%s", kept, kept[0] != '\0' ? " " : "", name);
	}
	return kept;
}

/* STEP_DONE: no name in DOMAIN is left. */
static enum step_result step_to_drop_names(struct setup *s, const struct site_move_request *r,
                                           const struct site_move_target *t, const char *domain, struct fault *why)
{
	const char *former = former_names_outside(s, t, domain);
	struct setup_list kept = { 0 };

	for (size_t i = 0; i < s->public_names.count; i++) {
		if (!setup_name_is_in(s->public_names.at[i], domain, t->domain))
			kept.at[kept.count++] = s->public_names.at[i];
	}
	if (kept.count == s->public_names.count && has_former_names(s, former))
		return STEP_DONE;
	if (!site_move_check_drop(s, r, domain, why))
		return STEP_FAILED;
	(void)printf("Dropping the names in %s.\n", domain);
	s->public_names = kept;
	return step_if(set_former_names(s, former, why), STEP_APPLY);
}

static const char *choose_dropped_domain(struct setup *s, const struct site_move_request *r,
                                         const struct site_move_target *t, struct fault *why)
{
	const char *domain = setup_mail_domain(s, r->dropped_domain, why);

	if (domain == NULL) {
		(void)fault_context(why, "--drop");
		return NULL;
	}
	if (strcmp(domain, t->domain) == 0 || setup_name_is_in(t->public_name, domain, t->domain)) {
		(void)fault_set(why, FAULT_CLIENT, "the site uses %s, so it cannot drop that domain", domain);
		return NULL;
	}
	if (!site_move_is_complete(s, t)) {
		(void)fault_set(why, FAULT_CLIENT,
		                "the site still uses its earlier names; first run this command without --drop");
		return NULL;
	}
	return domain;
}

static bool report_move(struct setup *s, const struct site_move_target *t, const char *dropped, struct fault *why)
{
	const struct setup_folder *folders;

	site_move_print_advice(s, t, dropped);
	if (!s->is_files_only)
		return true;
	if (!setup_plan_settle(s, why) || (folders = setup_write_folders(s, why)) == NULL)
		return false;
	setup_print_install_steps(s, folders);
	return true;
}

struct site_move_run {
	const struct site_move_request *request;
	bool *has_applied; /* an earlier step of this command has applied the plan */
};

static enum step_result decide_move_step(struct setup *s, const struct site_move_request *r, bool has_applied,
                                         struct fault *why)
{
	const char *dropped = NULL;
	struct site_move_target t;

	if (!site_move_choose_names(s, r, &t, why))
		return STEP_FAILED;
	if (r->dropped_domain != NULL && (dropped = choose_dropped_domain(s, r, &t, why)) == NULL)
		return STEP_FAILED;
	if (!site_move_is_complete(s, &t)) {
		if (!site_move_check(s, r, &t, why))
			return STEP_FAILED;
		if (!has_applied || !setup_list_has(&s->public_names, t.public_name))
			return step_to_accept_names(s, &t, why);
		return step_to_use_names(s, &t, why);
	}
	if (dropped != NULL) {
		const enum step_result result = step_to_drop_names(s, r, &t, dropped, why);

		if (result != STEP_DONE)
			return result;
	}
	if (!has_applied) /* an interrupted command may have written the plan without applying it */
		return STEP_APPLY;
	return step_if(report_move(s, &t, dropped, why), STEP_DONE);
}

static enum step_result step_move(struct setup *s, const void *arg, struct fault *why)
{
	const struct site_move_run *run = arg;
	const enum step_result result = decide_move_step(s, run->request, *run->has_applied, why);

	*run->has_applied = true;
	return result;
}

bool site_move(const struct setup *options, const struct site_move_request *r, struct fault *why)
{
	bool has_applied = false;

	return plan_steps_run(options, step_move, &(struct site_move_run){ r, &has_applied }, why);
}
