/* import_scripts.c - lets a user's Sieve scripts follow those of the source, or compares them.
 *
 * The table "scripts" has the digest of each script as the import stored it, and under the empty name the script that
 * the import activated. Whatever differs from the table in Roost was changed there, and stays unless the run mirrors
 * the source. A script that cannot run is stored all the same, so that its text is not lost, and is a problem. */
#include "import_scripts.h"

#include <string.h>

#include "script_private.h"

#include "import_tree.h"

#define ACTIVE_KEY BYTES_LIT("")

struct script_run {
	struct import_user *user;
	struct script_set source, here;
	struct map table;
	const char *failure;      /* why the active script cannot run, as the backend reports it; or NULL */
	const char *last_active;  /* the script that the import activated last; empty: none */
	bool has_reported_active; /* that the source's active script cannot run */
	bool refuses_large;       /* the backend has refused a script above the command's imap_max_literal */
	bool is_backend_too_old;  /* it can only add scripts */
	bool has_changed_target, has_changed_table;
};

static bool is_same_text(const char *a, const char *b)
{
	return bytes_equal(bytes_of(a), bytes_of(b));
}

static const char *digest_here(const struct script_run *r, const char *name)
{
	const struct listed_script *s = script_set_find(&r->here, name);

	return s != NULL ? s->digest : NULL;
}

static void record_script(struct script_run *r, struct bytes key, const char *value)
{
	const char *old = map_put(&r->table, key, arena_str(&r->user->arena, bytes_of(value)));

	r->has_changed_table |= old == NULL || !is_same_text(old, value);
}

static bool exceeds_literal_limit(const struct script_run *r, struct bytes text)
{
	return text.n > (uint64_t)config_number(r->user->job->config, "imap_max_literal");
}

static bool has_lost_script_backend(const struct import_user *u)
{
	return u->admin.asker == NULL || import_link_said(&u->admin, "UNAVAILABLE");
}

/* A refusal is reported. Nothing is sent to a lost backend. An earlier release receives only one action that it does
 * not know, because it closes a connection after several malformed commands. */
static bool change_script(struct script_run *r, const char *name, struct bytes text, const char *action)
{
	struct import_user *u = r->user;
	const bool adds = action[0] == '\0' || strcmp(action, "ACTIVE") == 0;

	if (has_lost_script_backend(u) || (r->is_backend_too_old && !adds))
		return false;
	r->has_changed_target = true;
	if (script_change_target(u, name, text, action))
		return true;
	if (has_lost_script_backend(u))
		return false;
	if (!adds && imap_client_is_too_old(&u->why) && !exceeds_literal_limit(r, text)) {
		r->is_backend_too_old = true;
		(void)fault_set(
			&u->why, FAULT_LIMIT,
			"Sieve scripts have changed at the source, but the user's server runs an earlier version "
			"of Roost, which can only add scripts");
	}
	import_problem(u, NULL);
	return false;
}

static void report_unusable_script(struct script_run *r, const struct listed_script *s)
{
	if (script_check(r->user, &r->source, s))
		return;
	r->has_reported_active |= is_same_text(s->name, r->source.active);
	import_problem(r->user, NULL);
}

/* The backend also knows the global scripts, and its own extensions. */
static void report_failing_active_script(struct script_run *r)
{
	const struct listed_script *s = script_set_find(&r->source, r->here.active);

	if (r->failure == NULL || r->has_reported_active || s == NULL || !is_same_text(s->name, r->source.active) ||
	    !is_same_text(s->digest, digest_here(r, s->name)))
		return;
	(void)fault_set(&r->user->why, FAULT_CLIENT, "Sieve script %s cannot run in Roost: %s", s->name, r->failure);
	import_problem(r->user, NULL);
}

/* ---- importing ---- */

/* Releases without ACTIVE_KEY activated a script only when they added it. */
static const char *last_activated_script(const struct script_run *r)
{
	const char *recorded = map_get(&r->table, ACTIVE_KEY);
	const char *guess = r->here.active != NULL ? r->here.active : r->source.active;

	if (recorded != NULL)
		return recorded;
	return guess != NULL && map_get(&r->table, bytes_of(guess)) != NULL ? guess : "";
}

static const char *why_script_stays(const struct import_user *u, const char *here, const char *imported)
{
	if (here == NULL)
		return "was removed in Roost, and is left out";
	if (imported == NULL)
		return "is left out, as there is one of that name here";
	return u->is_switched && is_same_text(here, imported)
	               ? "has changed at the source after the switch, and is not replaced"
	               : "was changed in Roost, and is not replaced";
}

