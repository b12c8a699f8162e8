/* import_scripts.c - Sieve scripts that came with files. A script is added once, and never replaces one that is here.
 */
#include "import_private.h"

static bool add_imported_script(struct import_user *u, const struct import_script *s)
{
	import_link_begin(&u->admin, "XADDSCRIPT");
	import_link_add(&u->admin, bytes_of(import_names_external(u, u->inbox, true)));
	import_link_add(&u->admin, bytes_of(s->name));
	import_link_add(&u->admin, s->text);
	buffer_add_str(&u->admin.command, s->is_active ? " ACTIVE" : "");
	if (import_link_run(&u->admin, NULL, NULL, &u->why))
		return true;
	if (!import_link_said(&u->admin, "ALREADYEXISTS"))
		return fault_context(&u->why, "Sieve script %s", s->name);
	import_note(u, NULL, "Sieve script %s: is left out, as there is one of that name here", s->name);
	return true;
}

bool import_scripts(struct import_user *u)
{
	struct map added = { 0 }; /* the hash of the text, by name */
	bool ok = u->script_count == 0 || import_table_load(u, "scripts", &added);

	for (size_t i = 0; ok && i < u->script_count; i++) {
		const struct import_script *s = &u->scripts[i];
		char *digest = arena_str(&u->arena, bytes_of(import_digest(&u->arena, "SHA256", s->text)));

		if (bytes_equal_str(bytes_of(map_put(&added, bytes_of(s->name), digest)), digest))
			continue;
		if (add_imported_script(u, s)) {
			ok = import_table_save(u, "scripts", &added);
			continue;
		}
		(void)map_take(&added, bytes_of(s->name));
		ok = u->admin.asker != NULL && !import_link_said(&u->admin, "UNAVAILABLE");
		if (ok)
			import_problem(u, NULL);
	}
	map_fini(&added);
	return ok;
}
