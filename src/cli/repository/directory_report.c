/* directory_report.c - the commands' side of backup_directory.h. A directory is known by its absolute path. */
#include "directory_report.h"

#include <stdio.h>
#include <string.h>

#include "backup_manifest.h"
#include "backup_settings.h"
#include "clock.h"
#include "registry_remote.h"

struct directory_update {
	const struct config *config;
	struct backup_outcome outcome;
	enum backup_check check;
	bool is_checked, is_due;
	struct arena arena;
};

static void describe_directory(struct directory_update *u, const struct config *c, const char *dir, const char *error)
{
	const char *server = config_string(c, "servername"), *member = config_string(c, "member");
	struct bytes path = bytes_of(strstr(dir, "://") != NULL ? dir : backup_settings_absolute(dir, &u->arena));

	while (path.n > 1 && path.p[path.n - 1] == '/')
		path.n--;
	u->config = c;
	u->outcome = (struct backup_outcome){ .server = server,
		                              .member = member != NULL ? member : server,
		                              .directory = arena_str(&u->arena, path),
		                              .time = clock_wall_s(),
		                              .error = error };
}

/* Frees U. */
static void send_directory_update(struct directory_update *u, registry_update_fn *fn)
{
	struct fault why;

	if (u->outcome.server != NULL && config_is_set(u->config, "mupdate_server") &&
	    !registry_remote_note(u->config, fn, u, &why))
		(void)fprintf(stderr, "roost backup: `roost status` will not show this run: %s\n", why.what);
	arena_fini(&u->arena);
}

static bool write_directory_run(void *arg, struct registry_txn *t, struct fault *why)
{
	const struct directory_update *u = arg;

	(void)why;
	backup_record_write(t, &u->outcome);
	backup_directory_note_run(t, &u->outcome, u->is_checked);
	return true;
}

void directory_report_run(const struct config *c, const char *dir, int64_t began, bool is_checked, const char *error)
{
	struct directory_update u = { .is_checked = is_checked };

	describe_directory(&u, c, dir, error);
	u.outcome.time = began;
	send_directory_update(&u, write_directory_run);
}

static bool write_directory_check(void *arg, struct registry_txn *t, struct fault *why)
{
	const struct directory_update *u = arg;

	(void)why;
	backup_directory_note_check(t, &u->outcome, u->check);
	return true;
}

void directory_report_check(const struct config *c, const char *dir, enum backup_check check, const char *error)
{
	struct directory_update u = { .check = check };
	struct backup_manifest m = { 0 };
	struct fault ignored;

	describe_directory(&u, c, dir, error);
	if (backup_manifest_read(dir, &m, &ignored) && m.run.member[0] != '\0') {
		u.outcome.server = m.run.server;
		u.outcome.member = m.run.member;
	}
	send_directory_update(&u, write_directory_check);
	backup_manifest_fini(&m);
}

static bool read_directory_due(void *arg, struct registry_txn *t, struct fault *why)
{
	struct directory_update *u = arg;

	(void)why;
	u->is_due = backup_directory_is_due(t, &u->outcome, u->check, u->config);
	return true;
}

bool directory_report_is_due(const struct config *c, const char *dir, enum backup_check check)
{
	struct directory_update u = { .check = check };

	describe_directory(&u, c, dir, NULL);
	send_directory_update(&u, read_directory_due);
	return u.is_due;
}

static bool remove_directory_entry(void *arg, struct registry_txn *t, struct fault *why)
{
	const struct backup_outcome *o = arg;

	return backup_directory_retire(t, o->server, o->directory) ||
	       fault_set(why, FAULT_CLIENT, "no backup of that server in that directory is known; see `roost status`");
}

bool directory_report_retire(const struct config *c, const char *server, const char *dir, struct fault *why)
{
	struct directory_update u = { 0 };
	bool ok;

	describe_directory(&u, c, dir, NULL);
	u.outcome.server = server;
	ok = registry_remote_once(c, remove_directory_entry, &u.outcome, why);
	arena_fini(&u.arena);
	return ok;
}
