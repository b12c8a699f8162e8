/* directory_backup.c - one run of `roost backup DIR`: copy what is new, delete what has expired, and check the result.
 */
#include "directory_backup.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <libgen.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "alloc.h"
#include "backup_marks.h"
#include "backup_reader.h"
#include "backup_retention.h"
#include "backup_set.h"
#include "backup_source.h"
#include "chosen_partitions.h"
#include "clock.h"
#include "directory_report.h"
#include "file.h"
#include "known_damage.h"
#include "restore_test.h"
#include "storage_guard.h"
#include "time_trust.h"

#define MIN_FULL_BACKUPS 2
#define MAX_COPY_RETRIES 2
#define SHORTAGE_GRACE_S 86400

struct directory_run {
	const struct args *args;
	const struct config *config;
	const char *dir;
	char *shortage; /* the path of a file that dates the first warning of an early deletion */
	struct chosen_partitions partitions;
	struct backup_request request;
};

static void warn_of_missing_parent(const char *dir)
{
	char *path = must_strdup(dir);
	const char *parent = dirname(path);

	if (access(parent, F_OK) != 0 && errno == ENOENT)
		(void)fprintf(stderr,
		              "warning: %s does not exist, and is created. Check that the backup's disk is mounted\n",
		              parent);
	free(path);
}

static bool make_writable_dir(const char *dir, struct fault *why)
{
	return file_make_dirs(dir, 0700, why) &&
	       (access(dir, W_OK | X_OK) == 0 || fault_errno(why, FAULT_OPERATOR, errno, "%s", dir));
}

/* Keep the archived mail that the backup in DIR refers to, and all that is in use now. */
static bool hold_archive_for(const struct config *c, const struct partition_options *all, const char *dir,
                             struct fault *why)
{
	uint64_t time = (uint64_t)clock_wall_s();
	struct archive *archive = NULL;
	char *real, *name;
	bool ok = archive_open(c, &archive, why);

	/* Nothing would ever release the hold for a mistyped path. */
	if (archive == NULL || !(ok = make_writable_dir(dir, why))) {
		archive_close(&archive);
		return ok;
	}
	for (size_t i = 0; i < all->count; i++) {
		char *path = backup_set_path(dir, i, all->names[i]);

		time = backup_reader_oldest_time(path, time);
		free(path);
	}
	real = realpath(dir, NULL);
	/* The same path may be another directory on another member's host. */
	name = must_printf("%s:%s", config_string(c, "member"), real != NULL ? real : dir);
	/* Without the directory, the earlier hold stays until a later run. */
	(void)storage_guard_ask(c, &archive->standing, why);
	ok = archive_hold(archive, config_string(c, "servername"), name, time > 0 ? (int64_t)time : 1, why);
	archive_close(&archive);
	free(real);
	free(name);
	return ok;
}

/* ---- retention ---- */

static bool prunes(const struct directory_run *r)
{
	return r->request.run.state != BACKUP_STALE && (args_has(r->args, "--keep") || args_has(r->args, "--prune"));
}

static int64_t member_time_cutoff(const struct directory_run *r, int64_t age_s)
{
	int64_t cutoff;

	time_trust_read(config_string(r->config, "configdirectory"), "backend");
	cutoff = time_trust_cutoff(age_s);
	time_trust_stop();
	return cutoff;
}

static struct backup_retention regular_retention(const struct directory_run *r)
{
	const int64_t keep_s = (int64_t)config_number(r->config, "backup_keep_s");

	return (struct backup_retention){
		.partitions = &r->partitions.all,
		.dir = r->dir,
		.keep = args_number(r->args, "--keep", MIN_FULL_BACKUPS),
		.cutoff = args_has(r->args, "--prune") ? member_time_cutoff(r, keep_s) : INT64_MAX,
	};
}

/* Whether the shortage has lasted for SHORTAGE_GRACE_S. The first call begins that time. */
static bool has_shortage_lasted(const struct directory_run *r)
{
	const struct timespec times[] = { { .tv_nsec = UTIME_OMIT }, { .tv_sec = clock_wall_s() } };
	int fd = file_open(r->shortage, O_WRONLY | O_CREAT | O_EXCL, 0600, NULL);
	struct stat st;

	if (fd >= 0)
		(void)futimens(fd, times); /* a file server's clock may differ */
	file_close(&fd);
	return stat(r->shortage, &st) == 0 && st.st_mtime < member_time_cutoff(r, SHORTAGE_GRACE_S);
}

/* Delete unexpired full backups until SIZE bytes are free, but only if that can be reached, and only a day after the
 * first warning. False with WHY: the deletion is waiting or has failed, which the operator has to learn. */
