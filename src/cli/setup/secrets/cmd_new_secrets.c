/* cmd_new_secrets.c - `roost setup new-secrets`: takes a site through the stages of a rotation (rotation.h). */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "clock.h"
#include "config_lines.h"
#include "plan_steps.h"
#include "restored_secrets.h"
#include "rotation_private.h"
#include "setup_apply.h"
#include "site_roles.h"
#include "thread.h"
#include "utc.h"

#define ROTATION_ID_LENGTH 16
#define REPETITION_S (7 * 86400) /* for so long, a repeated command belongs to the same rotation */
#define RENEWALS_IN_A_LIFETIME 3 /* as in ticket_store.c */
#define RENEWAL_MARGIN_S 5
#define MAX_WAITS 32

/* What this run of the command has done. A repeated one only waits again. */
struct rotation_run {
	bool begins_again;
	bool has_begun, has_awaited_tickets;
	bool has_waited; /* the last step has given up the turn, so the command decides again */
};

/* The guards. */

static bool check_site_can_rotate(struct setup *s, struct fault *why)
{
	if (s->roles != SETUP_ROLES_SEPARATE)
		return fault_set(why, FAULT_CLIENT,
		                 "the daemons of this site share one account; run `roost setup separate` first");
	if (s->revision == NULL && s->hosts.count > 1)
		return fault_set(why, FAULT_CLIENT,
		                 "the hosts share no plan; run `roost setup` and its invitations first");
	if (setup_exists(rotation_path(s, ROTATION_FILE)) && rotation_read(s) == NULL)
		return fault_set(why, FAULT_OPERATOR, "%s is damaged; copy it from another host",
		                 rotation_path(s, ROTATION_FILE));
	return true;
}

/* A mupdate server or etcd may be restarting. */
static const json_t *await_host_records(struct setup *s, struct fault *why)
{
	const uint64_t end = clock_mono_ms() + s->wait_s * 1000;
	const json_t *records;

	do {
		s->lacks_directory = false;
		if ((records = host_records_read(s)) != NULL)
			return records;
	} while (setup_pause_until(end));
	(void)fault_set(why, FAULT_TRANSIENT, "the directory cannot be reached; see `roost status`");
	return NULL;
}

/* A host that missed two stages could no longer log in, so every stage needs all of them. */
static bool check_host_takes_part(struct setup *s, const json_t *host, const json_t *records, struct fault *why)
{
	const char *name = json_get_text(host, "name");

	if (json_get_flag(host, "maintenance"))
		return fault_set(why, FAULT_CLIENT, "%s is in maintenance; run `roost host maintenance %s --end` first",
		                 name, name);
	if (host == plan_own_host(s))
		return true;
	if (host_record_of(records, host) == NULL)
		return fault_set(
			why, FAULT_CLIENT,
			"%s has not joined, or does not follow the plan; invite or remove it, and repeat this command",
			name);
	if (!host_answers(s, name))
		return fault_set(
			why, FAULT_TRANSIENT,
			"%s does not answer, and would be locked out; start, replace or remove it, and repeat this "
			"command",
			name);
	return true;
}

static bool check_all_hosts(struct setup *s, bool *are_current_r, struct fault *why)
{
	const json_t *records = await_host_records(s, why), *host;
	size_t i;

	*are_current_r = true;
	if (records == NULL)
		return false;
	json_array_foreach (json_object_get(plan_summary(s), "hosts"), i, host) {
		if (!check_host_takes_part(s, host, records, why))
			return false;
		if (host != plan_own_host(s) &&
		    json_get_number(host_record_of(records, host), "serial") < plan_serial(s))
			*are_current_r = false;
	}
	return true;
}

/* Earlier releases cannot read an account with two passwords. */
static bool check_releases(struct setup *s, struct fault *why)
{
	for (size_t i = 0; i < s->hosts.count; i++) {
		if (!roles_ask_host(s, s->hosts.at[i], "knows_second_passwords", true, &(bool){ true }, why))
			return false;
	}
	return true;
}

/* The stages. */

static uint64_t count_retired_hosts(const struct setup *s)
{
	return json_array_size(json_object_get(s->host_table, "retired"));
}

static enum step_result enter_stage(struct setup *s, json_t *state, enum rotation_stage stage, struct fault *why)
{
	static const char *const purposes[] = {
		[ROTATION_OFFERED] = "each host gets a new key for the plan",
		[ROTATION_ACCEPTED] = "all hosts accept the new secrets beside the old ones",
		[ROTATION_SWITCHED] = "all hosts use the new secrets",
		[ROTATION_DROPPED] = "all hosts refuse the old secrets",
	};

