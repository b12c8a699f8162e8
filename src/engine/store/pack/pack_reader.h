/* pack_reader.h - reading items from packs. Any thread; a reader is used by one at a time.
 *
 * A reader keeps the extent and the block that it used last, so neighbouring items cost no lookup. Every block is
 * checked against its hash when it is read from its file. */
#ifndef ROOST_STORE_PACK_PACK_READER_H
#define ROOST_STORE_PACK_PACK_READER_H

#include "packs.h"

enum pack_result {
	PACK_OK,
	PACK_ABSENT,     /* the catalog has no such item */
	PACK_WOULD_WAIT, /* it is not in memory, and the reader may not wait */
	PACK_STUB,       /* only the head of the message is here */
	PACK_DAMAGED,    /* with WHY, which names the file */
};

/* Set the first four members, and zero the others. */
struct pack_reader {
	struct packs *packs;
	bool may_wait;
	bool bypasses_cache; /* blocks come from the files as they are now, and are not kept */
	bool is_scan;        /* items are read once and in order, so a block leaves the cache with its last item */

	struct pack_key at;
	struct cached *extent, *block;
	size_t item, block_number;
	bool lacks_block; /* reading the item would have waited for that block */
	uint64_t erasures;
	struct buffer joined;
};

void pack_reader_fini(struct pack_reader *r);
/* Position R at an item. */
enum pack_result pack_seek(struct pack_reader *r, struct pack_key at, struct fault *why);
/* The owner of the extent with the message BODY. */
enum pack_result pack_find_home(struct pack_reader *r, lsn_t body, uint64_t *owner_r, struct fault *why);
/* If R has just read the item AT, or would have waited for its block: the key of the last item that is complete in the
 * same block. Otherwise AT's key. */
uint64_t pack_last_in_block(const struct pack_reader *r, struct pack_key at);

/* The following need a position. A range that is not within the item is damage. */
uint32_t pack_item_size(const struct pack_reader *r);
uint64_t pack_item_tag(const struct pack_reader *r);
/* Append SIZE bytes from OFFSET. After a failure TO may have additional bytes. */
enum pack_result pack_read(struct pack_reader *r, uint64_t offset, size_t size, struct buffer *to, struct fault *why);
/* The same without a copy where possible; valid until the next call with R. */
enum pack_result pack_borrow(struct pack_reader *r, uint64_t offset, size_t size, struct bytes *b_r, struct fault *why);
/* The item's attachments are about to be read: see catalog_load_uses(). */
void pack_expect_attachments(const struct pack_reader *r);
/* Report that the item's content is wrong. Returns PACK_DAMAGED. */
enum pack_result pack_report_item(const struct pack_reader *r, struct fault *why);
/* Have the summaries rebuilt that R has just found damaged. */
void pack_report_summary(const struct pack_reader *r);

#endif
