/* restore_host.c - restores members from a repository, and with --cluster first their host's files. */
#include <libgen.h>
#include <string.h>

#include "archive_relabel.h"
#include "backup_settings.h"
#include "chosen_partitions.h"
#include "cluster_backup.h"
#include "config_places.h"
#include "file.h"
#include "host_files.h"
#include "restored_mail.h"
#include "restored_secrets.h"
#include "storage_guard.h"
#include "store_tool.h"
#include "utc.h"

/* The archive of MEMBER is completed from the copy in R, or with IS_DRILL and no copy from the live archive. */
static bool complete_archive(struct repository *r, bool has_copy, bool is_drill, const struct config *member,
                             const struct chosen_partitions *p, struct fault *why)
{
	struct archive *archive = NULL, *copy = NULL;
	struct arena arena = { 0 };
	bool ok = backup_settings_open_archive(member, NULL, &arena, &archive, why) &&
	          (!(has_copy || is_drill) ||
	           backup_settings_open_archive(r->config, has_copy ? r : NULL, &arena, &copy, why)) &&
	          (archive == NULL || restored_mail_label(archive, entry_hash(bytes_of(r->site)), why));

	ok = ok && restored_mail_complete(p->all.at + p->first, p->end - p->first, archive, copy, stdout, why);
	arena_fini(&arena);
	return ok;
}

void restore_report_losses(void)
{
	struct fault why;

	(void)fault_set(&why, FAULT_OPERATOR,
	                "the backup is damaged: the losses are named above, and everything else was restored");
	command_fail_at_end(&why);
}

static bool restore_one_member(const struct args *a, struct repository *r, const struct backup_points *chosen,
                               const struct config *member, struct fault *why)
{
	const char *server = config_string(member, "servername");
	bool is_damaged = false;
	const struct restore_request request = { .is_damaged_r = &is_damaged,
		                                 .server = server != NULL ? server : "",
		                                 .is_exact = args_has(a, "--exact"),
		                                 .is_forced = args_has(a, "--force"),
		                                 .out = stdout };
	const struct backup_point *point;
	struct chosen_partitions p;
	char time[UTC_TEXT];

	if (!chosen_partitions_read(member, args_text(a, "--partition"), &p, why) ||
	    (point = repository_point_of(chosen, repository_name(request.server, &r->arena), why)) == NULL)
		return false;
	utc_text((int64_t)point->time, UTC_READABLE, time);
	(void)printf("%s: restoring the backup of %s at %s\n", config_path(member), point->server, time);
	storage_guard_warn(point);
	if (!repository_restore(r, point, &p.all, args_text(a, "--partition"), &request, why))
		return false;
	if (is_damaged || r->lost_chunks > 0)
		restore_report_losses();
	return complete_archive(r, point->has_archive, args_has(a, "--drill"), member, &p, why);
}

bool cluster_restore_member(const struct args *a, const struct config *c, struct fault *why)
{
	struct backup_points chosen;
	struct repository r;
	const bool ok = repository_open(&r, c, why) &&
	                repository_choose(&r, config_string(c, "servername"), args_number(a, "--until", 0), false, NULL,
	                                  &chosen, why) &&
	                restore_one_member(a, &r, &chosen, c, why);

	repository_close(&r);
	return ok;
}

/* The members check the archive again even if it is still incomplete. */
static bool refill_live_archive(struct repository *r, const struct chosen_partitions *p, struct fault *why)
{
	const uint64_t site = entry_hash(bytes_of(r->site));
	struct archive *archive = NULL, *copy = NULL;
	struct fault ignored;
	bool ok;

	if (!backup_settings_open_archive(r->config, NULL, &r->arena, &archive, why) ||
	    !backup_settings_open_archive(r->config, r, &r->arena, &copy, why))
		return false;
	if (archive == NULL)
		return config_fault(r->config, "archive_url", why, "is not set");
	if (!restored_mail_label(archive, site, why))
		return false;
	ok = restored_mail_complete(p->all.at, p->all.count, archive, copy, stdout, why);
	return archive_relabel(archive, site, ok ? why : &ignored) && ok;
}

bool cluster_restore_archive(const struct config *c, struct fault *why)
{
	struct repository r = { 0 };
	struct chosen_partitions p;
	const bool ok = chosen_partitions_read(c, NULL, &p, why) &&
	                (store_has_content(p.all.at[0].dir) ||
	                 fault_set(why, FAULT_CLIENT, "%s is empty", p.all.at[0].dir)) &&
	                repository_open(&r, c, why) && refill_live_archive(&r, &p, why);

	if (ok)
		(void)printf("the archive has all mail of this server\n");
	repository_close(&r);
	return ok;
}

