/* listed.h - the directory's answer to LIST, kept for a comparison: an array in the order of the names. */
#ifndef ROOST_MEMBER_LISTED_H
#define ROOST_MEMBER_LISTED_H

#include "arena.h"

struct listed {
	struct bytes name, acl; /* in the list's arena */
	size_t partition;
	size_t arrival; /* of two with one name the later counts */
	bool is_active;
};

/* Zero-initialise. */
struct listed_names {
	struct listed *rows; /* owned */
	size_t n, cap;
	bool is_unsorted;
	struct arena arena;
};

/* Add a copy of ROW with its texts. */
void listed_add(struct listed_names *l, struct listed row);
/* All are added: leave one row for each name, in byte order. */
void listed_finish(struct listed_names *l);
/* L is empty afterwards, and can be used again. */
void listed_fini(struct listed_names *l);

#endif