static bool prune_early(const struct directory_run *r, uint64_t size, struct fault *why)
{
	const uint64_t lacking = disk_lacking_bytes(r->dir, size);
	struct backup_retention early = regular_retention(r);
	const size_t least = early.keep > MIN_FULL_BACKUPS ? early.keep : MIN_FULL_BACKUPS;

	early.keep = least;
	early.cutoff = INT64_MAX;
	if (!args_has(r->args, "--prune") || lacking == 0 || backup_retention_surplus(&early) < lacking) {
		(void)unlink(r->shortage);
		return true;
	}
	if (!has_shortage_lasted(r))
		return fault_set(
			why, FAULT_OPERATOR,
			"the disk is short of space; if that lasts for a day, the oldest full backups are deleted early");
	if (!backup_retention_verify(&early, why))
		return fault_context(why, "the disk is short of space, but nothing is deleted");
	(void)fprintf(stderr, "warning: the disk of %s is short of space, so its oldest full backups are deleted\n",
	              r->dir);
	for (early.keep = backup_retention_count(&early); early.keep >= least && disk_lacking_bytes(r->dir, size) > 0;
	     early.keep--) {
		if (!backup_retention_prune(&early, stdout, why))
			return false;
	}
	(void)unlink(r->shortage);
	return true;
}

/* After the copy has failed with WHY, which may be extended. Returns whether a second attempt has more room. */
static bool make_room(const struct directory_run *r, struct fault *why)
{
	const struct backup_retention regular = regular_retention(r);
	const uint64_t size = backup_retention_full_size(&regular), expired = backup_retention_surplus(&regular);
	struct fault cause;

	if (disk_lacking_bytes(r->dir, size) == 0)
		return false;
	if ((expired > 0 &&
	     !(backup_retention_verify(&regular, &cause) && backup_retention_prune(&regular, stdout, &cause))) ||
	    (expired == 0 && !prune_early(r, size, &cause)))
		return fault_context(why, "%s", cause.what);
	return expired > 0 || disk_lacking_bytes(r->dir, size) == 0;
}

static bool shares_disk_with_mail(const struct directory_run *r)
{
	struct stat backup, mail;

	for (size_t i = 0; i < r->partitions.all.count; i++) {
		if (stat(r->dir, &backup) == 0 && stat(r->partitions.all.at[i].dir, &mail) == 0 &&
		    mail.st_dev == backup.st_dev)
			return true;
	}
	return false;
}

/* Old backups must not take the space that new mail needs. */
static bool prune_after_run(const struct directory_run *r, struct fault *why)
{
	const struct backup_retention regular = regular_retention(r);
	const uint64_t reserve = shares_disk_with_mail(r) ? disk_reserve_for_mail(r->config, r->dir) : 0;

	return backup_retention_prune(&regular, stdout, why) &&
	       (prune_early(r, reserve, why) || fault_context(why, "the backup was made")) &&
	       hold_archive_for(r->config, &r->partitions.all, r->dir, why);
}

/* ---- copying ---- */

static bool check_archived_mail(const struct directory_run *r, struct fault *why)
{
	struct archive *archive;
	const bool ok = archive_open(r->config, &archive, why) && known_damage_check(&r->partitions.all, archive, why);

	archive_close(&archive);
	return ok || fault_context(why, "the backup was made, but is incomplete");
}

/* The member then keeps the entries that the next run adds. */
static void mark_backed_up(const struct directory_run *r)
{
	const struct partition_options *all = &r->partitions.all;

	for (size_t i = 0; i < all->count; i++) {
		char *path = backup_set_path(r->dir, i, all->names[i]);
		struct backup_manifest m = { 0 };

		if (backup_manifest_read(path, &m, NULL) && m.base_count > 0)
			backup_mark_set(all->at[i].dir, path, m.bases[0].last);
		backup_manifest_fini(&m);
		free(path);
	}
}

/* The first retry follows the deletion of expired backups, and the second that of others. */
static bool copy_with_room(struct directory_run *r, struct fault *why)
{
	for (unsigned retries = 0;; retries++) {
		*r->request.has_copy_failed_r = false;
		if (backup_set_make(&r->partitions.all, r->dir, &r->request, why)) {
			mark_backed_up(r);
			return true;
		}
		if (retries == MAX_COPY_RETRIES || !*r->request.has_copy_failed_r || !prunes(r) || !make_room(r, why))
			return false;
	}
}

/* A replica applies an entry after the master has acknowledged it, and only applied entries are copied. A partition
 * that cannot be read is left to the copy, which reports the damage. */
static void await_acknowledged_mail(struct directory_run *r, struct fault *reason)
{
	if (r->request.run.state == BACKUP_IN_SYNC && !backup_cut_await_applied(&r->partitions.all, reason) &&
	    reason->kind == FAULT_TRANSIENT)
		r->request.run.state = BACKUP_STALE;
}

