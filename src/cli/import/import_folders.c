/* import_folders.c - the user's own folders at the source, by NAMESPACE (RFC 2342), LIST and LSUB. */
#include <string.h>

#include "import_private.h"

#include "arena_grow.h"
#include "special_use.h"

#define SOURCE_SPACES_MAX 64
#define SOURCE_FOLDERS_MAX 100000

struct folder_listing {
	struct import_user *user;
	struct source_space {
		struct bytes prefix;
		bool is_personal;
	} spaces[SOURCE_SPACES_MAX];
	size_t space_count, foreign;
	struct map places; /* index + 1, by name */
};

static void take_source_spaces(void *arg, uint64_t number, const struct imap_value *word)
{
	struct folder_listing *l = arg;

	(void)number;
	for (size_t kind = 1; kind <= 3 && imap_value_is(word, "NAMESPACE"); kind++) {
		const struct imap_value *v = imap_value_first(imap_value_after(word, kind));

		for (; v != NULL && l->space_count < SOURCE_SPACES_MAX; v = v->next)
			l->spaces[l->space_count++] = (struct source_space){
				arena_copy(&l->user->arena, imap_value_text(v->first)), kind == 1
			};
	}
}

/* The one with the longest prefix; NULL: none fits. */
static const struct source_space *space_of_folder(const struct folder_listing *l, struct bytes name)
{
	const struct source_space *best = NULL;

	for (const struct source_space *s = l->spaces; s < l->spaces + l->space_count; s++) {
		if (name.n > s->prefix.n && bytes_starts(name, s->prefix) &&
		    (best == NULL || s->prefix.n > best->prefix.n))
			best = s;
	}
	return best;
}

/* False: it is only a level above folders. */
static bool read_folder_attributes(const struct import_user *u, const struct imap_value *list, struct import_folder *f)
{
	for (const struct imap_value *v = imap_value_first(list); v != NULL; v = v->next) {
		unsigned use;

		if (imap_value_is(v, "\\Noselect") || imap_value_is(v, "\\NonExistent"))
			return false;
		if (imap_value_is(v, "\\All"))
			f->kind = IMPORT_ALL_VIEW;
		else if (imap_value_is(v, "\\Flagged") ||
		         (imap_value_is(v, "\\Important") && import_offers(u, "X-GM-EXT-1")))
			f->kind = IMPORT_OTHER_VIEW;
		else if (special_use_parse(v->text, &use))
			f->uses |= use;
	}
	return true;
}

void import_folders_add(struct import_user *u, struct import_folder f)
{
	if (f.kind != IMPORT_INBOX && map_get(&u->job->skipped, bytes_of(f.shown)) != NULL)
		f.kind = IMPORT_SKIPPED;
	u->has_views |= f.kind == IMPORT_ALL_VIEW || f.kind == IMPORT_OTHER_VIEW;
	u->folders = arena_grow(&u->arena, u->folders, u->folder_count, &u->folder_cap, sizeof(f));
	u->folders[u->folder_count++] = f;
}

static void add_source_folder(struct folder_listing *l, struct import_folder f, struct bytes name, size_t prefix)
{
	struct import_user *u = l->user;
	struct buffer shown = { 0 };

	names_mutf7_to_utf8(name, &shown);
	f.source = arena_str(&u->arena, name);
	f.levels = f.source + prefix;
	f.shown = arena_adopt_str(&u->arena, &shown);
	import_folders_add(u, f);
	(void)map_put(&l->places, name, (void *)(uintptr_t)u->folder_count);
}

static void take_source_folder(void *arg, uint64_t number, const struct imap_value *word)
{
	struct folder_listing *l = arg;
	struct bytes separator = imap_value_text(imap_value_after(word, 2)),
		     name = imap_value_text(imap_value_after(word, 3));
	struct import_folder f = { .kind = IMPORT_FOLDER, .separator = (char)(separator.n == 1 ? separator.p[0] : 0) };
	uintptr_t place = bytes_equal_nocase_str(name, "INBOX") ? 1 : (uintptr_t)map_get(&l->places, name);
	const struct source_space *space = space_of_folder(l, name);

	(void)number;
	if (name.n == 0 || !read_folder_attributes(l->user, word->next, &f))
		return;
	if (imap_value_is(word, "LSUB") && place > 0)
		l->user->folders[place - 1].is_subscribed = true;
	if (!imap_value_is(word, "LIST") || place > 0 || l->user->folder_count > SOURCE_FOLDERS_MAX)
		return;
	if (space != NULL && !space->is_personal)
		l->foreign++;
	else
		add_source_folder(l, f, name, space == l->spaces ? space->prefix.n : 0);
}

static bool ask_for_folders(struct folder_listing *l, const char *command, import_answer_fn *take)
{
	struct import_user *u = l->user;

	import_link_begin(&u->source, "%s", command);
	return import_ask(u, take, l, &u->why) || fault_context(&u->why, "%s", command);
}

bool import_folders_list(struct import_user *u)
{
	struct folder_listing l = { .user = u };
	bool asks_uses = import_offers(u, "SPECIAL-USE") && import_offers(u, "LIST-EXTENDED"), ok;

	add_source_folder(&l, (struct import_folder){ .kind = IMPORT_INBOX }, BYTES_LIT("INBOX"), 0);
	ok = (!import_offers(u, "NAMESPACE") || ask_for_folders(&l, "NAMESPACE", take_source_spaces)) &&
	     ask_for_folders(&l, asks_uses ? "LIST \"\" \"*\" RETURN (SPECIAL-USE)" : "LIST \"\" \"*\"",
	                     take_source_folder);
	u->has_subscriptions = ok && ask_for_folders(&l, "LSUB \"\" \"*\"", take_source_folder);
	if (ok && !u->has_subscriptions)
		import_problem(u, NULL);
	map_fini(&l.places);
	if (l.foreign > 0)
		import_note(u, NULL, "shared and other users' folders left out: %zu", l.foreign);
	if (u->folder_count > SOURCE_FOLDERS_MAX)
		return fault_set(&u->why, FAULT_LIMIT, "the source lists more than %d folders", SOURCE_FOLDERS_MAX);
	return ok;
}