	(void)printf("\nStage %d of %d: %s\n", (int)stage, (int)ROTATION_DROPPED, purposes[stage]);
	(void)fflush(stdout);
	return step_if(rotation_write(s, state, stage, why), STEP_APPLY);
}

static enum step_result begin_rotation(struct setup *s, struct rotation_run *run, struct fault *why)
{
	json_t *state = setup_keep_json(s, json_object());
	const char *id = rotation_random_key(s, why);

	if (id == NULL || !check_releases(s, why))
		return STEP_FAILED;
	registry_set_text(state, "id", bytes_make(id, ROTATION_ID_LENGTH));
	registry_set_number(state, "began", (uint64_t)clock_wall_s());
	registry_set_number(state, "retired", count_retired_hosts(s));
	if (!plan_key_offer(s, state, why))
		return STEP_FAILED;
	run->has_begun = true;
	return enter_stage(s, state, ROTATION_OFFERED, why);
}

static uint64_t ticket_lifetime_s(struct setup *s, const char *path)
{
	struct config *frontend = config_examine(path, &(struct fault){ 0 });
	const uint64_t lifetime = frontend != NULL ? config_number(frontend, "ticket_lifetime_s") : 0;

	config_free(&frontend);
	return lifetime;
}

/* A session would end if it still had a ticket of the old key. */
static enum step_result await_new_tickets(struct setup *s, struct rotation_run *run)
{
	uint64_t wait_s = ticket_lifetime_s(s, INSTALLED_DIR "/frontend.conf");

	if (wait_s == 0) /* this host has no frontend */
		wait_s = ticket_lifetime_s(s, arena_printf(&s->arena, "%s/hosts/%s/frontend.conf", s->dir,
		                                           s->frontends.at[0]));
	wait_s = wait_s / RENEWALS_IN_A_LIFETIME + RENEWAL_MARGIN_S;
	(void)printf("\nWaiting %" PRIu64 " seconds, until the open sessions have new tickets\n", wait_s);
	(void)fflush(stdout);
	setup_close(s);
	thread_sleep_us(wait_s * 1000000);
	run->has_awaited_tickets = true;
	run->has_waited = true;
	return STEP_DONE;
}

/* The first backup with a new key is a complete one. */
static bool make_new_backup(struct setup *s, struct fault *why)
{
	const char *printed;

	if (!setup_exists(rotation_path(s, "private/backed-up")))
		return true;
	if ((printed = setup_run(s, SETUP_ADMIN_COMMAND("backup"), NULL, why)) == NULL)
		return false;
	(void)printf("%s\n", printed);
	return true;
}

static enum step_result print_result(struct setup *s, struct rotation_result *result, bool is_repeated,
                                     struct fault *why)
{
	char began[UTC_TEXT];
	struct fault failure;

	if (!rotation_change_dkim_keys(s, result, why))
		return STEP_FAILED;
	plan_turn_release(s);
	if (!is_repeated && !make_new_backup(s, &failure))
		(void)printf("warning: there is no backup with the new key yet; run `roost backup`: %s\n",
		             failure.what);
	utc_text((int64_t)json_get_number(rotation_read(s), "began"), UTC_READABLE, began);
	if (is_repeated)
		(void)printf(
			"\nThe site's secrets are from %s, and were not replaced again. If a disk was lost since then,\n"
			"add --again.\n",
			began);
	else
		(void)printf("\nThe site has new passwords, keys and a new CA, and all hosts refuse the old ones.\n");
	rotation_print_advice(s, result);
	return STEP_DONE;
}

/* A machine that has left the site since the last rotation began may know its secrets. */
static bool is_rotation_due(struct setup *s, const struct rotation_run *run)
{
	const json_t *state = rotation_read(s);

	if (state == NULL || json_get_number(state, "retired") != count_retired_hosts(s))
		return true;
	if (run->has_begun)
		return false;
	if (setup_exists(INSTALLED_DIR "/" RESTORED_SECRETS_FILE))
		return true;
	return run->begins_again || clock_wall_s() > (int64_t)json_get_number(state, "began") + REPETITION_S;
}

static enum step_result end_rotation(struct setup *s, struct rotation_run *run, struct fault *why)
{
	struct rotation_result result = { .users = "", .dkim_domains = "" };
	const json_t *state = rotation_read(s);

