/* backup_worker.c - does one job for a daemon: its server's run, or its host's files. It ends with the daemon. */
#include <signal.h>
#include <sys/prctl.h>
#include <unistd.h>

#include "backup_cluster.h"
#include "backup_round.h"
#include "backup_settings.h"
#include "backup_source.h"
#include "change.h"
#include "chosen_partitions.h"
#include "clock.h"
#include "cluster_backup.h"
#include "host_files.h"
#include "log.h"
#include "registry_remote.h"
#include "storage_guard.h"
#include "thread.h"

#define JOB_PIECE 4096

struct run_review {
	const json_t *job;
	json_t *arrivals;
};

static bool note_arrival(void *arrivals, const struct change *c)
{
	if (c->kind == CHANGE_MOVE && !bytes_equal_str(bytes_of(c->source), c->server))
		registry_set_number(arrivals, c->server, c->number);
	return true;
}

static bool review_run(void *arg, struct registry_txn *t, struct fault *why)
{
	const struct run_review *review = arg;

	change_each(t, 0, note_arrival, review->arrivals);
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

static bool back_up_server(struct repository *r, const json_t *job, json_t *outcome, struct fault *why)
{
	struct chosen_partitions p;
	struct repository_run run = { .repository = r,
		                      .partitions = &p.all,
		                      .server = repository_name(registry_text(job, "server"), &r->arena),
		                      .is_full = registry_flag(job, "is_full") };
	struct run_review review = { job, repository_keep(r, json_object()) };
	const struct storage_standing standing = standing_of_job(job);

	if (!chosen_partitions_read(r->config, NULL, &p, why) ||
	    !backup_settings_open_archive(r->config, NULL, &r->arena, &run.archive, why))
		return false;
	if (run.archive != NULL)
		run.archive->standing = standing;
	if (!check_still_in_sync(&run, why) || !repository_upload(&run, why) ||
	    json_object_set_new(run.point.record, "servers", backup_cluster_servers(r->config, why)) != 0 ||
	    !registry_remote_once(r->config, review_run, &review, why))
		return false;
	registry_set_text(run.point.record, "member", bytes_of(config_string(r->config, "member")));
	registry_set_number(run.point.record, "settled", registry_number(job, "settled"));
	(void)json_object_set(run.point.record, "arrivals", review.arrivals);
	(void)json_object_set(outcome, "arrivals", review.arrivals);
	storage_guard_mark(&run.point, standing);
	if (!repository_commit(&run, why))
		return false;
	registry_set_flag(outcome, "is_stored", true);
	registry_set_number(outcome, "time", run.point.time);
	if (run.damage.kind != FAULT_NONE)
		return fault_set(why, FAULT_OPERATOR, "%s; all other mail was backed up, and earlier backups are kept",
		                 run.damage.what);
	return !r->may_delete || backup_run_needs_repeat(job, review.arrivals) || repository_prune(&run, why) ||
	       fault_context(why, "the backup was made, but old ones cannot be deleted");
}

static int do_backup_job(const json_t *job, struct bytes settings)
{
	struct config *c = config_unpack(settings, registry_text(job, "config"));
	json_t *outcome = json_pack("{s:I}", "time", (json_int_t)clock_wall_s());
	struct repository r;
	struct fault why;
	int status;

	if (!repository_open_known(&r, c, registry_text(job, "site"), registry_text(job, "repository"), &why) ||
	    !storage_guard_admit(&r, standing_of_job(job), &why) ||
	    !(json_object_get(job, "server") != NULL
	              ? back_up_server(&r, job, outcome, &why)
	              : host_files_save(&r, registry_number(job, "round"), outcome, &why)))
		(void)json_object_set_new(outcome, "error", backup_cluster_error(&why));
	registry_set_number(outcome, "bytes", r.uploaded);
	registry_set_text(outcome, "repository", bytes_of(r.id));
	status = json_dumpfd(outcome, STDOUT_FILENO, JSON_COMPACT) == 0 ? 0 : 1;
	json_decref(outcome);
	repository_close(&r);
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
	if (job != NULL && registry_number(job, "parent") == (uint64_t)getppid())
		status = do_backup_job(job, bytes_from(buffer_bytes(&input), line + 1));
	json_decref(job);
	buffer_fini(&input);
	return status;
}