static void report_large_script(struct script_run *r, const struct listed_script *s)
{
	(void)fault_set(&r->user->why, FAULT_LIMIT, "Sieve script %s is larger than imap_max_literal", s->name);
	import_problem(r->user, NULL);
}

/* The backend closes a connection after several malformed commands. Its limit may be higher than that of the command's
 * configuration, so large scripts are sent until it refuses one. */
static bool store_script(struct script_run *r, const struct listed_script *s, const char *action)
{
	if (bytes_find(s->text, 0) < s->text.n)
		report_unusable_script(r, s);
	else if (r->refuses_large && exceeds_literal_limit(r, s->text))
		report_large_script(r, s);
	else if (change_script(r, s->name, s->text, action))
		return true;
	else
		r->refuses_large |= exceeds_literal_limit(r, s->text);
	return false;
}

static void follow_script(struct script_run *r, const struct listed_script *s)
{
	struct import_user *u = r->user;
	const char *here = digest_here(r, s->name), *imported = map_get(&r->table, bytes_of(s->name));
	const bool is_untouched = is_same_text(here, imported) && (here == NULL || !u->is_switched);
	/* The backend ignores this if another script is active. */
	const bool activates = r->last_active[0] == '\0' && is_same_text(s->name, r->source.active);

	if (!is_same_text(here, s->digest)) {
		if (!is_untouched && !import_mirrors(u)) {
			import_note(u, NULL, "Sieve script %s: %s", s->name, why_script_stays(u, here, imported));
			return;
		}
		if (!store_script(r, s, here != NULL ? "REPLACE" : activates ? "ACTIVE" : ""))
			return;
		script_note_names(u, &r->source, s);
	}
	record_script(r, bytes_of(s->name), s->digest);
	report_unusable_script(r, s);
}

/* Whether the script NAME, which the source no longer has, is to be removed. */
static bool may_remove_script(const struct script_run *r, const char *name)
{
	const struct import_user *u = r->user;

	return !import_keeps(u) && !r->source.is_incomplete &&
	       (import_mirrors(u) || is_same_text(digest_here(r, name), map_get(&r->table, bytes_of(name))));
}

static void follow_activation(struct script_run *r)
{
	struct import_user *u = r->user;
	const char *wanted = r->source.active != NULL ? r->source.active : "", *active = r->here.active;

	if (!is_same_text(wanted, active)) {
		/* A script that stays although the source has lost it also stays active. */
		const bool stays = active != NULL && script_set_find(&r->source, active) == NULL &&
		                   !may_remove_script(r, active);
		const bool is_missing = wanted[0] != '\0' && (digest_here(r, wanted) == NULL ||
		                                              map_get(&r->table, bytes_of(wanted)) == NULL);

		if (u->is_switched || is_missing || (wanted[0] == '\0' && (stays || r->source.is_incomplete)))
			return;
		if (!is_same_text(active, r->last_active) && !import_mirrors(u)) {
			import_note(u, NULL, "Sieve script %s: %s in Roost, which is not changed",
			            active != NULL ? active : wanted,
			            active != NULL ? "was activated" : "was deactivated");
			return;
		}
		if (!change_script(r, wanted, BYTES_LIT(""), "SETACTIVE"))
			return;
		r->here.active = r->source.active;
	}
	record_script(r, ACTIVE_KEY, wanted);
}

static void remove_vanished_scripts(struct script_run *r)
{
	struct import_user *u = r->user;

	if (import_keeps(u) || r->source.is_incomplete)
		return;
	MAP_EACH (entry, &r->table) {
		const char *name = arena_str(&u->arena, entry.key);

		if (name[0] == '\0' || script_set_find(&r->source, name) != NULL)
			continue;
		if (digest_here(r, name) != NULL) {
			if (!may_remove_script(r, name) || is_same_text(name, r->here.active))
				import_note(
					u, NULL,
					"Sieve script %s: is gone from the source, but was changed or activated in Roost, and stays",
					name);
			else if (!change_script(r, name, BYTES_LIT(""), "DELETE"))
				continue;
		}
		(void)map_take(&r->table, bytes_of(name));
		r->has_changed_table = true;
	}
}

static size_t imported_script_count(const struct script_run *r)
{
	return r->table.n - (map_get(&r->table, ACTIVE_KEY) != NULL);
}