/* What a stale member has is still copied: it may be more than the backup has. */
static bool copy_member(struct directory_run *r, struct fault *why)
{
	struct fault reason = { 0 }, not_held;
	bool is_held;

	*r->request.is_damaged_r = false;
	if (!chosen_partitions_read(r->config, NULL, &r->partitions, why))
		return false;
	backup_source_examine(r->config, r->partitions.all.at[0].dir, &r->request.run, &reason);
	await_acknowledged_mail(r, &reason);
	is_held = hold_archive_for(r->config, &r->partitions.all, r->dir, &not_held);
	if (!copy_with_room(r, why))
		return false;
	backup_source_describe(r->dir, false, stdout);
	if (*r->request.is_damaged_r)
		return fault_set(
			why, FAULT_OPERATOR,
			"the member is damaged, and the backup has everything except the damaged messages; keep the "
			"earlier full backups, and run `roost verify`");
	if (!is_held)
		return fault_set(why, FAULT_OPERATOR,
		                 "the backup was made, but the archive may not keep its old mail; repeat it: %s",
		                 not_held.what);
	if (!check_archived_mail(r, why))
		return false;
	if (prunes(r))
		return prune_after_run(r, why);
	return r->request.run.state != BACKUP_STALE || r->request.is_forced ||
	       fault_set(why, FAULT_OPERATOR,
	                 "the backup may be missing mail of %s: %s; back up a member that is in sync, or accept "
	                 "this with --force",
	                 r->request.run.server, reason.what);
}

static bool copy_and_record(struct directory_run *r, struct fault *why)
{
	const int64_t began = clock_wall_s();
	const bool ok = copy_member(r, why);

	directory_report_run(r->config, r->dir, began, args_has(r->args, "--check"), ok ? NULL : why->what);
	return ok;
}

/* ---- checks ---- */

bool directory_backup_verify(const struct config *c, const char *dir, struct fault *why)
{
	uint64_t problems;
	const bool ok = backup_set_verify(dir, stdout, &problems, why) &&
	                (problems == 0 ||
	                 fault_set(why, FAULT_OPERATOR,
	                           "%s: %" PRIu64
	                           " problems found; if a full backup is damaged, move it away, and `roost "
	                           "backup` will write a new one",
	                           dir, problems));

	if (c != NULL)
		directory_report_check(c, dir, BACKUP_VERIFICATION, ok ? NULL : why->what);
	return ok;
}

/* A full backup that is marked as damaged is not continued, so the second copy replaces it from the member. */
static bool verify_and_replace(struct directory_run *r, struct fault *why)
{
	if (directory_backup_verify(r->config, r->dir, why))
		return true;
	return backup_set_mark_damage(&r->partitions.all, r->dir) && copy_and_record(r, why) &&
	       directory_backup_verify(r->config, r->dir, why);
}

static bool run_directory_test(const struct restore_test *t, const void *arg, struct fault *why)
{
	const struct directory_run *r = arg;

	return restore_test_directory(t, r->config, r->dir, 0, why);
}

/* A test that could not run is a problem in the status, but the backup has succeeded. */
static bool test_and_record(const struct directory_run *r, struct fault *why)
{
	const bool ok = scheduled_test_run(r->config, false, run_directory_test, r, why) ||
	                fault_context(why, "the restore test has failed");

	directory_report_check(r->config, r->dir, BACKUP_RESTORE_TEST, ok ? NULL : why->what);
	if (ok)
		(void)printf("the backup has passed a restore test\n");
	else if (why->kind == FAULT_TRANSIENT)
		(void)fprintf(stderr, "warning: %s\n", why->what);
	return ok || why->kind == FAULT_TRANSIENT;
}

static bool check_when_due(struct directory_run *r, struct fault *why)
{
	const bool is_intact = !directory_report_is_due(r->config, r->dir, BACKUP_VERIFICATION) ||
	                       verify_and_replace(r, why);
	struct fault second;

	scheduled_test_clean(r->config);
	return (!directory_report_is_due(r->config, r->dir, BACKUP_RESTORE_TEST) ||
	        test_and_record(r, is_intact ? why : &second)) &&
	       is_intact;
}

bool directory_backup_make(const struct args *a, const char *dir, struct fault *why)
{
	bool is_damaged = false, has_copy_failed = false, ok;
	struct directory_run r = {
		.args = a,
		.config = a->config,
		.dir = dir,
		.shortage = must_printf("%s/short-of-space", dir),
		.request = { .is_forced = args_has(a, "--force"),
		             .out = stdout,
		             .is_damaged_r = &is_damaged,
		             .has_copy_failed_r = &has_copy_failed },
	};

	warn_of_missing_parent(dir);
	ok = copy_and_record(&r, why) && (!args_has(a, "--check") || check_when_due(&r, why));
	free(r.shortage);
	return ok;
}
