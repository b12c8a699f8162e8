/* directory_backup.c - one run of `roost backup DIR`: copy what is new, delete what has expired, and check the result.
 */
#include "directory_backup.h"

#include <errno.h>
#include <inttypes.h>
#include <libgen.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "alloc.h"
#include "backup_reader.h"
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
#define FULL_DISK_BYTES (1u << 20)

struct directory_run {
	const struct args *args;
	const struct config *config;
	const char *dir;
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

static bool prune_expired(const struct directory_run *r, size_t keep, struct fault *why)
{
	int64_t cutoff = INT64_MAX;

	if (args_has(r->args, "--prune")) {
		time_trust_read(config_string(r->config, "configdirectory"), "backend");
		cutoff = time_trust_cutoff((int64_t)config_number(r->config, "backup_keep_s"));
		time_trust_stop();
	}
	return backup_set_prune(&r->partitions.all, r->dir, keep, cutoff, stdout, why);
}

/* Returns whether it has deleted one. With --keep alone, that is the one which this run was about to replace. */
static bool prune_oldest_early(const struct directory_run *r)
{
	const size_t count = backup_set_count(&r->partitions.all, r->dir);
	const size_t keep = args_number(r->args, "--keep", MIN_FULL_BACKUPS);
	struct fault ignored;

	if (count <= MIN_FULL_BACKUPS || count < keep + args_has(r->args, "--prune"))
		return false;
	(void)fprintf(stderr, "warning: the disk of %s is short of space, so its oldest full backup is deleted\n",
	              r->dir);
	return backup_set_prune(&r->partitions.all, r->dir, count - 1, INT64_MAX, stdout, &ignored) &&
	       backup_set_count(&r->partitions.all, r->dir) < count;
}

/* A failed run leaves its files until the next one, so the disk is still full. */
static bool make_room(const struct directory_run *r)
{
	const size_t count = backup_set_count(&r->partitions.all, r->dir);
	struct backup_manifest m = { 0 };
	struct fault ignored;
	struct statvfs disk;
	const bool is_ours = backup_manifest_read(r->dir, &m, &ignored) && m.exists &&
	                     !backup_manifest_is_foreign(&m, r->request.run.server);

	backup_manifest_fini(&m);
	if (!is_ours || statvfs(r->dir, &disk) != 0 ||
	    (uint64_t)disk.f_bavail * disk.f_frsize > r->partitions.all.at[0].segment_size + FULL_DISK_BYTES)
		return false;
	return prune_expired(r, args_number(r->args, "--keep", MIN_FULL_BACKUPS), &ignored) &&
	       (backup_set_count(&r->partitions.all, r->dir) < count || prune_oldest_early(r));
}

/* Old backups must not take the space that new mail needs. */
static bool crowds_out_mail(const struct directory_run *r)
{
	struct stat backup, mail;

	if (stat(r->dir, &backup) != 0 || scheduled_test_check_room(r->config, r->dir, 0, NULL))
		return false;
	for (size_t i = 0; i < r->partitions.all.count; i++) {
		if (stat(r->partitions.all.at[i].dir, &mail) == 0 && mail.st_dev == backup.st_dev)
			return true;
	}
	return false;
}

static bool prune_after_run(const struct directory_run *r, struct fault *why)
{
	if (!prune_expired(r, args_number(r->args, "--keep", MIN_FULL_BACKUPS), why))
		return false;
	while (args_has(r->args, "--prune") && crowds_out_mail(r) && prune_oldest_early(r))
		continue;
	return hold_archive_for(r->config, &r->partitions.all, r->dir, why);
}

/* ---- copying ---- */

static bool check_archived_mail(const struct directory_run *r, struct fault *why)
{
	struct archive *archive;
	const bool ok = archive_open(r->config, &archive, why) && known_damage_check(&r->partitions.all, archive, why);

	archive_close(&archive);
	return ok || fault_context(why, "the backup was made, but is incomplete");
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
	is_held = hold_archive_for(r->config, &r->partitions.all, r->dir, &not_held);
	while (!backup_set_make(&r->partitions.all, r->dir, &r->request, why)) {
		if (!prunes(r) || !make_room(r))
			return false;
	}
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
	bool is_damaged = false;
	struct directory_run r = {
		.args = a,
		.config = a->config,
		.dir = dir,
		.request = { .is_forced = args_has(a, "--force"), .out = stdout, .is_damaged_r = &is_damaged },
	};

	warn_of_missing_parent(dir);
	return copy_and_record(&r, why) && (!args_has(a, "--check") || check_when_due(&r, why));
}
