/* cmd_import.c - `roost import URL USER...`: threads take one user after the other, and this one shows the progress.
 */
#include <curl/curl.h>
#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>

#include "import_private.h"

#include "clock.h"
#include "cluster.h"
#include "thread.h"
#include "verbs.h"

#define IMPORT_AT_ONCE_DEFAULT 4
#define IMPORT_PROGRESS_MS 5000

static void *import_users(void *arg)
{
	struct import_job *j = arg;

	for (size_t i; (i = j->next++) < j->account_count; j->done++)
		j->accounts[i].is_complete = import_user_run(j, &j->accounts[i]);
	return NULL;
}

/* A fault that all users would meet is told once. */
static bool check_both_ends(struct import_job *j, struct fault *why)
{
	struct cluster c = { 0 };
	bool ok = cluster_read(j->args.config, &c, why), has_server = j->server == NULL;

	for (size_t i = 0; !has_server && i < c.server_count; i++)
		has_server = strcmp(c.servers[i].name, j->server) == 0;
	cluster_fini(&c);
	if (!ok)
		return false;
	if (!has_server)
		return fault_set(why, FAULT_CLIENT, "the murder has no server %s", j->server);
	return j->source->check(j, why);
}

static bool run_importers(struct import_job *j, struct fault *why)
{
	size_t wanted = j->args.at_once > 0 ? (size_t)j->args.at_once : IMPORT_AT_ONCE_DEFAULT, count = 0;
	pthread_t *threads = arena_array(&j->arena, wanted, sizeof(*threads));
	uint64_t told_ms = clock_mono_ms();

	while (count < wanted && thread_start(&threads[count], "import", import_users, j, why))
		count++;
	if (count == 0)
		return false;
	while (j->done < j->account_count) {
		(void)poll(NULL, 0, 20);
		if (clock_mono_ms() - told_ms >= IMPORT_PROGRESS_MS) {
			import_report_progress(j);
			told_ms = clock_mono_ms();
		}
	}
	while (count > 0)
		(void)pthread_join(threads[--count], NULL);
	return true;
}

int verb_import(int argc, char **argv)
{
	struct import_job j = { .arena.is_secret = true, .pace_lock = PTHREAD_MUTEX_INITIALIZER };
	struct fault why;
	int status = import_options_read(&j, argc, argv);

	(void)signal(SIGPIPE, SIG_IGN);
	(void)setvbuf(stdout, NULL, _IOLBF, 0);
	(void)curl_global_init(CURL_GLOBAL_DEFAULT);
	if (status == 0 && !(check_both_ends(&j, &why) && run_importers(&j, &why)))
		status = verb_failed("import", &why);
	if (status == 0 && !import_report_end(&j))
		status = 1;
	map_fini(&j.skipped);
	map_fini(&j.new_names);
	map_fini(&j.inbox_ids);
	verb_args_fini(&j.args);
	arena_fini(&j.arena);
	return status;
}
