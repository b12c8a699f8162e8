/* term_groups.h - the terms of a block, each with the messages that have it. Pure.
 *
 * The terms are stored in groups of a few kilobytes, each of one field. A group has a filter of its text, so a search
 * reads only the groups that may contain its string. Format: docs/internals/formats.md "Search index". */
#ifndef ROOST_FULLTEXT_TERM_GROUPS_H
#define ROOST_FULLTEXT_TERM_GROUPS_H

#include "entry_set.h"

#define GROUP_ITEM_BYTES 8 /* in the directory */

struct groups_shape {
	uint32_t count;
	uint32_t width; /* the sum over their filters */
	uint32_t bytes; /* the sum of their sizes */
};

struct term_group {
	enum term_field field;
	uint8_t seed, width;
	bool is_compressed;
	uint32_t filter_at; /* within a slice */
	uint32_t at, size;  /* within the stored bytes of all groups */
	uint32_t text_size; /* before any compression */
};

/* Append the directory, the filters and the groups for COUNT ENTRIES of SET to TO. */
struct groups_shape groups_encode(const struct entry_set *set, const struct filter_entry *entries, size_t count,
                                  struct buffer *to);
/* Fill s->count GROUPS. False: DIRECTORY does not fit the shape. */
bool groups_read_directory(const struct groups_shape *s, struct bytes directory, struct term_group *groups);
/* Give the last COUNT entries of SET their terms from ENCODED, which groups_encode() has written. False: it is
 * malformed. */
bool groups_decode(const struct groups_shape *s, struct bytes encoded, struct entry_set *set, size_t count);
/* Set HAS_IT for each of the block's COUNT messages that has a term in G which contains STRING. BYTES is that group as
 * it is stored. With IS_LOOSE, the terms are simplified first (mime_loose.h). False: it is malformed. */
bool group_search(const struct term_group *g, struct bytes bytes, struct bytes string, bool is_loose, bool *has_it,
                  size_t count);

#endif
