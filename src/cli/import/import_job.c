/* import_job.c - the order of an import's work, and its threads.
 *
 * A round has three steps: what each user owns, the shared folders that they have listed, and each user's state in the
 * folders of others, which exist by then. A switch is a round that copies, followed by one that checks. */
#include <poll.h>
#include <string.h>

#include "import_private.h"

#include "clock.h"
#include "import_scripts.h"
#include "thread.h"

#define IMPORT_PROGRESS_MS 5000

struct import_step {
	struct import_job *job;
	void (*run)(struct import_job *j, struct import_account *account);
	struct import_account **accounts;
	size_t count;
	atomic_size_t next, done;
};

static void *work_on_step(void *arg)
{
	struct import_step *s = arg;

	for (size_t i; (i = s->next++) < s->count; s->done++)
		s->run(s->job, s->accounts[i]);
	return NULL;
}

/* This thread shows the progress. It does the work itself if no other can be started. */
static void run_step(struct import_step *s, size_t wanted)
{
	struct arena a = { 0 };
	pthread_t *threads = arena_array(&a, wanted, sizeof(*threads));
	uint64_t shown_ms = clock_mono_ms();
	struct fault ignored;
	size_t count = 0;

	while (count < wanted && count < s->count && thread_start(&threads[count], "import", work_on_step, s, &ignored))
		count++;
	if (count == 0)
		(void)work_on_step(s);
	while (s->done < s->count) {
		(void)poll(NULL, 0, 20);
		if (clock_mono_ms() - shown_ms >= IMPORT_PROGRESS_MS) {
			import_report_progress(s->job);
			shown_ms = clock_mono_ms();
		}
	}
	while (count > 0)
		(void)pthread_join(threads[--count], NULL);
	arena_fini(&a);
}

/* USERS is overwritten. */
static void run_round(struct import_job *j, struct import_account **users, size_t count)
{
	struct import_step own = { .job = j, .run = import_user_run, .accounts = users, .count = count };
	struct import_step shared = { .job = j, .run = import_user_run };
	struct import_step reading = { .job = j, .run = import_user_run_as_reader, .accounts = users };

	j->done = 0;
	run_step(&own, j->threads);
	/* One thread, because a folder is placed with the one above it. */
	shared.accounts = import_shared_list(j, &shared.count);
	run_step(&shared, 1);
	for (size_t i = 0; i < count; i++) {
		if (users[i]->reads_others)
			users[reading.count++] = users[i];
	}
	run_step(&reading, j->threads);
	map_fini(&j->shares);
}

/* A fault that all users would meet is reported once. */
static bool check_both_ends(struct import_job *j, struct fault *why)
{
	const struct cluster_server *server;
	struct cluster c;
	bool has_server;

	if (!cluster_read_for_server(j->config, bytes_of(j->server), &c, &server, why))
		return false;
	has_server = j->server == NULL || server != NULL;
	cluster_fini(&c);
	if (!has_server)
		return fault_set(why, FAULT_CLIENT, "the cluster has no server %s", j->server);
	return j->source->check(j, why);
}

static bool run_rounds(struct import_job *j, struct fault *why)
{
	struct import_account **users = arena_array(&j->arena, j->account_count, sizeof(*users));
	size_t count = 0;

	for (size_t i = 0; i < j->account_count; i++)
		users[i] = &j->accounts[i];
	j->is_checking = j->task == IMPORT_CHECK;
	if (!import_groups_find_folders(j, why))
		return false;
	run_round(j, users, j->account_count);
	if (j->task != IMPORT_SWITCH)
		return true;
	for (size_t i = 0; i < j->account_count; i++) {
		if (j->accounts[i].is_complete || j->forces)
			users[count++] = &j->accounts[i];
	}
	j->is_checking = true;
	if (!import_groups_find_folders(j, why))
		return false;
	run_round(j, users, count);
	return true;
}

/* A script may file into folders that other users bring, so this follows all rounds. */
static void forecast_scripts(struct import_job *j)
{
	struct import_step step = { .job = j, .run = import_scripts_forecast };

	step.accounts = arena_array(&j->arena, j->account_count, sizeof(*step.accounts));
	for (size_t i = 0; i < j->account_count; i++) {
		if (j->accounts[i].has_active_script)
			step.accounts[step.count++] = &j->accounts[i];
	}
	run_step(&step, j->threads);
}

bool import_job_run(struct import_job *j, struct fault *why)
{
	if (!check_both_ends(j, why) || !run_rounds(j, why))
		return false;
	/* A comparison reports no decisions. */
	if (j->out != NULL)
		return true;
	forecast_scripts(j);
	import_forwards_report(j);
	import_choices_report(j);
	return true;
}

void import_job_fini(struct import_job *j)
{
	arena_fini(&j->choice_arena);
	map_fini(&j->imported_as);
	arena_fini(&j->name_arena);
	map_fini(&j->new_names);
	map_fini(&j->old_names);
	map_fini(&j->group_folders);
	map_fini(&j->inbox_ids);
	arena_fini(&j->arena);
}
