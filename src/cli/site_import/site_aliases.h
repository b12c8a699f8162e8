/* site_aliases.h - stores the aliases of `roost import-site`, each one after those that are its targets. */
#ifndef ROOST_CLI_SITE_ALIASES_H
#define ROOST_CLI_SITE_ALIASES_H

#include "address.h"
#include "site_item.h"

struct site_target {
	const char *word;         /* as in the source */
	struct address_target to; /* its value is NULL if the target is left out */
	struct site_alias *after; /* the alias of the sources that must be stored first; may be NULL */
};

struct site_alias {
	struct site_item *item; /* its value is this alias */
	struct site_target *targets;
	size_t count;
	bool exists; /* in Roost, before this run */
	bool starts_hidden;

	/* For site_aliases.c. */
	bool is_done, is_usable;
	size_t walk;
};

extern const struct site_kind site_alias_kind;

/* Store and report ALIASES, a list of struct site_alias, and empty it. A target that would close a loop is left out.
 * False with WHY: the registry has failed. */
bool site_aliases_store(struct site_import *run, struct site_list *aliases, struct fault *why);

#endif
