/* record_block.h - a compact encoding for a few hundred records that consist of numbers.
 *
 * Each column is stored as its lowest value and, for each record, the difference to it in as few bits as the column
 * needs. All records of a block have the same size, so any of them is decoded in constant time. The bytes are described
 * in docs/internals/formats.md, "Blocks of records". */
#ifndef ROOST_STORE_COMMON_RECORD_BLOCK_H
#define ROOST_STORE_COMMON_RECORD_BLOCK_H

#include <endian.h>
#include <string.h>

#include "bytes.h"

#define RECORD_COLUMNS_MIN 3
#define RECORD_COLUMNS_MAX 9
#define RECORD_BLOCK_MAX 256 /* records */

struct block_record {
	uint64_t of[RECORD_COLUMNS_MAX];
};

/* The layout of a block. Only COUNT is for callers. */
struct record_block {
	size_t count;
	size_t columns, header_size, record_size;
	const uint8_t *records;
	struct record_column {
		uint64_t base, mask;
		int32_t at;     /* of the 8 bytes that end with the value, from the record's start */
		uint32_t shift; /* of the value within them */
	} column[RECORD_COLUMNS_MAX];
};

/* Read the layout of BYTES, which B_R borrows. False: they are not a block with that many columns. */
bool record_block_open(struct bytes bytes, size_t columns, struct record_block *b_r);

/* One value of record INDEX, which is below the count. */
static inline uint64_t record_block_value(const struct record_block *b, size_t index, size_t column)
{
	const struct record_column *c = &b->column[column];
	uint64_t word;

	memcpy(&word, b->records + index * b->record_size + c->at, sizeof(word));
	return c->base + (le64toh(word) >> c->shift & c->mask);
}

/* Choose the layout for COUNT records, from 1 to RECORD_BLOCK_MAX. */
void record_block_plan(const struct block_record *records, size_t count, size_t columns, struct record_block *b_r);
/* The size of the block in bytes. */
size_t record_block_size(const struct record_block *b);
/* Encode the RECORDS for which B was planned. TO has room for record_block_size(). */
void record_block_write(const struct record_block *b, const struct block_record *records, uint8_t *to);
/* Copy the open block B to TO, which has ROOM bytes, and add R at its end. Returns the size, or 0 if R does not fit the
 * layout, the count or the room. */
size_t record_block_append(const struct record_block *b, const struct block_record *r, uint8_t *to, size_t room);

#endif
