/* backup_agent.c - compares the registry with what this daemon is doing, and takes the next step. All state that must
 * survive a restart or a failover is in the registry. */
#include "backup_agent.h"

#include <limits.h>
#include <string.h>
#include <sys/param.h>
#include <unistd.h>

#include "archive_site.h"
#include "backup_copies.h"
#include "backup_process.h"
#include "backup_test.h"
#include "change.h"
#include "clock.h"
#include "registry.h"
#include "roster_query.h"
#include "runner.h"
#include "storage_adoption.h"
#include "time_trust.h"
#include "user_name.h"
#include "words.h"

#define AGENT_BUSY_MS 50
#define AGENT_IDLE_MS 1000
#define AGENT_RESTING_MS 5000   /* between rounds */
#define AGENT_ROUND_MS 60000    /* from the start of a round until the agent may rest */
#define AGENT_UNUSED_MS 60000   /* on a site without backups */
#define AGENT_SETTLE_MS 10000   /* for the master to journal all changes of accounts */
#define AGENT_ACCEPT_MS 5000    /* for a replica, which may be of an older release, to start its run */
#define AGENT_MIN_RETRY_MS 2000 /* after a comparison of the copies has failed */
#define AGENT_MAX_RETRY_MS 60000

/* During an update, the registry's thread reads it, and the main thread leaves it alone. */
static struct backup_agent {
	struct role *role;
	struct buffer server; /* in lower case */
	struct buffer name;   /* of this daemon's record */

	uint64_t round, round_ms;     /* the last request, and when it was first seen */
	uint64_t round_age_s;         /* its age at that moment */
	uint64_t attempt, attempt_ms; /* the same for the server's run */
	uint64_t unsettled_ms;        /* since when an assignment has been waiting; 0: none is */
	uint64_t settled;             /* for the next assignment */
	struct buffer assignee;
	struct backup_process mail, files, test, copy;

	uint64_t started_us;
	bool has_reported_start;
	uint64_t copy_stamp;                   /* of the last comparison; 0: another one is due */
	uint64_t copy_retry_ms, copy_pause_ms; /* when it is repeated, and after which pause; 0: it has succeeded */
} agent;

static const json_t *own_run(struct registry_txn *t)
{
	return registry_get(t, BACKUP_RUN_RECORDS, buffer_bytes(&agent.server));
}

static bool has_backup_url(void)
{
	return config_string(agent.role->config, "backup_url") != NULL;
}

/* The members that have the directory, separated by spaces. NULL: all share backup_url. */
static const char *chosen_members(void)
{
	return config_string(agent.role->config, "backup_member");
}

static bool server_has_backups(void)
{
	return has_backup_url() || chosen_members() != NULL;
}

static struct bytes copy_holders(void)
{
	return config_words(agent.role->config, "backup_holders");
}

static bool is_own_member(struct bytes name)
{
	return bytes_equal_str(name, config_string(agent.role->config, "member"));
}

/* ---- updates, on the registry's thread ---- */

typedef void agent_update_fn(struct registry_txn *t);
static agent_update_fn *pending_agent_update;

static bool decide_agent_update(void *arg, struct registry_txn *t, struct fault *why)
{
	(void)arg;
	(void)why;
	pending_agent_update(t);
	return true;
}

static void request_round(struct registry_txn *t)
{
	if (json_get_number(backup_round_request(t), "round") == agent.round)
		(void)backup_round_begin(t, false);
}

static void assign_run(struct registry_txn *t)
{
	const json_t *request = backup_round_request(t);
	json_t *run;

	if (json_get_number(own_run(t), "attempt") != agent.attempt || json_get_number(request, "round") != agent.round)
		return;
	run = registry_edit(t, BACKUP_RUN_RECORDS, buffer_bytes(&agent.server));
	registry_set_number(run, "attempt", agent.attempt + 1);
	registry_set_number(run, "round", agent.round);
	registry_set_number(run, "change", json_get_number(request, "change"));
	registry_set_number(run, "settled", agent.settled);
	registry_set_text(run, "server", buffer_bytes(&agent.server));
	registry_set_text(run, "member", buffer_bytes(&agent.assignee));
	registry_set_flag(run, "is_full", json_get_number(request, "full") > json_get_number(run, "stored"));
	registry_set_flag(run, "has_started", false);
	(void)json_object_del(run, "damage"); /* a member of release 0.3.0 would leave it */
	if (!is_own_member(buffer_bytes(&agent.assignee)))
		registry_set_text(run, "preferred", buffer_bytes(&agent.assignee));
	if (json_get_number(run, "first") == 0)
		registry_set_number(run, "first", (uint64_t)clock_wall_s());
	backup_test_expect(t, buffer_bytes(&agent.server));
}

