/* script_text.c - sets of scripts, the translation of their folder names, and the test whether Roost can run them. */
#include <string.h>

#include "script_private.h"

#include "managesieve_command.h"
#include "sieve_check.h"
#include "sieve_config.h"
#include "sieve_folders.h"

#define MAX_NAME_NOTES 20 /* for one script */

struct listed_script *script_set_add(struct import_user *u, struct script_set *set, struct bytes name,
                                     struct bytes text)
{
	struct listed_script *s = arena_zalloc(&u->arena, sizeof(*s));

	s->name = arena_str(&u->arena, name);
	s->text = s->original = bytes_make(arena_str(&u->arena, text), text.n);
	*(set->last != NULL ? &set->last->next : &set->first) = s;
	set->last = s;
	set->bytes += text.n;
	(void)map_put(&set->by_name, bytes_of(s->name), s);
	return s;
}

struct listed_script *script_set_find(const struct script_set *set, const char *name)
{
	return name != NULL ? map_get(&set->by_name, bytes_of(name)) : NULL;
}

void script_set_fini(struct script_set *set)
{
	map_fini(&set->by_name);
	*set = (struct script_set){ 0 };
}

/* ---- folder names ---- */

static const char *translate_script_folder(void *user, const char *name)
{
	return import_names_translate(user, name);
}

void script_translate(struct import_user *u, struct script_set *source)
{
	const struct sieve_folder_map map = { .translate = translate_script_folder, .arg = u };

	for (struct listed_script *s = source->first; s != NULL; s = s->next) {
		struct buffer text = { 0 };

		if (!source->has_roost_names && s->original.n > 0) {
			sieve_translate_folders(s->original, &map, &text);
			s->text = arena_adopt(&u->arena, &text);
		}
		s->digest = import_digest(&u->arena, "SHA256", s->text);
	}
}

struct name_notes {
	struct import_user *user;
	const char *script;
	struct map noted;
};

static bool needs_name_note(struct name_notes *n, struct bytes name)
{
	return n->noted.n < MAX_NAME_NOTES && map_put(&n->noted, name, n) == NULL;
}

static void note_variable_folder(void *arg, unsigned line, struct bytes name)
{
	struct name_notes *n = arg;

	if (needs_name_note(n, name))
		import_decision(
			n->user, NULL,
			"Sieve script %s: line %u: check the folder %.*s, because the values of variables are not "
			"translated",
			n->script, line, BYTES_FMT(name));
}

static const char *note_translated_folder(void *arg, const char *name)
{
	struct name_notes *n = arg;
	const char *translated = import_names_translate(n->user, name);

	if (strcmp(name, translated) != 0 && strstr(name, SIEVE_VARIABLE_MARK) == NULL &&
	    needs_name_note(n, bytes_of(name)))
		import_note(n->user, NULL, "Sieve script %s: the folder %s becomes %s", n->script, name, translated);
	return translated;
}

void script_note_names(struct import_user *u, const struct script_set *source, const struct listed_script *s)
{
	struct name_notes notes = { .user = u, .script = s->name };
	const struct sieve_folder_map map = { note_translated_folder, note_variable_folder, &notes };
	struct buffer unused = { 0 };

	if (!source->has_roost_names)
		sieve_translate_folders(s->original, &map, &unused);
	buffer_fini(&unused);
	map_fini(&notes.noted);
}

/* ---- whether a script can run ---- */

struct script_trial {
	struct import_user *user;
	const struct script_set *source;
	struct sieve_config config;
	struct arena arena; /* frees the compiled scripts */
};

static void free_tried_script(void *arg)
{
	struct sieve_script *script = arg;

	sieve_script_free(&script);
}

/* Only the backend knows the global scripts. It reports a missing one when the user's script is there. */
static const struct sieve_script *compile_listed_script(void *arg, struct bytes name, bool is_global, struct fault *why)
{
	struct script_trial *t = arg;
	const struct listed_script *s = map_get(&t->source->by_name, name);
	struct sieve_script *script;

	if (!is_global && s == NULL)
		return NULL;
	if (is_global && !t->user->folders[0].is_here)
		import_decision(t->user, NULL, "Sieve script %s: needs the global script %.*s, which is not imported",
		                t->source->active, BYTES_FMT(name));
	script = sieve_compile(is_global ? BYTES_LIT("") : s->text, t->config.extensions, why);
	arena_on_free(&t->arena, free_tried_script, script);
	return script;
}

bool script_check(struct import_user *u, const struct script_set *source, const struct listed_script *s)
{
	struct script_trial t = { .user = u, .source = source };
	const struct bytes name = bytes_of(s->name);
	bool ok;

	if (!managesieve_is_name(name))
		return fault_set(&u->why, FAULT_CLIENT, "Sieve script %s: Roost does not accept this name", s->name);
	ok = sieve_config_read(u->job->config, &t.config, &u->why) &&
	     compile_listed_script(&t, name, false, &u->why) != NULL &&
	     (s != script_set_find(source, source->active) ||
	      sieve_check(name, false, compile_listed_script, &t, &u->why));
	arena_fini(&t.arena);
	return ok || fault_context(&u->why, "Sieve script %s cannot run in Roost", s->name);
}
