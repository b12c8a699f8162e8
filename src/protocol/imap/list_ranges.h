/* list_ranges.h - the ranges of internal names that an administrator's LIST has to read. Pure.
 *
 * They follow from the literal beginning of each pattern. A domain is at the end of an external name but at the start
 * of an internal one, so a pattern that does not end in a domain has a range in each of them. */
#ifndef ROOST_IMAP_LIST_RANGES_H
#define ROOST_IMAP_LIST_RANGES_H

#include "arena.h"
#include "lister.h"

#define LIST_MAX_RANGES 100000 /* beyond this, all names are read */

/* In order, and without overlaps. */
struct list_ranges {
	struct list_range {
		struct bytes low, high; /* HIGH is not part of it; empty: there is no end */
	} * at;
	size_t count;
};

/* Append each beginning up to the first '!', inclusive, that a mailbox's name has. False: they are not known. */
typedef bool list_domains_fn(void *arg, struct buffer *to);

/* The result lives in A. For other users it is one range with all names. */
struct list_ranges list_ranges_of(const struct lister *l, list_domains_fn *domains, void *arg, struct arena *a);
/* Where a walk that has reached FROM continues in the first range. */
struct bytes list_ranges_start(const struct list_ranges *r, struct bytes from);
/* Whether NAME is beyond the first range. */
bool list_ranges_is_beyond(const struct list_ranges *r, struct bytes name);
void list_ranges_drop_first(struct list_ranges *r);

#endif
