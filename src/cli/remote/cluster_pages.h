/* cluster_pages.h - asks the directory for a part of its mailboxes (docs/internals/lists.md). The rules of cluster.h
 * apply. An earlier release, or a directory that is still building its index, sends a complete list instead. */
#ifndef ROOST_CLI_CLUSTER_PAGES_H
#define ROOST_CLI_CLUSTER_PAGES_H

#include "cluster.h"

enum mailbox_choice {
	MAILBOXES_ALL,
	MAILBOXES_OF_SERVER,
	MAILBOXES_SHARED,
	MAILBOXES_NAMING_GROUP,
	MAILBOXES_MISPLACED
};

struct cluster_page {
	enum mailbox_choice choice;
	struct bytes subject; /* the server or group */
	struct bytes prefix;  /* of the names */
	struct bytes from;    /* the first name. It becomes that of the next page, or empty after the last one */
	size_t limit;         /* 0: none */
	struct arena *arena;  /* for FROM */
};

/* Give RECORD the mailboxes of one page. With a complete list, LIMIT has no effect. RECORD must test for the last three
 * choices itself, since it may get other mailboxes too. */
bool cluster_list_page(const struct config *config, struct cluster_page *page, mupdate_record_fn *record, void *arg,
                       struct fault *why);
/* The prefix of the mailboxes of the normalized DOMAIN. It is empty for the default domain, and for an empty one. */
struct bytes cluster_domain_prefix(const struct config *config, struct bytes domain, struct arena *a);
/* Whether MAILBOX is in that DOMAIN, or DOMAIN is empty. */
bool cluster_domain_has(const struct config *config, struct bytes domain, struct bytes mailbox);

/* Give RECORD the records of those of COUNT NAMES that exist, in that order. */
bool cluster_find_each(const struct config *config, const struct bytes *names, size_t count, mupdate_record_fn *record,
                       void *arg, struct fault *why);

typedef void cluster_location_fn(void *arg, struct bytes location, size_t users, size_t mailboxes);
/* Call FN for each location that has records, once for each spelling. False: the directory cannot count them. */
bool cluster_count_locations(const struct config *config, cluster_location_fn *fn, void *arg);

#endif
