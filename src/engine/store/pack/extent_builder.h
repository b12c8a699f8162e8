/* extent_builder.h - for pack_merge.c: making extents of new items and of the items of older extents. */
#ifndef ROOST_STORE_PACK_EXTENT_BUILDER_H
#define ROOST_STORE_PACK_EXTENT_BUILDER_H

#include "pack_job.h"

/* Set JOB and the stream, owner and first key of EXTENT, and zero the rest. */
struct extent_builder {
	struct pack_job *job;
	struct extent extent;
	struct buffer stored; /* its blocks so far */
	struct buffer open;   /* items for the next block */
};

/* Items of an extent that fill complete blocks: FIRST_ITEM and FIRST_BLOCK, and what follows before the two ends. */
struct extent_unit {
	size_t first_item, item_end, first_block, block_end;
};
/* Advance U, which is zeroed at first, to the next unit of E. False: there is none. */
bool extent_next_unit(const struct extent *e, struct extent_unit *u);

/* The number of bytes, before compression, at which an extent of STREAM is complete. */
uint64_t extent_full_size(enum pack_stream stream);

/* ATTACHMENTS as in struct pack_item. */
void builder_add(struct extent_builder *b, uint64_t key, struct bytes content, struct bytes attachments);
/* Add item number ITEM of FROM, whose content is BYTES. */
void builder_add_old(struct extent_builder *b, const struct extent *from, size_t item, struct bytes bytes);
/* Add U without compressing it again, if that leaves no small block. STORED has all blocks of FROM. */
bool builder_copy(struct extent_builder *b, const struct extent *from, const struct extent_unit *u,
                  struct bytes stored);
/* Write CONTENT as the attachment ID, in an extent of its own. */
void builder_write_attachment(struct pack_job *j, struct attachment_id id, struct bytes content);
/* Write the rest, with a range that ends at LAST or behind it, and free B. */
void builder_finish(struct extent_builder *b, uint64_t last);

#endif