static void accept_run(struct registry_txn *t)
{
	if (json_get_number(own_run(t), "attempt") == agent.attempt)
		registry_set_flag(registry_edit(t, BACKUP_RUN_RECORDS, buffer_bytes(&agent.server)), "has_started",
		                  true);
}

static void record_run(struct registry_txn *t)
{
	backup_round_note_repository(t, agent.role->config, agent.mail.job, agent.mail.outcome);
	backup_copies_note_run(t, agent.role->config, agent.mail.job, agent.mail.outcome);
	backup_run_finish(t, agent.mail.job, agent.mail.outcome);
}

static void record_host_files(struct registry_txn *t)
{
	json_t *record = registry_edit(t, BACKUP_HOST_RECORDS, buffer_bytes(&agent.name));

	registry_set_number(record, "done", json_get_number(agent.files.job, "round"));
	(void)json_object_set_new(record, "outcome", json_deep_copy(agent.files.outcome));
}

static void record_test(struct registry_txn *t)
{
	const struct backup_test_outcome outcome = {
		.began = json_get_number(agent.test.job, "began"),
		.stored = json_get_number(agent.test.job, "stored"),
		.error = json_string_value(json_object_get(agent.test.outcome, "error")),
		.is_inconclusive = !json_get_flag(agent.test.outcome, "is_conclusive"),
	};

	backup_test_record(t, buffer_bytes(&agent.server), &outcome);
}

static void record_holder_start(struct registry_txn *t)
{
	backup_copy_note_start(t, buffer_bytes(&agent.server), agent.role->config, agent.started_us);
}

static void record_copy(struct registry_txn *t)
{
	backup_copy_note_outcome(t, buffer_bytes(&agent.server), agent.role->config, agent.copy.job,
	                         agent.copy.outcome);
}

/* ---- steps. Each returns the update that is due, or NULL. ---- */

static void start_agent_job(struct backup_process *p, struct registry_txn *t, json_t *job)
{
	registry_set_text(job, "site", bytes_of(archive_site_id(t)));
	registry_set_text(job, "repository", bytes_of(backup_round_repository(t, agent.role->config)));
	(void)json_object_set_new(job, "adoption", json_deep_copy(adoption_record(t)));
	backup_process_start(p, agent.role->config, job);
}

static agent_update_fn *step_as_host(struct registry_txn *t)
{
	const uint64_t done = json_get_number(registry_get(t, BACKUP_HOST_RECORDS, buffer_bytes(&agent.name)), "done");

	if (backup_process_poll(&agent.files, agent.role->config)) {
		if (done < json_get_number(agent.files.job, "round"))
			return record_host_files;
		backup_process_end(&agent.files);
	}
	if (agent.files.job == NULL && done < agent.round && has_backup_url())
		start_agent_job(&agent.files, t, json_pack("{s:I}", "round", (json_int_t)agent.round));
	return NULL;
}

/* The member that has made the last backup tests it, so the tests follow the backups through failovers. The master
 * does it for a member of release 0.3.0. */
static bool is_tester(const json_t *run, bool is_master)
{
	const json_t *outcome = json_object_get(run, "outcome");

	return json_get_flag(outcome, "can_test") ? is_own_member(bytes_of(json_get_text(outcome, "member")))
	                                          : is_master;
}

