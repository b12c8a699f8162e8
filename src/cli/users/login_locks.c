/* login_locks.c - a lock at the source becomes an ordinary disabling, which every way of logging in and every release
 * obeys. The account records that the import has done it, and which file had the login (import_record.h). */
#include "login_locks.h"

#include "account_login.h"
#include "arena_grow.h"
#include "domain.h"
#include "import_record.h"
#include "user_access.h"

/* A file seems incomplete if it has lost more than both. */
#define MAX_LOST_LINES 3
#define MAX_LOST_PERCENT 10
#define MAX_PRINTED_MISSING 50

struct missing_login {
	const char *id, *name;
	uint64_t file; /* that had the login */
	bool has_bad_line, is_disabled;
	bool was_disabled; /* before this import, so it is only marked, and not reported */
};

struct missing_search {
	struct login_file *file;
	struct missing_logins *missing;
	struct map present; /* the ids of the accounts that have a line */
	struct map files;   /* the numbers of this file, and of those that had its users before */
};

/* Returns whether A was enabled. */
static bool disable_for_source(struct registry_txn *t, const struct account *a)
{
	if (json_get_flag(a->record, "disabled"))
		return false;
	user_access_disable(t, a);
	import_record_set_locked_by_source(t, a, true);
	return true;
}

static enum file_login_access follow_source_lock(const struct file_login *l, struct registry_txn *t,
                                                 const struct account *a)
{
	const bool is_switched = import_record_is_switched(t, a->id);

	if (l->lock != NULL && is_switched)
		return json_get_flag(a->record, "disabled") ? ACCESS_UNCHANGED : ACCESS_STAYS_ENABLED;
	if (l->lock != NULL)
		return disable_for_source(t, a) ? ACCESS_DISABLED : ACCESS_UNCHANGED;
	if (!import_record_is_locked_by_source(a))
		return ACCESS_UNCHANGED;
	if (is_switched)
		return ACCESS_STAYS_DISABLED;
	account_set_disabled(t, a, false);
	import_record_set_locked_by_source(t, a, false);
	return ACCESS_ENABLED;
}

void login_locks_follow(struct file_login *l, struct registry_txn *t, const struct account *a)
{
	l->former_file = import_record_login_file(a);
	l->access = follow_source_lock(l, t, a);
	/* A pipe often has only some lines of the file. */
	if (l->former_file == 0 || (l->former_file != l->file->number && !l->file->is_pipe))
		import_record_set_login_file(t, a, l->file->number);
}

static const struct file_login *find_line_of(const struct login_file *f, const char *name)
{
	struct buffer spelled = { 0 };
	const struct file_login *l;

	domain_spell_user(f->config, bytes_of(name), &spelled);
	l = map_get(&f->by_user, buffer_bytes(&spelled));
	buffer_fini(&spelled);
	return l;
}

static bool examine_for_missing_line(void *arg, struct bytes id, const json_t *record)
{
	struct missing_search *s = arg;
	struct missing_logins *m = s->missing;
	struct arena *arena = &s->file->arena;
	const struct file_login *line;
	struct missing_login *one;
	struct account a;

	account_from_record("", record, &a);
	if (map_get_u64(&s->files, import_record_login_file(&a)) == NULL || map_get(&s->present, id) != NULL)
		return true;
	if (a.state == ACCOUNT_DELETED || import_record_has_switch(&a))
		return true;
	line = find_line_of(s->file, a.name);
	if (line != NULL && line->outcome != LOGIN_FAILED)
		return true;
	one = arena_alloc(arena, sizeof(*one));
	*one = (struct missing_login){ .id = arena_str(arena, id),
		                       .name = arena_str(arena, bytes_of(a.name)),
		                       .file = import_record_login_file(&a),
		                       .has_bad_line = line != NULL,
		                       .was_disabled = json_get_flag(record, "disabled") };
	m->at = arena_grow(arena, m->at, m->count, &m->capacity, sizeof(one));
	m->at[m->count++] = one;
	return true;
}

static bool list_missing_logins(void *arg, struct registry_txn *t, struct fault *why)
{
	struct missing_search *s = arg;

	s->missing->count = 0;
	registry_list(t, ACCOUNT_RECORDS, BYTES_NONE, BYTES_NONE, examine_for_missing_line, s);
	return !registry_has_failed(t, why);
}

