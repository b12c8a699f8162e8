/* backup_request.c - `roost backup` for the cluster. The daemons do the work, so it continues if the command ends. */
#include <string.h>
#include <strings.h>

#include "backup_cluster.h"
#include "backup_holding.h"
#include "backup_round.h"
#include "clock.h"
#include "cluster.h"
#include "cluster_backup.h"
#include "copy_watch.h"
#include "host_files.h"
#include "registry_remote.h"
#include "storage_guard.h"
#include "thread.h"
#include "utc.h"

#define ROUND_POLL_US 100000
#define ROUND_ROSTER_MS 2000
#define ROUND_PATIENCE_MS 20000 /* for a server or the directory, while nothing is running */
#define ROUND_HOSTS_MS 5000     /* for the hosts' files, after the last server */
#define ROUND_COPIES_MS 60000   /* for the holders' copies, after that */

struct round_watch {
	const struct config *config;
	struct registry_remote *registry;
	struct cluster cluster;
	uint64_t cluster_ms;
	bool is_full, is_init, has_failed_test;
	uint64_t round; /* the one that was requested */
	uint64_t goal;  /* the same, or its last repetition */
	json_t *runs;   /* by server */
	json_t *hosts;  /* the outcomes of this round, by daemon */
	json_t *own;    /* the outcome for the files of this command; NULL: it has not tried to save them */
	bool has_saved_own;
	const char *repository; /* the id that the first outcome names */
	size_t failures;
	struct arena arena;
};

static bool note_test_record(void *arg, struct bytes server, const json_t *record)
{
	((struct round_watch *)arg)->has_failed_test = true;
	return false;
}

static bool begin_requested_round(void *arg, struct registry_txn *t, struct fault *why)
{
	struct round_watch *w = arg;

	(void)why;
	w->round = w->goal = backup_round_begin(t, w->is_full);
	if (w->is_init)
		backup_round_forget_repositories(t);
	return true;
}

static bool copy_run_record(void *arg, struct bytes server, const json_t *run)
{
	const struct round_watch *w = arg;
	const char *waiting = json_get_text(run, "waiting");

	if (waiting[0] != '\0' && backup_run_is_open(run) &&
	    strcmp(waiting, json_get_text(json_object_getn(w->runs, (const char *)server.p, server.n), "waiting")) != 0)
		(void)fprintf(stderr, "warning: %.*s: %s\n", BYTES_FMT(server), waiting);
	return json_object_setn_new(w->runs, (const char *)server.p, server.n, json_deep_copy(run)) == 0;
}

static bool copy_host_record(void *arg, struct bytes daemon, const json_t *record)
{
	const struct round_watch *w = arg;

	if (json_get_number(record, "done") >= w->round)
		(void)json_object_setn_new_nocheck(w->hosts, (const char *)daemon.p, daemon.n,
		                                   json_deep_copy(json_object_get(record, "outcome")));
	return true;
}

/* The request is read last, because the run that ends a round may also repeat it. */
static bool read_round(void *arg, struct registry_txn *t, struct fault *why)
{
	struct round_watch *w = arg;
	uint64_t repeated;

	(void)why;
	registry_list(t, BACKUP_RUN_RECORDS, BYTES_NONE, BYTES_NONE, copy_run_record, w);
	registry_list(t, BACKUP_HOST_RECORDS, BYTES_NONE, BYTES_NONE, copy_host_record, w);
	registry_list(t, BACKUP_TEST_RECORDS, BYTES_NONE, BYTES_NONE, note_test_record, w);
	repeated = json_get_number(backup_round_request(t), "repeated");
	w->goal = repeated > w->goal ? repeated : w->goal;
	return true;
}

