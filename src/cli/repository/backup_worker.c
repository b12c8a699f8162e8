/* backup_worker.c - does one job for a daemon: its server's run or restore test, its host's files, or its copy of
 * the backups. It ends with the daemon. */
#include <signal.h>
#include <sys/prctl.h>
#include <unistd.h>

#include "backup_cluster.h"
#include "backup_holding.h"
#include "backup_marks.h"
#include "backup_round.h"
#include "backup_settings.h"
#include "backup_source.h"
#include "backup_waiting.h"
#include "change.h"
#include "chosen_partitions.h"
#include "clock.h"
#include "cluster_backup.h"
#include "daemon_features.h"
#include "directory_link.h"
#include "host_files.h"
#include "known_damage.h"
#include "log.h"
#include "registry_remote.h"
#include "restore_test.h"
#include "storage_guard.h"
#include "thread.h"

#define JOB_PIECE 4096

struct run_review {
	const json_t *job;
	json_t *arrivals;
};

static bool note_arrival(void *arrivals, const struct change *c)
{
	if (c->kind == CHANGE_MOVE && c->server[0] != '\0' && !bytes_equal_str(bytes_of(c->source), c->server))
		registry_set_number(arrivals, c->server, c->number);
	return true;
}

static bool review_run(void *arg, struct registry_txn *t, struct fault *why)
{
	const struct run_review *review = arg;

	change_each_of_kind(t, CHANGE_MOVE, 0, note_arrival, review->arrivals);
	return backup_run_is_current(t, review->job) ||
	       fault_set(why, FAULT_OPERATOR, "another member has taken over this backup");
}

/* The member may have been restarted on an old or empty disk since it was chosen. */
static bool check_still_in_sync(const struct repository_run *run, struct fault *why)
{
	struct backup_run state;

	backup_source_examine(run->repository->config, run->partitions->at[0].dir, &state, why);
	return state.state != BACKUP_STALE;
}

static struct storage_standing standing_of_job(const json_t *job)
{
	return storage_guard_standing(json_object_get(job, "adoption"));
}

/* A finding is reported even if the run has failed, because the next one will not report it again. */
static void report_findings(const struct repository_run *run, json_t *outcome)
{
	for (const struct repository_finding *f = run->findings; f != NULL; f = f->next) {
		if (f->what != NULL)
			(void)json_object_set_new(outcome, "damage", backup_record_text(f->what));
	}
	registry_set_number(outcome, "replaced", json_get_number(outcome, "replaced") + run->replaced);
}

/* The member then keeps the entries that the next run adds. */
static void mark_uploaded(const struct repository_run *run)
{
	const json_t *parts = json_object_get(run->point.record, "partitions");

	for (size_t i = 0; i < run->partitions->count; i++)
		backup_mark_set(run->partitions->at[i].dir, NULL, json_get_number(json_array_get(parts, i), "last"));
}

static bool store_point(struct repository_run *run, const json_t *job, json_t *outcome, struct fault *why)
{
	struct repository *r = run->repository;
	struct run_review review = { job, repository_keep(r, json_object()) };
	const bool ok = check_still_in_sync(run, why) && repository_upload(run, why) &&
	                json_object_set_new(run->point.record, "servers", backup_cluster_servers(r->config, why)) ==
	                        0 &&
	                registry_remote_once(r->config, review_run, &review, why);
	struct fault damage;

	if (!ok)
		return false;
	if (run->damage.kind == FAULT_NONE && !known_damage_check(run->partitions, run->archive, &damage))
		run->damage = damage;
	registry_set_text(run->point.record, "member", bytes_of(config_string(r->config, "member")));
	registry_set_number(run->point.record, "settled", json_get_number(job, "settled"));
	(void)json_object_set(run->point.record, "arrivals", review.arrivals);
	(void)json_object_set(outcome, "arrivals", review.arrivals);
	storage_guard_mark(&run->point, standing_of_job(job));
	if (!repository_commit(run, why))
		return false;
	mark_uploaded(run);
	repository_repair(run);
	return true;
}