/* 0: the archive has no label, or cannot be read. */
static uint64_t read_archive_identity(const struct config *c, struct arena *a)
{
	struct archive_label label;
	struct archive *archive;
	struct fault ignored;
	const bool ok = backup_settings_open_archive(c, NULL, a, &archive, &ignored) && archive != NULL &&
	                archive_read_label(archive, &label, &ignored);

	return ok ? label.identity : 0;
}

/* The labels reveal a second name of the live archive, such as another mount point. Equal URLs are left to the check of
 * the host's files, because a repeated drill may be using a restored configuration. */
static bool check_drill_place(struct repository *r, const char *drill, struct fault *why)
{
	const struct config *c = backup_settings_with_archive(r->config, drill, &r->arena);
	uint64_t identity;

	if (bytes_equal(config_url(c, "archive_url"), config_url(r->config, "archive_url")))
		return true;
	identity = read_archive_identity(c, &r->arena);
	return identity == 0 || identity != read_archive_identity(r->config, &r->arena) ||
	       fault_set(why, FAULT_CLIENT, "--drill needs a new place, but %s has the label of the live archive",
	                 drill);
}

/* A file that was there already has not been rewritten. */
static bool check_drill_config(const struct config *c, const char *drill, struct fault *why)
{
	const char *archive = config_string(c, "archive_url");

	if (config_string(c, "backup_url") != NULL)
		return config_fault(c, "backup_url", why,
		                    "a drill must not write to the live backups; remove this line");
	return archive == NULL || strcmp(archive, drill) == 0 ||
	       config_fault(c, "archive_url", why, "a drill must not use the live archive; change this line");
}

static bool restore_daemon(const struct args *a, struct repository *r, const struct backup_points *chosen,
                           const char *path, struct fault *why)
{
	struct config *c = config_read(path, why);
	const char *name, *dir;
	bool ok = c != NULL && (!args_has(a, "--drill") || check_drill_config(c, args_text(a, "--drill"), why));

	if (ok && config_is_set(c, "directory_conversion"))
		ok = config_fault(c, "directory_conversion", why,
		                  "a restored directory starts empty; remove this line, and repeat the command");
	if (ok && config_is_set(c, "member") && config_family(c, "partition-", 0, &name, &dir))
		ok = restore_one_member(a, r, chosen, c, why);
	config_free(&c);
	return ok;
}

/* PATH is a daemon's configuration. */
static bool mark_old_secrets(struct repository *r, const struct host_restore *h, const char *path, struct fault *why)
{
	const char *dir = dirname(arena_str(&r->arena, bytes_of(path)));

	if (!h->has_replaced_secrets || h->drill != NULL)
		return true;
	return file_replace(arena_printf(&r->arena, "%s/" RESTORED_SECRETS_FILE, dir),
	                    BYTES_LIT("While this file exists, `roost status` reports old_secrets_restored.\n"), 0644,
	                    why);
}

bool cluster_restore_host(const struct args *a, const struct config *c, struct fault *why)
{
	struct host_restore h = { .host = args_text(a, "--host"),
		                  .until = args_number(a, "--until", 0),
		                  .drill = args_text(a, "--drill"),
		                  .recovery_key = args_text(a, "--recovery-key") };
	struct backup_points chosen;
	struct repository r;
	size_t failures = 0;
	const char *path;
	json_t *name;
	const bool ok = repository_open(&r, c, why) && (h.drill == NULL || check_drill_place(&r, h.drill, why)) &&
	                repository_choose(&r, NULL, h.until, !args_has(a, "--force"), stdout, &chosen, why) &&
	                host_files_restore(&r, &h, why);

	json_object_foreach (ok ? h.daemons : NULL, path, name) {
		if (mark_old_secrets(&r, &h, path, why) && restore_daemon(a, &r, &chosen, path, why)) {
			(void)printf("%s can be started\n", json_string_value(name));
		} else {
			(void)printf("%s: FAILED: %s\n", json_string_value(name), why->what);
			failures++;
		}
	}
	if (h.has_replaced_secrets && h.drill == NULL)
		(void)fprintf(
			stderr,
			"warning: the restored passwords and keys are older than your newest recovery key. If you "
			"have replaced them since, replace them again once the hosts run; on a site, with `roost "
			"setup new-secrets`. Keep your present key files too, for the later backups\n");
	repository_close(&r);
	return ok && (failures == 0 ||
	              fault_set(why, FAULT_OPERATOR, "the restore is incomplete; remove the cause and run it again"));
}