/* The account forgets the file, so an administrator who enables the user again has the last word. */
static bool disable_missing_login(void *arg, struct registry_txn *t, struct fault *why)
{
	struct missing_login *one = arg;
	struct account a;

	one->is_disabled = false;
	if (!account_by_id(t, bytes_of(one->id), &a) || a.state == ACCOUNT_DELETED || import_record_has_switch(&a))
		return true;
	one->is_disabled = disable_for_source(t, &a);
	import_record_set_login_file(t, &a, 0);
	import_record_set_line(t, &a, true, false);
	return true;
}

/* Without --allow-removals, only the same path proves that the line was removed. */
static bool is_line_removed(const struct login_file *f, const struct missing_login *one)
{
	return !one->has_bad_line && (f->allows_removals || (one->file == f->number && !f->is_pipe));
}

static bool seems_incomplete(const struct login_file *f, const struct missing_logins *m)
{
	size_t lost = 0, kept = 0;

	for (size_t i = 0; i < m->count; i++)
		lost += is_line_removed(f, m->at[i]) && !m->at[i]->was_disabled;
	for (size_t i = 0; i < f->count; i++)
		kept += f->logins[i]->former_file == f->number;
	if (kept == 0 || f->lacks_last_line_break)
		return true;
	return lost > MAX_LOST_LINES && lost * 100 > (lost + kept) * MAX_LOST_PERCENT;
}

static bool disable_missing_logins(const struct login_file *f, struct registry_remote *r, struct missing_logins *m,
                                   struct fault *why)
{
	for (size_t i = 0; i < m->count; i++) {
		if (!is_line_removed(f, m->at[i]))
			continue;
		if (!registry_remote_run(r, disable_missing_login, m->at[i], why))
			return fault_context(why, "%s is not in the file, and cannot be disabled", m->at[i]->name);
		m->disabled += m->at[i]->is_disabled;
	}
	return true;
}

bool login_locks_find_missing(struct login_file *f, struct registry_remote *r, struct missing_logins *m,
                              struct fault *why)
{
	struct missing_search s = { .file = f, .missing = m };
	bool ok;

	if (f->only_user != NULL)
		return true;
	if (!f->is_pipe)
		(void)map_put_u64(&s.files, f->number, f);
	for (size_t i = 0; i < f->count; i++) {
		const struct file_login *l = f->logins[i];

		(void)map_put(&s.present, bytes_of(l->account_id), f);
		if (l->former_file != 0)
			(void)map_put_u64(&s.files, l->former_file, f);
	}
	ok = s.files.n == 0 || registry_remote_run(r, list_missing_logins, &s, why);
	map_fini(&s.present);
	map_fini(&s.files);
	if (!ok)
		return false;
	if (!f->allows_removals && seems_incomplete(f, m))
		return true;
	return disable_missing_logins(f, r, m, why);
}

void login_locks_report_missing(const struct login_file *f, const struct missing_logins *m, struct printer *out)
{
	static const struct table_column columns[] = { { .key = "user" }, { .key = "disabled" }, { 0 } };
	size_t enabled = 0;

	printer_list(out, "missing", columns);
	for (size_t i = 0; i < m->count; i++) {
		const struct missing_login *one = m->at[i];

		if (one->was_disabled)
			continue;
		PRINTER_ROW(out, cell_str(one->name), cell_bool(one->is_disabled));
		if (one->is_disabled)
			printer_text(out, "%s: %s is no longer in the file, and is disabled\n", f->path, one->name);
		else if (one->has_bad_line)
			printer_text(out, "%s: the line of %s has failed, so their earlier password stays valid\n",
			             f->path, one->name);
		else if (++enabled <= MAX_PRINTED_MISSING)
			printer_text(out, "%s: %s is no longer in the file, but can still log in\n", f->path,
			             one->name);
	}
	if (enabled > 0)
		printer_text(out,
		             "The file may be incomplete, so the %zu missing user%s not disabled. If it is complete, "
		             "repeat the command with --allow-removals, or run `roost user disable`.\n",
		             enabled, enabled == 1 ? " is" : "s are");
}