static bool refresh_round(struct round_watch *w, struct fault *why)
{
	if (clock_mono_ms() >= w->cluster_ms) {
		cluster_fini(&w->cluster);
		if (!cluster_read(w->config, &w->cluster, why))
			return false;
		w->cluster_ms = clock_mono_ms() + ROUND_ROSTER_MS;
	}
	if (w->registry == NULL && (w->registry = registry_remote_open(w->config, NULL, why)) == NULL)
		return false;
	if (!registry_remote_run(w->registry, read_round, w, why))
		registry_remote_close(&w->registry);
	return w->registry != NULL;
}

enum run_progress { RUN_DONE, RUN_DOWN, RUN_AWAITED, RUN_WORKING };

static enum run_progress progress_of(const struct round_watch *w, const char *server)
{
	const json_t *run = json_object_get(w->runs, server);
	enum run_progress progress = RUN_DOWN;

	if (json_get_number(run, "done") >= w->goal)
		return RUN_DONE;
	for (size_t i = 0; i < w->cluster.member_count; i++) {
		const struct cluster_node *m = &w->cluster.members[i];

		if (!m->is_up || strcasecmp(m->server, server) != 0)
			continue;
		if (backup_run_is_open(run) && json_get_flag(run, "has_started") &&
		    strcmp(json_get_text(run, "member"), m->name) == 0)
			return RUN_WORKING;
		progress = RUN_AWAITED;
	}
	return progress;
}

/* The number of hosts that have reported the files of a daemon NAME. */
static size_t count_hosts_with(const struct round_watch *w, const char *name)
{
	json_t *outcome, *daemon, *found = json_object();
	const char *key, *path;
	size_t count;

	json_object_foreach (w->hosts, key, outcome) {
		json_object_foreach (json_object_get(outcome, "daemons"), path, daemon) {
			if (bytes_equal_str(bytes_of(json_string_value(daemon)), name))
				(void)json_object_set_new(found, json_get_text(outcome, "host"), json_true());
		}
	}
	count = json_object_size(found);
	json_decref(found);
	return count;
}

/* Replace the content of TO with the names of the daemons whose files nobody has saved. */
static void list_unsaved_daemons(const struct round_watch *w, struct buffer *to)
{
	const struct cluster *c = &w->cluster;
	struct bytes word;

	buffer_clear(to);
	for (size_t i = 0; i < c->member_count + c->front_count; i++) {
		const char *name = i < c->member_count ? c->members[i].name : c->fronts[i - c->member_count].name;

		if (count_hosts_with(w, name) == 0)
			buffer_addf(to, "%s%s", to->n > 0 ? ", " : "", name);
	}
	if (config_word(w->config, "mupdate_server", count_hosts_with(w, "mupdate"), &word))
		buffer_addf(to, "%sa mupdate server", to->n > 0 ? ", " : "");
}

/* With NEEDS_KNOWN, it fails instead of creating the repository. */
static bool save_own_files(const struct config *c, uint64_t round, bool needs_known, json_t *outcome, struct fault *why)
{
	struct arena arena = { 0 };
	struct backup_cluster_ids id = { .config = c, .arena = &arena };
	struct storage_standing standing;
	struct repository r = { 0 };
	const bool ok = registry_remote_once(c, backup_cluster_identify, &id, why) &&
	                (id.site[0] != '\0' ||
	                 fault_set(why, FAULT_TRANSIENT, "the cluster has no id yet; wait until it has a master")) &&
	                (!needs_known || id.repository[0] != '\0' ||
	                 fault_set(why, FAULT_CLIENT, "there is no backup yet")) &&
	                backup_holding_open(&r, c, id.site, id.repository, why) &&
	                storage_guard_ask(c, &standing, why) && storage_guard_admit(&r, standing, why) &&
	                host_files_save(&r, round, outcome, why);

	registry_set_text(outcome, "repository", bytes_of(r.id));
	repository_close(&r);
	arena_fini(&arena);
	return ok;
}

/* Once the daemons have saved their files, this command adds its own while the servers are still working. If that
 * fails, it tries again at the end. */