static agent_update_fn *step_as_tester(struct registry_txn *t, bool is_master)
{
	const json_t *run = own_run(t), *state = backup_test_state(t, buffer_bytes(&agent.server));

	if (backup_process_poll(&agent.test, agent.role->config)) {
		if (json_get_number(state, "began") != json_get_number(agent.test.job, "began"))
			return record_test;
		backup_process_end(&agent.test);
	}
	if (agent.test.job != NULL || !has_backup_url() || json_get_number(run, "stored") == 0 ||
	    !is_tester(run, is_master) || !backup_test_is_due(t, buffer_bytes(&agent.server), agent.role->config))
		return NULL;
	start_agent_job(&agent.test, t,
	                json_pack("{s:s, s:I, s:I, s:b}", "test", json_get_text(run, "server"), "began",
	                          (json_int_t)clock_wall_us(), "stored", (json_int_t)json_get_number(run, "stored"),
	                          "reads_archive", json_get_flag(state, "has_failed")));
	return NULL;
}

static void set_expiry_cutoff(json_t *job)
{
	const int64_t cutoff = time_trust_cutoff((int64_t)config_number(agent.role->config, "backup_keep_s"));

	registry_set_number(job, "cutoff", cutoff > 0 ? (uint64_t)cutoff : 0);
}

static void end_copy_job(uint64_t now)
{
	const bool has_failed = json_object_get(agent.copy.outcome, "error") != NULL ||
	                        json_object_get(agent.copy.outcome, "unreached") != NULL;

	agent.copy_pause_ms = has_failed ? MIN(MAX(2 * agent.copy_pause_ms, AGENT_MIN_RETRY_MS), AGENT_MAX_RETRY_MS)
	                                 : 0;
	agent.copy_retry_ms = has_failed ? now + agent.copy_pause_ms : 0;
	backup_process_end(&agent.copy);
}

static agent_update_fn *step_with_copies(struct registry_txn *t, json_t *copies, uint64_t now)
{
	const json_t *report = backup_copy_report(copies, bytes_of(config_string(agent.role->config, "member")));
	const uint64_t stamp = backup_copies_stamp(copies, copy_holders());
	json_t *job;

	agent.has_reported_start = json_get_number(report, "started") == agent.started_us ||
	                           (agent.has_reported_start && report != NULL);
	if (!agent.has_reported_start)
		return record_holder_start;
	if (backup_process_poll(&agent.copy, agent.role->config)) {
		if (json_get_number(report, "began") != json_get_number(agent.copy.job, "began"))
			return record_copy;
		end_copy_job(now);
	}
	if (agent.copy.job != NULL || !backup_is_holder(agent.role->config) ||
	    (stamp == agent.copy_stamp && (agent.copy_retry_ms == 0 || now < agent.copy_retry_ms)))
		return NULL;
	agent.copy_stamp = stamp;
	job = json_pack("{s:O, s:I, s:O*}", "copy", copies, "began", (json_int_t)clock_wall_us(), "read_back",
	                json_object_get(report, "read_back"));
	set_expiry_cutoff(job);
	start_agent_job(&agent.copy, t, job);
	return NULL;
}

static agent_update_fn *step_as_holder(struct registry_txn *t, uint64_t now)
{
	agent_update_fn *update;
	json_t *copies;

	if (agent.copy.job == NULL && !backup_is_holder(agent.role->config)) {
		agent.has_reported_start = false;
		return NULL;
	}
	copies = backup_copies_read(t);
	update = step_with_copies(t, copies, now);
	json_decref(copies);
	return update;
}

/* A member that is no holder does not know which of them shares its directory. */
static bool may_own_copy_be_incomplete(const json_t *copies)
{
	const bool is_holder = backup_is_holder(agent.role->config);
	struct backup_holder h;

	for (struct bytes rest = copy_holders(); backup_holders_next(&rest, &h);) {
		if ((!is_holder || is_own_member(h.name)) &&
		    !backup_copy_is_complete(copies, copy_holders(), h.name, true, &(struct fault){ 0 }))
			return true;
	}
	return is_holder && !agent.has_reported_start;
}

static void start_run_job(struct registry_txn *t, const json_t *run)
{
	json_t *job = json_deep_copy(run), *copies = backup_copies_read(t);

	set_expiry_cutoff(job);
	registry_set_number(job, "last_serial",
	                    backup_copies_last_serial(copies, copy_holders(), json_get_text(run, "server")));
	registry_set_flag(job, "lacks_history", may_own_copy_be_incomplete(copies));
	json_decref(copies);
	registry_set_flag(job, "is_undated", !time_is_trusted());
	registry_set_flag(job, "verifies_all",
	                  json_get_flag(backup_test_state(t, buffer_bytes(&agent.server)), "verifies_all"));
	start_agent_job(&agent.mail, t, job);
}