/* A full repository is pruned, and gets a second attempt. */
static bool store_point_with_room(struct repository_run *run, const json_t *job, json_t *outcome, struct fault *why)
{
	struct repository_run fresh = *run;
	bool ok = store_point(run, job, outcome, why);

	report_findings(run, outcome);
	if (ok || !run->repository->is_full || !repository_make_room(run))
		return ok;
	fresh.kept_from = run->kept_from;
	*run = fresh;
	run->repository->is_full = false;
	ok = store_point(run, job, outcome, why);
	report_findings(run, outcome);
	if (!ok && run->repository->is_full)
		(void)repository_make_room(run);
	return ok;
}

static bool conclude_run(struct repository_run *run, const json_t *job, json_t *outcome, struct fault *why)
{
	const struct repository *r = run->repository;

	registry_set_flag(outcome, "is_stored", true);
	registry_set_number(outcome, "serial", run->point.serial);
	registry_set_flag(outcome, "keeps_versions", object_store_keeps_versions(r->objects));
	registry_set_number(outcome, "offline", repository_count_offline(run));
	registry_set_flag(outcome, "has_verified_all", run->verifies_all && run->unreadable.kind == FAULT_NONE);
	registry_set_number(outcome, "time", run->point.time);
	if (run->damage.kind != FAULT_NONE)
		return fault_set(why, FAULT_OPERATOR, "%s; all other mail was backed up, and earlier backups are kept",
		                 run->damage.what);
	if (r->may_delete && !backup_run_needs_repeat(job, json_object_get(outcome, "arrivals")) &&
	    !repository_prune(run, why))
		return fault_context(why, "the backup was made, but old ones cannot be deleted");
	return run->unreadable.kind == FAULT_NONE ||
	       fault_set(why, FAULT_OPERATOR, "the backup was made, but earlier ones cannot be checked: %s",
	                 run->unreadable.what);
}

/* Only a definite answer chooses the older form, because that uploads all changed packs completely. */
static bool choose_form_of_packs(struct repository_run *run, struct fault *why)
{
	run->uses_maps = daemon_features_check(run->repository->config, NAMING_KNOWS_BACKUP_MAPS,
	                                       "backups can share blocks", why);
	return run->uses_maps || why->kind == FAULT_LIMIT;
}

static bool back_up_server(struct repository *r, const json_t *job, json_t *outcome, struct fault *why)
{
	struct chosen_partitions p;
	struct repository_run run = { .repository = r,
		                      .partitions = &p.all,
		                      .server = repository_name(json_get_text(job, "server"), &r->arena),
		                      .is_full = json_get_flag(job, "is_full"),
		                      .verifies_all = json_get_flag(job, "verifies_all"),
		                      .lacks_history = json_get_flag(job, "lacks_history"),
		                      .last_serial = json_get_number(job, "last_serial"),
		                      .cutoff = json_get_number(job, "cutoff"),
		                      .point = { .is_undated = json_get_flag(job, "is_undated") } };
	const struct storage_standing standing = standing_of_job(job);
	bool ok;

	if (!chosen_partitions_read(r->config, NULL, &p, why) ||
	    !backup_settings_open_archive(r->config, NULL, &r->arena, &run.archive, why))
		return false;
	if (!choose_form_of_packs(&run, why))
		return false;
	if (run.archive != NULL)
		run.archive->standing = standing;
	ok = store_point_with_room(&run, job, outcome, why) && conclude_run(&run, job, outcome, why);
	registry_set_number(outcome, "kept_from", run.kept_from);
	return ok;
}

struct test_job {
	const struct config *config;
	const json_t *job;
};

