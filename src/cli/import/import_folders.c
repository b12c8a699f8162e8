/* import_folders.c - the folders that a user sees at the source, by NAMESPACE (RFC 2342), LIST and LSUB. */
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
		enum import_kind kind; /* of its folders */
		bool is_first;         /* of its kind */
	} spaces[SOURCE_SPACES_MAX];
	size_t space_count, listed;
	struct map places, foreign_places; /* index + 1, by name */
};

static void take_source_spaces(void *arg, uint64_t number, const struct imap_value *word)
{
	static const enum import_kind kinds[] = { IMPORT_FOLDER, IMPORT_OF_OTHER_USER, IMPORT_SHARED };
	struct folder_listing *l = arg;

	(void)number;
	for (size_t i = 0; i < 3 && imap_value_is(word, "NAMESPACE"); i++) {
		const struct imap_value *first = imap_value_first(imap_value_after(word, i + 1));

		for (const struct imap_value *v = first; v != NULL && l->space_count < SOURCE_SPACES_MAX; v = v->next)
			l->spaces[l->space_count++] = (struct source_space){
				arena_copy(&l->user->arena, imap_value_text(v->first)), kinds[i], v == first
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
	if (f.kind != IMPORT_INBOX && import_choices_have(u->job, IMPORT_SKIP, &f))
		f.kind = IMPORT_SKIPPED;
	u->has_views |= f.kind == IMPORT_ALL_VIEW || f.kind == IMPORT_OTHER_VIEW;
	u->folders = arena_grow(&u->arena, u->folders, u->folder_count, &u->folder_cap, sizeof(f));
	u->folders[u->folder_count++] = f;
}

bool import_folders_is_dovecot_file(const struct import_folder *f)
{
	const struct bytes levels = bytes_of(f->levels), top = BYTES_LIT("dovecot");

	return levels.n > top.n && bytes_starts(levels, top) && levels.p[top.n] == (uint8_t)f->separator;
}

bool import_folders_skip_tree(const struct import_user *u, const struct import_folder *f)
{
	struct import_folder foreign = *f;

	foreign.kind = IMPORT_SHARED;
	return import_choices_have(u->job, IMPORT_SKIP, &foreign);
}

static void add_source_folder(struct folder_listing *l, struct import_folder f, struct bytes name, size_t prefix)
{
	struct import_user *u = l->user;
	struct buffer shown = { 0 };

	names_mutf7_to_utf8(name, &shown);
	f.source = arena_str(&u->arena, name);
	f.levels = f.source + prefix;
	f.shown = arena_adopt_str(&u->arena, &shown);
	if (f.kind < IMPORT_OF_OTHER_USER) {
		import_folders_add(u, f);
		(void)map_put(&l->places, name, (void *)(uintptr_t)u->folder_count);
	} else {
		f.is_skipped = import_folders_skip_tree(u, &f);
		u->foreign = arena_grow(&u->arena, u->foreign, u->foreign_count, &u->foreign_cap, sizeof(f));
		u->foreign[u->foreign_count++] = f;
		(void)map_put(&l->foreign_places, name, (void *)(uintptr_t)u->foreign_count);
	}
}

static void take_source_folder(void *arg, uint64_t number, const struct imap_value *word)
{
	struct folder_listing *l = arg;
	struct bytes separator = imap_value_text(imap_value_after(word, 2)),
		     name = imap_value_text(imap_value_after(word, 3));
	struct import_folder f = { .kind = IMPORT_FOLDER, .separator = (char)(separator.n == 1 ? separator.p[0] : 0) };
	uintptr_t place = bytes_equal_nocase_str(name, "INBOX") ? 1 : (uintptr_t)map_get(&l->places, name);
	const uintptr_t foreign_place = (uintptr_t)map_get(&l->foreign_places, name);
	const struct source_space *space = space_of_folder(l, name);
	struct import_user *u = l->user;

	(void)number;
	l->listed += imap_value_is(word, "LIST");
	if (imap_value_is(word, "LIST") && (place == 1 || u->separator == 0))
		u->separator = f.separator;
	if (name.n == 0 || !read_folder_attributes(l->user, word->next, &f))
		return;
	if (imap_value_is(word, "LSUB") && place > 0)
		u->folders[place - 1].is_subscribed = true;
	if (imap_value_is(word, "LSUB") && foreign_place > 0)
		u->foreign[foreign_place - 1].is_subscribed = true;
	u->has_subscriptions |= imap_value_is(word, "LSUB");
	if (!imap_value_is(word, "LIST") || place > 0 || foreign_place > 0 ||
	    u->folder_count + u->foreign_count > SOURCE_FOLDERS_MAX)
		return;
	if (space != NULL && space->kind != IMPORT_FOLDER)
		f = (struct import_folder){ .kind = space->kind, .separator = f.separator };
	else if (space != NULL && !space->is_first && space->prefix.n > 0)
		f.space = arena_str(&u->arena, space->prefix);
	/* Further namespaces keep their prefix as a level, so that their folders stay apart. */
	add_source_folder(l, f, name,
	                  space != NULL && (space->is_first || f.kind == IMPORT_OF_OTHER_USER) ? space->prefix.n : 0);
}

static void take_own_rights(void *arg, uint64_t number, const struct imap_value *word)
{
	struct import_folder *f = arg;

	(void)number;
	if (imap_value_is(word, "MYRIGHTS"))
		f->rights = acl_rights_foreign(NULL, imap_value_text(imap_value_after(word, 2)), false) & ACL_ALL;
}

/* A folder that the user can list, but not read, is dropped. */
static bool ask_for_own_rights(struct import_user *u)
{
	size_t count = 0;

	for (struct import_folder *f = u->foreign; f < u->foreign + u->foreign_count; f++) {
		import_link_begin(&u->source, "MYRIGHTS");
		import_link_add(&u->source, bytes_of(f->source));
		if (!f->is_skipped && !import_ask(u, take_own_rights, f, &u->why))
			return fault_context(&u->why, "%s", f->shown);
		if (f->is_skipped || (f->rights & ACL_READ) != 0)
			u->foreign[count++] = *f;
	}
	u->foreign_count = count;
	return true;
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
	ok = ok &&
	     (l.listed > 0 || fault_set(&u->why, FAULT_CLIENT, "the source lists no folders, not even the INBOX"));
	/* An empty list of subscriptions removes none, unless the source is believed. */
	u->has_subscriptions = import_mirrors(u);
	if (ok && !ask_for_folders(&l, "LSUB \"\" \"*\"", take_source_folder)) {
		u->has_subscriptions = false;
		import_problem(u, NULL);
	}
	u->prefix = l.space_count > 0 && l.spaces[0].kind == IMPORT_FOLDER ? arena_str(&u->arena, l.spaces[0].prefix)
	                                                                   : "";
	map_fini(&l.places);
	map_fini(&l.foreign_places);
	if (u->folder_count + u->foreign_count > SOURCE_FOLDERS_MAX)
		return fault_set(&u->why, FAULT_LIMIT, "the source lists more than %d folders", SOURCE_FOLDERS_MAX);
	return ok && (u->foreign_count == 0 || !import_offers(u, "ACL") || ask_for_own_rights(u));
}