	if (!rotation_change_registry(s, state, &result, why))
		return STEP_FAILED;
	if (!site_copy_put(s, s->dir, ROTATION_END_FILE, json_get_bytes(state, "id"), why))
		return STEP_FAILED;
	if (!plan_publish(s, plan_summary(s), why))
		return STEP_FAILED;
	host_report(s, NULL);
	if (!is_rotation_due(s, run))
		return print_result(s, &result, false, why);
	(void)printf(
		"\nThe earlier replacement is complete. The lost disk may know its secrets, so another one follows.\n");
	run->has_awaited_tickets = false;
	return begin_rotation(s, run, why);
}

static enum step_result advance_rotation(struct setup *s, struct rotation_run *run, struct fault *why)
{
	json_t *state = rotation_read(s);

	switch (rotation_stage(s)) {
	case ROTATION_NONE:
		break;
	case ROTATION_OFFERED:
		if (!check_releases(s, why) || !rotation_prepare_accepted(s, state, why))
			return STEP_FAILED;
		return enter_stage(s, state, ROTATION_ACCEPTED, why);
	case ROTATION_ACCEPTED:
		rotation_prepare_switched(s, state);
		return enter_stage(s, state, ROTATION_SWITCHED, why);
	case ROTATION_SWITCHED:
		if (!run->has_awaited_tickets)
			return await_new_tickets(s, run);
		rotation_prepare_dropped(s, state);
		return enter_stage(s, state, ROTATION_DROPPED, why);
	case ROTATION_DROPPED:
		return end_rotation(s, run, why);
	}
	return begin_rotation(s, run, why);
}

static bool has_applied_stage(struct setup *s)
{
	if (!host_has_applied(s))
		return false;
	return rotation_stage(s) == ROTATION_NONE || rotation_is_in_force_here(s);
}

static enum step_result await_other_hosts(struct setup *s, struct rotation_run *run, struct fault *why)
{
	plan_turn_release(s);
	run->has_waited = true;
	return step_if(hosts_await_plan(s, why), STEP_DONE);
}

static enum step_result step_new_secrets(struct setup *s, const void *request, struct fault *why)
{
	struct rotation_run *run = *(struct rotation_run *const *)request;
	bool are_current;

	if (!check_site_can_rotate(s, why))
		return STEP_FAILED;
	/* A site of one host gets revisions too, because a step that is not published is undone after a failure. */
	if (s->revision == NULL)
		return step_if(plan_publish(s, host_summary(s), why), STEP_APPLY);
	if (rotation_stage(s) == ROTATION_NONE && !is_rotation_due(s, run))
		return print_result(s, &(struct rotation_result){ .users = "", .dkim_domains = "" }, true, why);
	if (plan_own_host(s) == NULL)
		return step_if(fault_set(why, FAULT_CLIENT, "run this on one of the site's hosts"), STEP_FAILED);
	if (!check_all_hosts(s, &are_current, why))
		return STEP_FAILED;
	if (s->turn_name == NULL) { /* the directory has just returned */
		run->has_waited = true;
		return STEP_DONE;
	}
	if (!has_applied_stage(s))
		return STEP_APPLY;
	if (!are_current)
		return await_other_hosts(s, run, why);
	return advance_rotation(s, run, why);
}

static bool run_new_secrets(const struct args *a, struct fault *why)
{
	const struct setup options = host_command_options(a);
	struct rotation_run run = { .begins_again = args_has(a, "--again") }, *request = &run;

	if (!host_check_is_on_site(why))
		return false;
	for (int i = 0; i < MAX_WAITS; i++) {
		run.has_waited = false;
		if (!plan_steps_run(&options, step_new_secrets, &request, why))
			return false;
		if (!run.has_waited)
			return true;
	}
	return fault_set(why, FAULT_TRANSIENT,
	                 "the hosts keep changing; see `roost host list`, and repeat this command");
}

/* clang-format off */
const struct cli_command roost_setup_new_secrets = {
	.name = "setup new-secrets",
	.summary = "Replace the secrets that a lost disk knew",
	.description = "Replaces the passwords, keys and CA of a site while it serves, and then lists what only you can do. "
	               "Run it on any host, after you have replaced or removed the lost one. All hosts must be up, and run "
	               "this release. It takes about ten minutes.\n\n"
	               "After an interruption, repeat it on any host. Within a week, a repeated command only activates the "
	               "DKIM keys that DNS has, and prints the list, unless another host has left the site.",
	.example = "roost setup new-secrets",
	.manual = "lost-host.md",
	.options = OPTIONS(
		{ .name = "--again", .help = "Replace the secrets even if that was done within the last week." },
		OPTION_SETUP_WAIT),
	.effect = COMMAND_LOCAL,
	.run = run_new_secrets,
};
/* clang-format on */
