/* import_name_changes.c - reports why folders get other names in Roost, and translates the names that scripts use. */
#include <string.h>

#include "import_private.h"

#include "export_account.h"
#include "import_tree.h"

enum rename_cause { CAUSE_PREFIX = 1, CAUSE_SEPARATOR = 2, CAUSE_OTHER_USERS = 4, CAUSE_SHARED = 8 };

const char *import_names_in_utf8(struct import_user *u, const char *name)
{
	struct buffer utf8 = { 0 };

	names_mutf7_to_utf8(bytes_of(name), &utf8);
	return arena_adopt_str(&u->arena, &utf8);
}

/* All users have the same causes, so each is reported once, with F as its example. */
static void note_cause(struct import_user *u, const struct import_folder *f, enum rename_cause cause,
                       const char *remedy)
{
	if (strcmp(f->source, f->target) != 0 && (atomic_fetch_or(&u->job->noted_causes, cause) & cause) == 0)
		import_decision(
			u, f,
			"is called %s here, and such names of all users change in the same way, so that clients download those folders again; %s",
			import_names_in_utf8(u, f->target), remedy);
}

void import_names_explain(struct import_user *u)
{
	const bool has_prefix = u->prefix != NULL && u->prefix[0] != '\0';

	if (u->job->source->has_keys || u->is_shared || (u->is_in_roost && u->job->task != IMPORT_CHECK))
		return;
	for (const struct import_folder *f = u->folders + 1; f < u->folders + u->folder_count; f++) {
		if (has_prefix == u->names.alt)
			note_cause(u, f, CAUSE_PREFIX,
			           has_prefix ? "`altnamespace: no` would keep a prefix INBOX"
			                      : "`altnamespace: yes` would keep them");
		if (f->separator != u->names.sep && f->separator != 0 && strchr(f->source, f->separator) != NULL)
			note_cause(u, f, CAUSE_SEPARATOR,
			           f->separator == '.'   ? "`unixhierarchysep: no` would keep the separator"
			           : f->separator == '/' ? "`unixhierarchysep: yes` would keep the separator"
			                                 : "no key keeps that separator");
	}
	for (const struct import_folder *f = u->foreign; f < u->foreign + u->foreign_count; f++)
		note_cause(u, f, f->kind == IMPORT_SHARED ? CAUSE_SHARED : CAUSE_OTHER_USERS,
		           "no key changes that prefix");
}

static const struct import_folder *find_shown(const struct import_folder *folders, size_t count, const char *name)
{
	for (const struct import_folder *f = folders; f < folders + count; f++) {
		if (f->target != NULL && strcmp(f->shown, name) == 0)
			return f;
	}
	return NULL;
}

/* The folders of files are shown with '/' between their levels. */
static const struct import_folder *find_in_files(struct import_user *u, const char *name, char separator)
{
	char *shown = arena_str(&u->arena, bytes_of(name));

	for (char *c = shown; separator != '/' && (c = strchr(c, separator)) != NULL;)
		*c = '/';
	return find_shown(u->folders, u->folder_count, shown);
}

static bool is_maildir_plus_plus(const struct import_user *u)
{
	for (size_t i = 1; i < u->folder_count; i++) {
		if (u->folders[i].path != NULL && u->folders[i].path[0] != '.')
			return false;
	}
	return !u->job->is_mbox && !import_tree_has(u->tree, EXPORT_ACCOUNT_FILE);
}

/* Files do not show the old server's separator and prefix, so the names of their folders decide. F gets the levels of a
 * folder that does not exist. */
static const struct import_folder *find_script_folder_in_files(struct import_user *u, const char *name,
                                                               struct import_folder *f)
{
	const bool has_prefix = bytes_starts(bytes_of(name), BYTES_LIT("INBOX.")) ||
	                        bytes_starts(bytes_of(name), BYTES_LIT("INBOX/"));
	const char *rest = has_prefix ? name + strlen("INBOX.") : name;
	const char *const spellings[] = { name, rest };

	for (size_t i = 0; i < 4; i++) {
		const struct import_folder *found = find_in_files(u, spellings[i / 2], i % 2 == 0 ? '/' : '.');

		if (found != NULL)
			return found;
	}
	f->levels = name;
	f->separator = strchr(name, '/') == NULL && is_maildir_plus_plus(u) ? '.' : '/';
	return NULL;
}

const char *import_names_translate(struct import_user *u, const char *name)
{
	struct import_folder missing = { .levels = name, .separator = u->separator };
	const struct import_folder *f;
	struct buffer mutf7 = { 0 };

	if (bytes_equal_nocase_str(bytes_of(name), "INBOX") || name[0] == '\0')
		return name;
	if (u->job->source->has_keys) {
		f = find_script_folder_in_files(u, name, &missing);
	} else {
		f = find_shown(u->folders, u->folder_count, name);
		f = f != NULL ? f : find_shown(u->foreign, u->foreign_count, name);
		if (bytes_starts(bytes_of(name), bytes_of(u->prefix)))
			missing.levels += strlen(u->prefix);
	}
	if (f != NULL)
		return import_names_in_utf8(u, f->target);
	if (missing.levels[0] == '\0' || !names_utf8_to_mutf7(bytes_of(missing.levels), &mutf7)) {
		buffer_fini(&mutf7);
		return name;
	}
	missing.levels = arena_adopt_str(&u->arena, &mutf7);
	return import_names_in_utf8(u, import_names_external(u, import_names_propose(u, &missing), false));
}
