/* backup_inspect.c - `roost backup --list` and `--test`. Both only read the backups and the archive. */
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "backup_cluster.h"
#include "backup_reader.h"
#include "backup_record.h"
#include "backup_settings.h"
#include "cluster_backup.h"
#include "directory_report.h"
#include "host_files.h"
#include "printer.h"
#include "registry_remote.h"
#include "restore_test.h"
#include "utc.h"

static void print_points(const struct args *a, const struct backup_points *all)
{
	static const struct table_column columns[] = { { "server", "SERVER", -16, false },
		                                       { "time", "TIME", -21, false },
		                                       { "is_complete", "COMPLETE", -9, false },
		                                       { "has_archive", "ARCHIVE COPY", 0, false },
		                                       { 0 } };

	printer_list(a->out, "backups", columns);
	for (size_t i = 0; i < all->count; i++) {
		PRINTER_ROW(a->out, cell_str(all->at[i].server), cell_time((int64_t)all->at[i].time),
		            cell_bool(!all->at[i].is_incomplete), cell_bool(all->at[i].has_archive));
	}
}

static struct bytes host_of_bundle(const char *name)
{
	const struct bytes rest = bytes_from(bytes_of(name), strlen(HOSTS_FOLDER));

	return bytes_sub(rest, 0, bytes_find(rest, '/'));
}

static void print_saved_hosts(struct printer *out, const struct repository_listing *l)
{
	static const struct table_column columns[] = { { "host", "HOST", -16, false },
		                                       { "changed", "FILES CHANGED", 0, false },
		                                       { 0 } };

	printer_text(out, "\n");
	printer_list(out, "hosts", columns);
	for (size_t i = 0; i < l->count; i++) {
		if (host_files_is_latest(l, i))
			PRINTER_ROW(out, cell_text(host_of_bundle(l->at[i].name)),
			            cell_time((int64_t)host_files_time(l->at[i].name)));
	}
}

static bool list_directory_times(struct printer *out, const char *dir, struct fault *why)
{
	char first[UTC_TEXT], last[UTC_TEXT];
	uint64_t oldest = 0, newest = 0;
	struct backup_manifest m;
	struct backup_cut cut;

	if (!backup_set_read(dir, 0, &cut, why) || !backup_reader_time_of(dir, 0, &newest, why))
		return false;
	for (size_t i = 0; i < cut.count; i++) {
		char *path = backup_set_path(dir, i, cut.at[i].name);
		const uint64_t time = backup_reader_oldest_time(path, INT64_MAX);

		oldest = time > oldest ? time : oldest;
		free(path);
	}
	if (backup_manifest_read(dir, &m, why) && m.run.time > newest)
		newest = m.run.time;
	backup_manifest_fini(&m);
	utc_text((int64_t)oldest, UTC_READABLE, first);
	utc_text((int64_t)(newest > oldest ? newest : oldest), UTC_READABLE, last);
	printer_text(out, "can be restored to times from %s to %s\n", first, last);
	printer_field(out, "first", cell_str(first));
	printer_field(out, "last", cell_str(last));
	return true;
}

bool cluster_backup_list(const struct args *a, const struct config *c, const char *dir, struct fault *why)
{
	struct repository_listing hosts;
	struct backup_points all;
	struct repository r;
	bool ok;

	if (dir != NULL)
		return list_directory_times(a->out, dir, why);
	ok = repository_open(&r, c, why) && repository_points(&r, args_text(a, "--server"), &all, why) &&
	     repository_list(&r, HOSTS_FOLDER, &hosts, why);
	if (ok) {
		print_points(a, &all);
		print_saved_hosts(a->out, &hosts);
	}
	repository_close(&r);
	return ok;
}

static bool test_point(struct repository *r, const struct backup_point *p, struct fault *why)
{
	struct restore_test test = { .out = stdout, .reads_archive = true };
	struct arena arena = { 0 };
	char time[UTC_TEXT];
	bool ok;

	utc_text((int64_t)p->time, UTC_READABLE, time);
	(void)printf("%s: testing the backup of %s\n", p->server, time);
	ok = (test.download = repository_download_scratch(r, p, DOWNLOAD_ALL, "test", &arena, why)) != NULL &&
	     (test.scratch = backup_settings_scratch(&arena, why)) != NULL && restore_test_point(&test, r, p, why);
	arena_fini(&arena);
	return ok;
}

static bool test_directory(const struct args *a, const struct config *c, const char *dir, struct fault *why)
{
	struct restore_test test = { .out = stdout, .reads_archive = true };
	struct arena arena = { 0 };
	const bool ok = (test.scratch = backup_settings_scratch(&arena, why)) != NULL &&
	                restore_test_directory(&test, c, dir, args_number(a, "--until", 0), why);

	arena_fini(&arena);
	if (!args_has(a, "--until") && !args_has(a, "--key-file"))
		directory_report_check(c, dir, BACKUP_RESTORE_TEST, ok ? NULL : why->what);
	return ok;
}

/* The test does not restore these, so it must not suggest that they are intact. */
static void warn_of_damaged_points(struct repository *r, const char *server)
{
	struct backup_points all = { 0 };
	struct fault ignored;
	size_t count = 0;

	(void)repository_points(r, server, &all, &ignored);
	for (size_t i = 0; i < all.count; i++)
		count += all.at[i].is_incomplete;
	if (count > 0)
		(void)printf("warning: %zu of the %zu backups are damaged or incomplete; see `roost backup --list`\n",
		             count, all.count);
}

