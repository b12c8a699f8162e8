/* user_usage.h - the storage and the last login of many users, from the masters of their INBOXes, and the orders in
 * which a list of users can be sorted. */
#ifndef ROOST_CLI_USER_USAGE_H
#define ROOST_CLI_USER_USAGE_H

#include <jansson.h>

#include "arena.h"
#include "config.h"
#include "fault.h"
#include "map.h"

#define USER_USAGE_MAX_NAMED 2000 /* for more users, it is better to ask for all */

struct user_usage {
	uint64_t used;          /* bytes on the server of the INBOX */
	uint64_t quota_kb;      /* UINT64_MAX: there is no limit */
	const char *last_login; /* NULL: none is noted */
};

/* Zero-initialise. */
struct user_usages {
	struct map by_name; /* struct user_usage, for those who have an INBOX on a server that has answered */
	struct arena arena;
	bool is_too_old; /* the last server has failed because it runs an earlier release */
};

/* Add the figures that SERVER has for USERS, an array of names, or with NULL for all its users. It blocks, but does not
 * wait for a failover. */
bool user_usages_read(struct user_usages *u, const struct config *config, const char *server, json_t *users,
                      struct fault *why);
void user_usages_fini(struct user_usages *u);

enum user_order { USERS_BY_NAME, USERS_BY_USED, USERS_BY_LAST_LOGIN };

/* Sorts by name, the largest first, or the latest first. Users without that figure come last. */
struct user_rank {
	const char *figure; /* a text without spaces that sorts like the figure; empty if there is none */
	const char *name;
	const void *user; /* the caller's */
};

/* The `figure` for ORDER, which belongs to A or is LAST_LOGIN. USAGE and LAST_LOGIN may be NULL. */
const char *user_rank_figure(enum user_order order, const struct user_usage *usage, const char *last_login,
                             struct arena *a);
/* For qsort(). */
int user_rank_compare(const void *a, const void *b);

#endif