static bool follow_scripts(struct script_run *r)
{
	struct import_user *u = r->user;

	if (!script_read_target(u, &r->here, &r->failure))
		return false;
	r->last_active = last_activated_script(r);
	/* A run that is interrupted before the activation must not look like an earlier release. */
	record_script(r, ACTIVE_KEY, r->last_active);
	for (const struct listed_script *s = r->source.first; s != NULL; s = s->next)
		follow_script(r, s);
	if (has_lost_script_backend(u) || (r->has_changed_target && !script_read_target(u, &r->here, &r->failure)))
		return false;
	follow_activation(r);
	remove_vanished_scripts(r);
	if (has_lost_script_backend(u) || (r->has_changed_target && !script_read_target(u, &r->here, &r->failure)))
		return false;
	report_failing_active_script(r);
	return true;
}

/* ---- checking ---- */

static void compare_script(struct script_run *r, const struct listed_script *s)
{
	struct import_user *u = r->user;
	const char *here = digest_here(r, s->name);

	if (here == NULL)
		script_note_names(u, &r->source, s);
	if (u->folders[0].is_here && !is_same_text(here, s->digest))
		import_difference(u, NULL, "Sieve script %s %s", s->name,
		                  here == NULL ? "is missing" : "has another text");
	if (here == NULL && !u->is_switched && exceeds_literal_limit(r, s->text))
		report_large_script(r, s);
	else if (!u->is_switched || is_same_text(here, s->digest))
		report_unusable_script(r, s);
}

static bool compare_scripts(struct script_run *r)
{
	struct import_user *u = r->user;
	const bool is_here = u->folders[0].is_here;
	const char *active = r->source.active;

	if (is_here && !script_read_target(u, &r->here, &r->failure))
		return false;
	if (!is_here && r->source.first != NULL)
		import_note(u, NULL, "Sieve scripts: %zu", r->source.by_name.n);
	for (const struct listed_script *s = r->source.first; s != NULL; s = s->next)
		compare_script(r, s);
	if (active != NULL && digest_here(r, active) != NULL && !is_same_text(active, r->here.active))
		import_difference(u, NULL, "Sieve script %s is not active", active);
	if (active == NULL && r->here.active != NULL && !r->source.is_incomplete)
		import_difference(u, NULL, "Sieve script %s is active only in Roost", r->here.active);
	report_failing_active_script(r);
	return true;
}

/* ---- both ---- */

/* False: the scripts are unknown, which has been reported. */
static bool read_scripts_of_source(struct script_run *r)
{
	struct import_user *u = r->user;
	enum script_server_result result;
	bool is_news;

	if (u->tree != NULL) {
		script_read_files(u, &r->source);
		return true;
	}
	result = script_read_server(u, &r->source, &is_news);
	if (result == SCRIPT_SERVER_READ)
		return true;
	if (result == SCRIPT_SERVER_FAILED || u->is_checking || (imported_script_count(r) > 0 && !u->is_switched)) {
		(void)fault_context(&u->why, result == SCRIPT_SERVER_FAILED
		                                     ? "Sieve scripts"
		                                     : "Sieve scripts were not read (give --sieve or --no-sieve)");
		import_problem(u, NULL);
	} else if (is_news) {
		import_decision(u, NULL, "note: Sieve scripts are not imported (give --sieve or --no-sieve): %s",
		                u->why.what);
	}
	return false;
}

/* A source that has lost its scripts looks the same as a user who has removed the last one. False: this is reported. */
static bool check_scripts_are_not_emptied(struct script_run *r)
{
	struct import_user *u = r->user;

	if (r->source.first != NULL || r->source.is_incomplete || imported_script_count(r) == 0 || import_mirrors(u) ||
	    import_keeps(u))
		return true;
	(void)fault_set(&u->why, FAULT_CLIENT,
	                "the source lists no Sieve script, but had %zu; nothing is removed without --mirror",
	                imported_script_count(r));
	import_problem(u, NULL);
	return false;
}

bool import_scripts(struct import_user *u)
{
	struct script_run r = { .user = u };
	bool ok;

	if (u->job->skips_scripts || u->job->is_shared || (u->tree != NULL && u->tree->file != NULL))
		return true;
	ok = !u->folders[0].is_here || import_table_load(u, "scripts", &r.table);
	if (ok && read_scripts_of_source(&r) && check_scripts_are_not_emptied(&r)) {
		script_translate(u, &r.source);
		if (u->is_checking)
			ok = compare_scripts(&r);
		else if (r.source.first != NULL || r.table.n > 0 || import_mirrors(u))
			ok = follow_scripts(&r);
	}
	u->account->has_active_script = r.here.active != NULL;
	if (r.has_changed_table)
		ok = import_table_save(u, "scripts", &r.table) && ok;
	script_set_fini(&r.source);
	script_set_fini(&r.here);
	map_fini(&r.table);
	return ok;
}