static bool test_host_files(struct repository *r, struct fault *why)
{
	struct repository_listing l;
	bool ok = repository_list(r, HOSTS_FOLDER, &l, why);

	if (ok && l.count == 0)
		(void)printf(
			"warning: the backups have the files of no host; run `roost backup --files` as root on each\n");
	for (size_t i = 0; ok && i < l.count; i++) {
		if (host_files_is_latest(&l, i) &&
		    (ok = repository_keep(r, repository_read_json(r, l.at[i].name, why)) != NULL))
			(void)printf("host %.*s: its files are intact\n", BYTES_FMT(host_of_bundle(l.at[i].name)));
	}
	return ok;
}

struct cluster_test {
	struct arena arena;
	struct backup_cluster_ids id;
	const char *only; /* the server of --server, or NULL */
	json_t *servers;  /* of the running cluster; NULL unless the test is of its newest backups */
	json_t *errors;   /* by repository_name() of the server */
};

static void ask_running_cluster(struct cluster_test *t)
{
	const struct config *c = t->id.config;
	struct fault why;

	if (!registry_remote_note(c, backup_cluster_identify, &t->id, &why) ||
	    ((t->id.repository[0] != '\0' || config_is_set(c, "backup_holders")) &&
	     (t->servers = backup_cluster_servers(c, &why)) == NULL))
		(void)fprintf(stderr, "warning: `roost status` will not show this test: %s\n", why.what);
}

static void note_failed_test(struct cluster_test *t, const char *server, const struct fault *why)
{
	(void)printf("%s: FAILED: %s\n", server, why->what);
	(void)json_object_set_new_nocheck(t->errors, server, backup_record_text(why->what));
}

/* Without the running cluster, the newest point names the servers of its time. */
static void find_servers_without_backup(struct cluster_test *t, const struct backup_points *chosen)
{
	const struct backup_point *newest = &chosen->at[0];
	const json_t *servers;
	struct fault why;

	for (size_t i = 1; i < chosen->count; i++)
		newest = chosen->at[i].time > newest->time ? &chosen->at[i] : newest;
	servers = t->servers != NULL ? t->servers : json_object_get(newest->record, "servers");
	for (size_t i = 0; i < json_array_size(servers); i++) {
		const char *name = repository_name(json_string_value(json_array_get(servers, i)), &t->arena);

		if (repository_point_of(chosen, name, &why) == NULL)
			note_failed_test(t, name, &why);
	}
}

/* False with WHY only for a failure that concerns all servers. */
static bool test_repository(struct cluster_test *t, uint64_t until, struct fault *why)
{
	struct backup_points chosen = { 0 };
	struct repository r;
	bool ok = repository_open_known(&r, t->id.config, NULL, t->id.repository, why) &&
	          repository_choose(&r, t->only, until, false, stdout, &chosen, why);

	for (size_t i = 0; ok && i < chosen.count; i++) {
		if (test_point(&r, &chosen.at[i], why))
			(void)printf("%s: the restored mail matches\n", chosen.at[i].server);
		else
			note_failed_test(t, chosen.at[i].server, why);
	}
	if (ok && t->only == NULL)
		find_servers_without_backup(t, &chosen);
	if (ok)
		warn_of_damaged_points(&r, t->only);
	ok = ok && test_host_files(&r, why);
	repository_close(&r);
	return ok;
}

/* FAILURE, which may be NULL, counts for each server that has no error of its own. */
static void record_cluster_test(struct cluster_test *t, const struct fault *failure)
{
	json_t *common = failure != NULL ? backup_record_text(failure->what) : NULL;

	for (size_t i = 0; i < json_array_size(t->servers); i++) {
		const char *name = json_string_value(json_array_get(t->servers, i));
		json_t *own = json_object_get(t->errors, repository_name(name, &t->arena));

		if (t->only == NULL || strcasecmp(t->only, name) == 0)
			backup_cluster_record_test(t->id.config, name, own != NULL ? own : common);
	}
	json_decref(common);
}

bool cluster_backup_test(const struct args *a, const struct config *c, const char *dir, struct fault *why)
{
	struct cluster_test t = { .only = args_text(a, "--server") };
	bool ok;

	if (dir != NULL)
		return test_directory(a, c, dir, why);
	t.id = (struct backup_cluster_ids){ .config = c, .arena = &t.arena, .repository = "" };
	t.errors = json_object();
	if (config_is_set(c, "mupdate_server") && !args_has(a, "--until"))
		ask_running_cluster(&t);
	ok = test_repository(&t, args_number(a, "--until", 0), why);
	if (!args_has(a, "--key-file"))
		record_cluster_test(&t, ok ? NULL : why);
	if (ok && json_object_size(t.errors) > 0)
		ok = fault_set(
			why, FAULT_OPERATOR,
			"the test has failed; if the backup is damaged, `roost backup` replaces the damaged data");
	json_decref(t.servers);
	json_decref(t.errors);
	arena_fini(&t.arena);
	return ok;
}
