/* listed.h - the directory's answer to LIST, kept for a comparison. That holds the writer, so this is an array in the
 * order of the names: a hash table of a million would miss the processor's cache at each step. */
#ifndef ROOST_MEMBER_LISTED_H
#define ROOST_MEMBER_LISTED_H

#include "arena.h"

struct listed {
	struct bytes name, acl; /* in the list's arena */
	size_t partition;
	size_t arrival;          /* of two with one name the later counts */
	bool is_active, is_ours; /* found here, too */
};

/* Zero-initialise. */
struct listed_names {
	struct listed *rows; /* owned */
	size_t n, cap;
	size_t expected; /* behind the row that was found last */
	bool is_unsorted;
	struct arena arena;
};

/* Add a copy of ROW with its texts. */
void listed_add(struct listed_names *l, struct listed row);
/* All are added: leave one row for each name, in byte order. */
void listed_finish(struct listed_names *l);
/* After listed_finish(): the row of NAME, lent; NULL: there is none. Quickest for names in their order. */
struct listed *listed_find(struct listed_names *l, struct bytes name);
/* L is empty afterwards, and can be used again. */
void listed_fini(struct listed_names *l);

#endif