static void save_own_files_early(struct round_watch *w)
{
	struct buffer unsaved = { 0 };
	struct fault ignored;

	if (w->own != NULL || config_string(w->config, "backup_url") == NULL)
		return;
	list_unsaved_daemons(w, &unsaved);
	if (unsaved.n == 0) {
		w->own = json_object();
		w->has_saved_own = save_own_files(w->config, w->goal, true, w->own, &ignored);
	}
	buffer_fini(&unsaved);
}

static bool await_runs(struct round_watch *w, struct fault *why)
{
	for (uint64_t active_ms = clock_mono_ms();; thread_sleep_us(ROUND_POLL_US)) {
		const bool is_read = refresh_round(w, why);
		enum run_progress slowest = is_read ? RUN_DONE : RUN_AWAITED;

		for (size_t i = 0; is_read && i < w->cluster.server_count; i++) {
			const enum run_progress progress = progress_of(w, w->cluster.servers[i].name);

			slowest = progress > slowest ? progress : slowest;
		}
		if (slowest == RUN_WORKING) {
			save_own_files_early(w);
			active_ms = clock_mono_ms();
		} else if (slowest != RUN_AWAITED || clock_mono_ms() > active_ms + ROUND_PATIENCE_MS) {
			return is_read || fault_context(why, "the outcome is unknown; see `roost status`");
		}
	}
}

/* Returns whether it is a success. Otherwise it is printed and counted. */
static bool check_outcome(struct round_watch *w, const char *name, const json_t *outcome)
{
	const char *error = json_get_text(outcome, "error");

	if (error[0] == '\0' && w->repository == NULL)
		w->repository = arena_str(&w->arena, bytes_of(json_get_text(outcome, "repository")));
	if (error[0] == '\0' && strcmp(w->repository, json_get_text(outcome, "repository")) != 0)
		error = "its backup_url is not the same place as that of the others; all hosts must share it";
	if (error[0] == '\0')
		return true;
	(void)printf("%s: FAILED: %s\n", name, error);
	w->failures++;
	return false;
}

static void report_run(struct round_watch *w, const char *server)
{
	const json_t *run = json_object_get(w->runs, server), *outcome = json_object_get(run, "outcome");
	const enum run_progress progress = progress_of(w, server);
	char time[UTC_TEXT];

	if (progress != RUN_DONE) {
		(void)printf(
			"%s: FAILED: %s\n", server,
			progress == RUN_DOWN
				? "all its members are down, or it is not a Roost server"
				: "no backup was started: the server has no master, or its master runs an older release");
		w->failures++;
	} else if (check_outcome(w, server, outcome)) {
		utc_text((int64_t)json_get_number(run, "success"), UTC_READABLE, time);
		(void)printf("%s: backed up at %s by %s, %llu bytes uploaded\n", server, time,
		             json_get_text(outcome, "member"), (unsigned long long)json_get_number(outcome, "bytes"));
		if (json_get_number(run, "offline") > 0)
			(void)printf(
				"warning: %s: some of its backups are in an offline storage class; see `roost status`\n",
				server);
	}
	if (progress == RUN_DONE && json_object_get(run, "damage") != NULL)
		(void)printf("warning: some earlier backups of %s are damaged: %s\n", server,
		             json_get_text(run, "damage"));
}

static void print_host_outcome(const json_t *outcome)
{
	(void)printf("host %s: its files are backed up\n", json_get_text(outcome, "host"));
	if (json_object_get(outcome, "unsaved") != NULL)
		(void)printf("warning: %s on %s is not backed up; run `roost backup --files` there as root\n",
		             json_get_text(outcome, "unsaved"), json_get_text(outcome, "host"));
}