static agent_update_fn *step_as_member(struct registry_txn *t, bool is_master)
{
	const json_t *run = own_run(t);

	if (agent.mail.job != NULL) {
		const bool has_ended = backup_process_poll(&agent.mail, agent.role->config);

		if (backup_run_is_current(t, agent.mail.job))
			return has_ended ? record_run : NULL;
		backup_process_kill(&agent.mail);
		if (!has_ended)
			return NULL;
		backup_process_end(&agent.mail);
	}
	if (!backup_run_is_open(run) || !is_own_member(bytes_of(json_get_text(run, "member"))))
		return NULL;
	if (!json_get_flag(run, "has_started"))
		return is_master || has_backup_url() ? accept_run : NULL;
	start_run_job(t, run);
	return NULL;
}

/* An asynchronous replica may lack mail. */
static bool may_back_up(struct bytes member)
{
	return is_own_member(member) ||
	       ((chosen_members() != NULL ? bytes_has_word(bytes_of(chosen_members()), member) : has_backup_url()) &&
	        strcmp(config_string(agent.role->config, "sync_mode"), "async") != 0 &&
	        roster_is_in_sync(agent.role->roster, buffer_bytes(&agent.server), member));
}

/* The member of the last run continues, because its copy has the latest point. If it has stored nothing, as on a full
 * disk, the next one gets its turn. A member that is up and has not accepted its run is not waited for. */
static struct bytes choose_among_chosen(const json_t *run)
{
	const struct bytes last = bytes_of(json_get_text(run, "member"));
	const bool is_open = backup_run_is_open(run);
	struct bytes name, first = BYTES_NONE;
	bool is_after_last = false;

	if (!is_open && json_get_number(run, "stored") == json_get_number(run, "done") &&
	    bytes_has_word(bytes_of(chosen_members()), last) && may_back_up(last))
		return last;
	for (struct bytes rest = bytes_of(chosen_members());
	     !(is_open && may_back_up(last)) && words_next(&rest, &name);) {
		if (may_back_up(name) && is_after_last)
			return name;
		if (may_back_up(name) && first.n == 0)
			first = name;
		is_after_last = is_after_last || bytes_equal(name, last);
	}
	return first.n > 0 ? first : bytes_of(config_string(agent.role->config, "member"));
}

/* Members pack their mail differently, so the replica that was chosen once is kept even when it becomes the master. */
static struct bytes choose_assignee(const json_t *run)
{
	const struct config *c = agent.role->config;
	struct bytes name = bytes_of(json_get_text(run, "preferred"));

	if (chosen_members() != NULL)
		return choose_among_chosen(run);
	if (backup_run_is_open(run))
		return bytes_of(config_string(c, "member"));
	if (may_back_up(name))
		return name;
	for (size_t i = 0; config_word(c, "sync_peers", i, &name); i++) {
		name.n = bytes_find(name, '=');
		if (!is_own_member(name) && may_back_up(name))
			return name;
	}
	return bytes_of(config_string(c, "member"));
}

static bool needs_assignment(const json_t *run, uint64_t now)
{
	if (!backup_run_is_open(run))
		return json_get_number(run, "round") < agent.round;
	return !may_back_up(bytes_of(json_get_text(run, "member"))) ||
	       (!json_get_flag(run, "has_started") && now > agent.attempt_ms + AGENT_ACCEPT_MS);
}

static agent_update_fn *step_as_master(struct registry_txn *t, const struct role_backup_state *state, uint64_t now)
{
	const bool has_schedule = adoption_pending_since(adoption_record(t)) == 0;
	const uint64_t interval = has_schedule ? config_number(agent.role->config, "backup_interval_s") : 0;
	const json_t *run = own_run(t);

	if (!needs_assignment(run, now)) {
		const bool is_due = agent.round == 0 || agent.round_age_s + (now - agent.round_ms) / 1000 >= interval;

		agent.unsettled_ms = 0;
		return server_has_backups() && interval != 0 && is_due && !backup_run_is_open(run) ? request_round
		                                                                                   : NULL;
	}
	agent.unsettled_ms = agent.unsettled_ms != 0 ? agent.unsettled_ms : now;
	if (!state->is_settled && now < agent.unsettled_ms + AGENT_SETTLE_MS)
		return NULL;
	agent.settled = state->is_settled ? change_last(t) : state->applied_change;
	buffer_clear(&agent.assignee);
	buffer_add(&agent.assignee, choose_assignee(run));
	return assign_run;
}

