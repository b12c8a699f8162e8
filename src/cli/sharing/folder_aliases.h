/* folder_aliases.h - an alias has the name of its shared folder, so it must not stay behind for the next folder of that
 * name. Blocks. */
#ifndef ROOST_CLI_FOLDER_ALIASES_H
#define ROOST_CLI_FOLDER_ALIASES_H

#include "folder_admin.h"

struct folder_alias {
	const char *alias, *folder;
};

struct folder_aliases {
	struct folder_alias *at;
	size_t count, cap;
};

/* The aliases of the folder ROOT and of those below it. */
bool folder_aliases_find(struct folder_admin *f, struct bytes root, struct folder_aliases *list_r, struct fault *why);
/* False with WHY, which names one of them, unless LIST is empty. */
bool folder_aliases_check_none(struct folder_admin *f, const struct folder_aliases *list, struct fault *why);
/* Print the aliases of LIST after FROM was renamed to TO. They have followed it (open_rename.h), unless the directory
 * or the backend is of a release before 0.6.0, so this also changes those that have the old name. */
bool folder_aliases_follow(struct folder_admin *f, const struct folder_aliases *list, struct bytes from,
                           struct bytes to, struct fault *why);

#endif