/* This command's own outcome comes last and counts for its host, because it may read more than the daemons. */
static bool report_hosts(struct round_watch *w, struct fault *why)
{
	const uint64_t end_ms = clock_mono_ms() + ROUND_HOSTS_MS;
	json_t *outcome, *own = w->has_saved_own ? json_incref(w->own) : json_object(), *by_host = json_object();
	struct buffer unsaved = { 0 };
	const char *name;
	bool ok = true;

	while (list_unsaved_daemons(w, &unsaved),
	       unsaved.n > 0 && clock_mono_ms() < end_ms && (ok = refresh_round(w, why)))
		thread_sleep_us(ROUND_POLL_US);
	if (ok && config_string(w->config, "backup_url") != NULL &&
	    (ok = w->has_saved_own || save_own_files(w->config, w->goal, false, own, why)))
		(void)json_object_set(w->hosts, "this host", own);
	json_object_foreach (w->hosts, name, outcome) {
		if (check_outcome(w, name, outcome) && json_object_get(outcome, "daemons") != NULL)
			(void)json_object_set(by_host, json_get_text(outcome, "host"), outcome);
	}
	json_object_foreach (by_host, name, outcome)
		print_host_outcome(outcome);
	list_unsaved_daemons(w, &unsaved);
	if (unsaved.n > 0)
		(void)printf(
			"warning: this backup lacks the configuration of %.*s; a daemon saves its files if it runs and has backup_url\n",
			BYTES_FMT(buffer_bytes(&unsaved)));
	buffer_fini(&unsaved);
	json_decref(own);
	json_decref(by_host);
	return ok;
}

/* The backup is made even if only one copy has it, so the others are only warned of. */
static void report_copies(const struct config *c)
{
	const struct bytes holders = config_words(c, "backup_holders");
	json_t *verdicts, *verdict;
	const char *name;
	struct fault why;

	if (holders.n == 0)
		return;
	if ((verdicts = copy_watch_compare(c, holders, ROUND_COPIES_MS, &why)) == NULL)
		(void)printf("warning: the state of the copies is unknown: %s\n", why.what);
	json_object_foreach (verdicts, name, verdict) {
		if (json_string_length(verdict) == 0)
			(void)printf("the copy of %s is complete\n", name);
		else
			(void)printf("warning: the copy of %s is not complete: %s\n", name, json_string_value(verdict));
	}
	json_decref(verdicts);
}

bool cluster_backup_make(const struct args *a, const struct config *c, struct fault *why)
{
	struct round_watch w = { .config = c,
		                 .is_full = args_has(a, "--full"),
		                 .is_init = args_has(a, "--init"),
		                 .runs = json_object(),
		                 .hosts = json_object() };
	bool ok = (w.registry = registry_remote_open(c, NULL, why)) != NULL &&
	          registry_remote_run(w.registry, begin_requested_round, &w, why) && await_runs(&w, why);

	for (size_t i = 0; ok && i < w.cluster.server_count; i++)
		report_run(&w, w.cluster.servers[i].name);
	if (ok && w.has_failed_test && !w.is_full && !w.is_init)
		(void)fprintf(
			stderr,
			"warning: the last test has failed. Test again. If it still finds damage, this backup may reuse damaged data: run `roost backup --full`\n");
	if (ok && w.repository == NULL)
		ok = fault_set(why, FAULT_OPERATOR, "no server was backed up completely");
	ok = ok && report_hosts(&w, why);
	if (ok)
		report_copies(c);
	ok = ok && (w.failures == 0 || fault_set(why, FAULT_OPERATOR, "the backup is incomplete"));
	registry_remote_close(&w.registry);
	cluster_fini(&w.cluster);
	json_decref(w.runs);
	json_decref(w.hosts);
	json_decref(w.own);
	arena_fini(&w.arena);
	return ok;
}

bool cluster_backup_files(const struct config *c, struct fault *why)
{
	json_t *outcome = json_object();
	const bool ok = save_own_files(c, 0, false, outcome, why) &&
	                (json_object_get(outcome, "daemons") != NULL ||
	                 fault_set(why, FAULT_CLIENT, "this host has no configuration files"));

	if (ok) {
		print_host_outcome(outcome);
		copy_watch_notify(c);
	}
	json_decref(outcome);
	return ok;
}