/* Another host's clock is trusted only for the first request that this process sees. */
static void note_round(struct registry_txn *t, uint64_t now)
{
	const json_t *request = backup_round_request(t);
	const int64_t age = clock_wall_s() - (int64_t)json_get_number(request, "time");

	if (json_get_number(request, "round") == agent.round)
		return;
	agent.round_age_s = agent.round == 0 && age > 0 ? (uint64_t)age : 0;
	agent.round = json_get_number(request, "round");
	agent.round_ms = now;
}

static agent_update_fn *next_agent_update(struct registry_txn *t)
{
	const uint64_t now = clock_mono_ms();
	struct role_backup_state state;
	agent_update_fn *update;

	note_round(t, now);
	if ((agent.round == 0 && !server_has_backups()) || archive_site_id(t)[0] == '\0')
		return NULL;
	if ((update = step_as_host(t)) != NULL || agent.role->class->backup_state == NULL)
		return update;
	if (json_get_number(own_run(t), "attempt") != agent.attempt)
		agent.attempt_ms = now;
	agent.attempt = json_get_number(own_run(t), "attempt");
	state = agent.role->class->backup_state(agent.role->arg, t);
	if (!state.is_master)
		agent.unsettled_ms = 0;
	if ((update = step_as_member(t, state.is_master)) == NULL)
		update = step_as_tester(t, state.is_master);
	if (update == NULL)
		update = step_as_holder(t, now);
	return update == NULL && state.is_master ? step_as_master(t, &state, now) : update;
}

/* A change of the records or a reload ends the pause. */
static uint64_t agent_pause_ms(struct registry_txn *t)
{
	if (agent.round == 0)
		return server_has_backups() ? AGENT_IDLE_MS : AGENT_UNUSED_MS;
	if (agent.test.job != NULL || backup_run_is_open(own_run(t)) ||
	    clock_mono_ms() < agent.round_ms + AGENT_ROUND_MS)
		return AGENT_IDLE_MS;
	return AGENT_RESTING_MS;
}

static void step_agent(struct runner_job *job)
{
	struct registry_txn *t = registry_read();

	pending_agent_update = next_agent_update(t);
	if (pending_agent_update != NULL || agent.mail.job != NULL || agent.files.job != NULL ||
	    agent.copy.job != NULL || agent.unsettled_ms != 0)
		runner_wake(job, AGENT_BUSY_MS);
	else
		runner_wake_on_beat(job, agent_pause_ms(t));
	registry_end(&t);
	if (pending_agent_update != NULL)
		runner_update(job, decide_agent_update, NULL, NULL);
}

static void start_agent(struct runner_job *job)
{
	struct role *r = job->arg;
	char host[HOST_NAME_MAX + 1] = "";

	(void)gethostname(host, sizeof(host) - 1);
	agent.role = r;
	agent.started_us = (uint64_t)clock_wall_us();
	user_name_lower(bytes_of(config_string(r->config, "servername")), &agent.server);
	buffer_addf(&agent.name, "%s:%.300s", host, config_path(r->config));
}

/* The holders or their addresses may have changed. */
static void reload_agent(struct runner_job *job)
{
	agent.copy_stamp = 0;
	runner_wake_now(job);
}

static void stop_agent(struct runner_job *job)
{
	backup_process_end(&agent.mail);
	backup_process_end(&agent.files);
	backup_process_end(&agent.test);
	backup_process_end(&agent.copy);
	buffer_fini(&agent.server);
	buffer_fini(&agent.name);
	buffer_fini(&agent.assignee);
}

struct runner_job backup_agent_job = {
	.name = "backup-agent",
	.processes = RUNS_IN_DIRECTORY | RUNS_IN_BACKEND | RUNS_IN_LOGIN,
	.run = step_agent,
	.start = start_agent,
	.reload = reload_agent,
	.stop = stop_agent,
	.on_records = { BACKUP_ROUND_RECORDS },
	.keeps_retry_pause = true,
};
