/* user_search.h - finds users in the registry by their names and addresses. It parses only the records that it returns.
 */
#ifndef ROOST_CLI_USER_SEARCH_H
#define ROOST_CLI_USER_SEARCH_H

#include "account.h"
#include "arena.h"

#define USER_SEARCH_MAX_ALIASES 100 /* that one search follows */

/* An empty member selects all users. */
struct user_query {
	struct bytes text;   /* a part of the name, the address or the display name, in any case; or an alias */
	struct bytes domain; /* normalized */
	struct bytes after;  /* only later names */
	bool only_blocked;   /* disabled or held */
	bool only_rooms;
	bool is_reversed;
	size_t limit;
};

struct found_user {
	const char *name, *id, *display_name;
	const char *server; /* empty without a home */
};

/* Sets *USERS_R, which belongs to A, to the first users in the order of their names. Returns their number.
 * *TOTAL_R is the number of all that match, whatever AFTER and LIMIT are. */
size_t user_search(struct registry_txn *t, const struct config *config, const struct user_query *query, struct arena *a,
                   struct found_user **users_r, size_t *total_r);

#endif
