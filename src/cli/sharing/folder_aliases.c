/* folder_aliases.c - a cluster that keeps no accounts has no aliases either. */
#include "folder_aliases.h"

#include "alias_edit.h"
#include "arena_grow.h"
#include "registry_remote.h"

struct folder_alias_search {
	struct arena *arena;
	struct bytes root;
	struct folder_aliases *list;
};

static void note_folder_alias(void *arg, struct bytes alias, struct bytes folder)
{
	const struct folder_alias_search *s = arg;
	struct folder_aliases *list = s->list;

	list->at = arena_grow(s->arena, list->at, list->count, &list->cap, sizeof(*list->at));
	list->at[list->count++] = (struct folder_alias){ arena_str(s->arena, alias), arena_str(s->arena, folder) };
}

static bool read_folder_aliases(void *arg, struct registry_txn *t, struct fault *why)
{
	struct folder_alias_search *s = arg;

	(void)why;
	s->list->count = 0;
	aliases_of_folders(t, s->root, note_folder_alias, s);
	return true;
}

bool folder_aliases_find(struct folder_admin *f, struct bytes root, struct folder_aliases *list_r, struct fault *why)
{
	struct folder_alias_search s = { f->arena, root, list_r };
	size_t offset;

	*list_r = (struct folder_aliases){ 0 };
	if (names_owner_level(root, &offset).n > 0)
		return true;
	return registry_remote_if_kept(f->args->config, read_folder_aliases, &s, NULL, why);
}

bool folder_aliases_check_none(struct folder_admin *f, const struct folder_aliases *list, struct fault *why)
{
	return list->count == 0 ||
	       fault_set(why, FAULT_CLIENT, "%s receives the mail for %s; first run `roost alias remove` with --folder",
	                 folder_display(f, bytes_of(list->at[0].folder)), list->at[0].alias);
}

struct folder_alias_update {
	const struct folder_alias *old;
	const char *folder;
};

static bool replace_alias_folder(void *arg, struct registry_txn *t, struct fault *why)
{
	const struct folder_alias_update *u = arg;

	(void)why;
	alias_replace_folder(t, bytes_of(u->old->alias), u->old->folder, u->folder);
	return true;
}

bool folder_aliases_follow(struct folder_admin *f, const struct folder_aliases *list, struct bytes from,
                           struct bytes to, struct fault *why)
{
	static const struct table_column columns[] = { { .key = "alias" }, { 0 } };
	struct fault failure;
	struct registry_remote *r = list->count > 0 ? registry_remote_open(f->args->config, NULL, &failure) : NULL;
	bool ok = true;

	printer_list(f->args->out, "aliases", columns);
	for (size_t i = 0; ok && i < list->count; i++) {
		const struct folder_alias *old = &list->at[i];
		struct folder_alias_update u = { old, arena_printf(f->arena, "%.*s%s", BYTES_FMT(to),
			                                           old->folder + from.n) };

		ok = r != NULL && registry_remote_run(r, replace_alias_folder, &u, &failure);
		if (ok) {
			PRINTER_ROW(f->args->out, cell_str(old->alias));
			printer_text(f->args->out, "%s is delivered to the shared folder %s\n", old->alias,
			             folder_display(f, bytes_of(u.folder)));
		}
	}
	registry_remote_close(&r);
	return ok ||
	       fault_set(why, failure.kind,
	                 "some aliases still have the old name, and their mail is deferred; see `roost alias list`: %s",
	                 failure.what);
}
