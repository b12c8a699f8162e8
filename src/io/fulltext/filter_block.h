/* filter_block.h - the index of consecutive messages of a mailbox, as it is stored. Pure.
 *
 * A block has the list of its messages, the slices of their header filters, the slices of their body filters, their
 * terms (term_groups.h) and the ids of their bodies. Equal slices are stored together. A block of format 5 ends after
 * the filters. Format: docs/internals/formats.md "Search index". */
#ifndef ROOST_FULLTEXT_FILTER_BLOCK_H
#define ROOST_FULLTEXT_FILTER_BLOCK_H

#include "term_groups.h"

/* It is stored apart from the block, and locates everything in it. */
struct block_shape {
	uint32_t count;
	uint32_t width[FILTER_PARTS]; /* the sums over the messages */
	bool has_terms;               /* false in format 5 */
	struct groups_shape groups;
};

/* In their order. */
enum block_section {
	BLOCK_LIST,
	BLOCK_HEADER_SLICES,
	BLOCK_BODY_SLICES,
	BLOCK_LISTED, /* a byte for each message */
	BLOCK_DIRECTORY,
	BLOCK_GROUP_SLICES,
	BLOCK_GROUPS,
	BLOCK_BODIES,
	BLOCK_END,
};

uint64_t block_offset(const struct block_shape *s, enum block_section section);
uint64_t block_size(const struct block_shape *s);

/* Append the block of COUNT ENTRIES of SET, whose UIDs ascend, to TO. */
struct block_shape block_encode(const struct entry_set *set, const struct filter_entry *entries, size_t count,
                                struct buffer *to);
/* Decode the section BLOCK_LIST into s->count ENTRIES. Their filters are located within the block. False: LIST is
 * incomplete, or does not fit the shape. */
bool block_decode_list(const struct block_shape *s, struct bytes list, struct filter_entry *entries);
/* The same for the section BLOCK_BODIES, afterwards. */
void block_decode_bodies(struct bytes bodies, struct filter_entry *entries);
/* Append the entries of the complete BLOCK to SET. False: it is malformed. */
bool block_decode(const struct block_shape *s, struct bytes block, struct entry_set *set);

#endif
