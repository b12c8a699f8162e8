/* archive_listing.h - the objects and claims that an archive has, and the orphans among them. Blocks. */
#ifndef ROOST_STORE_TOOL_ARCHIVE_LISTING_H
#define ROOST_STORE_TOOL_ARCHIVE_LISTING_H

#include <stdio.h>

#include "archive.h"
#include "number_set.h"

struct archive_item {
	uint8_t id[ARCHIVE_ID_SIZE];
	struct archive_claim claim; /* all zero for the object itself */
	uint64_t size;
	bool is_recent;
	bool is_known; /* set by the caller: an index has it */
};

/* Zero-initialize it. */
struct archive_listing {
	struct archive_item *at; /* sorted, so an object is followed by its claims */
	size_t count, capacity;
	size_t foreign_count;        /* files with names that the archive does not use */
	struct buffer foreign_lines; /* the report about them */
	struct number_set holders;   /* added by the caller: the partitions whose items have all been marked as known */
};

/* False with WHY; L is empty then. */
bool archive_listing_read(struct archive_listing *l, struct archive *a, struct fault *why);
/* NULL: it was not listed. */
struct archive_item *archive_listing_find(const struct archive_listing *l, const uint8_t id[ARCHIVE_ID_SIZE],
                                          struct archive_claim claim);
/* Print the number of claims of each holder, unless all belong to the checked partitions. */
void archive_listing_print_holders(struct archive_listing *l, FILE *out);
void archive_listing_print_foreign(const struct archive_listing *l, FILE *out);
/* Print a line for each orphan, or recent item that may be one, that a second listing confirms. False with WHY. */
bool archive_listing_print_orphans(struct archive_listing *l, struct archive *a, FILE *out, struct fault *why);
void archive_listing_fini(struct archive_listing *l);

#endif