/* A test can take so long that its point is pruned meanwhile, which is no sign of damage. */
static bool test_newest_point(const struct restore_test *t, const void *arg, struct fault *why)
{
	const struct test_job *j = arg;
	struct backup_points chosen, now;
	struct repository r;
	struct fault ignored;
	bool ok = repository_open_known(&r, j->config, NULL, json_get_text(j->job, "repository"), why) &&
	          repository_points(&r, json_get_text(j->job, "test"), &chosen, why);

	if (!ok || chosen.count == 0) {
		if (ok)
			ok = fault_set(why, FAULT_TRANSIENT, "%s contains no backup of this server", r.url);
		why->kind = FAULT_TRANSIENT;
	} else {
		struct backup_point *p = &chosen.at[chosen.count - 1];

		ok = repository_load(&r, p, why) &&
		     scheduled_test_check_room(j->config, t->scratch, repository_point_size(p), why) &&
		     restore_test_point(t, &r, p, why);
		if (!ok && why->kind != FAULT_TRANSIENT && repository_points(&r, p->server, &now, &ignored) &&
		    now.count > 0 && now.at[0].serial > p->serial)
			(void)fault_set(why, FAULT_TRANSIENT,
			                "the backup has expired during its test; raise backup_keep_s");
	}
	repository_close(&r);
	return ok;
}

static bool do_test_job(const struct config *c, const json_t *job, json_t *outcome, struct fault *why)
{
	const struct test_job j = { c, job };
	const bool ok = scheduled_test_run(c, json_get_flag(job, "reads_archive"), test_newest_point, &j, why);

	registry_set_flag(outcome, "is_conclusive", ok || why->kind != FAULT_TRANSIENT);
	return ok;
}

static bool do_upload_job(const struct config *c, const json_t *job, json_t *outcome, struct fault *why)
{
	struct repository r;
	bool ok;

	scheduled_test_clean(c);
	ok = backup_holding_open(&r, c, json_get_text(job, "site"), json_get_text(job, "repository"), why) &&
	     storage_guard_admit(&r, standing_of_job(job), why) &&
	     (json_object_get(job, "server") != NULL ? back_up_server(&r, job, outcome, why)
	      : json_object_get(job, "copy") != NULL
	              ? backup_holding_update(&r, job, outcome, why)
	              : host_files_save(&r, json_get_number(job, "round"), outcome, why));
	registry_set_number(outcome, "bytes", r.uploaded);
	registry_set_text(outcome, "repository", bytes_of(r.id));
	repository_close(&r);
	return ok;
}

static int do_backup_job(const json_t *job, struct bytes settings)
{
	struct config *c = config_unpack(settings, json_get_text(job, "config"));
	json_t *outcome = json_pack("{s:I}", "time", (json_int_t)clock_wall_s());
	struct fault why;
	int status;

	backup_waiting_report(c, job);
	if (!(json_object_get(job, "test") != NULL ? do_test_job(c, job, outcome, &why)
	                                           : do_upload_job(c, job, outcome, &why)))
		(void)json_object_set_new(outcome, "error", backup_record_text(why.what));
	status = json_dumpfd(outcome, STDOUT_FILENO, JSON_COMPACT) == 0 ? 0 : 1;
	json_decref(outcome);
	config_free(&c);
	return status;
}

int backup_worker_main(void)
{
	struct buffer input = { 0 };
	int status = EXIT_USAGE;
	sigset_t none;
	size_t line;
	json_t *job;

	(void)sigemptyset(&none);
	(void)sigprocmask(SIG_SETMASK, &none, NULL);
	(void)prctl(PR_SET_PDEATHSIG, SIGKILL);
	thread_set_name("roost-backup");
	thread_set_priority(THREAD_BULK);
	log_set_level(LOG_ERROR);
	for (ssize_t n; (n = pread(STDIN_FILENO, buffer_reserve(&input, JOB_PIECE), JOB_PIECE, (off_t)input.n)) > 0;)
		input.n += (size_t)n;
	line = bytes_find(buffer_bytes(&input), '\n');
	job = json_loadb((const char *)input.p, line, 0, NULL);
	if (job != NULL && json_get_number(job, "parent") == (uint64_t)getppid())
		status = do_backup_job(job, bytes_from(buffer_bytes(&input), line + 1));
	directory_link_disconnect(directory_link_shared());
	json_decref(job);
	buffer_fini(&input);
	return status;
}
