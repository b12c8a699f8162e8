/* fuzz_record_block.c - blocks of records. Input: a byte that selects the number of columns, then a block. The records
 * of a valid block must survive encoding, and so must a record that is appended to it. */
#include "alloc.h"
#include "fuzz.h"
#include "record_block.h"

static void decode(const struct record_block *b, struct block_record *records)
{
	for (size_t i = 0; i < b->count; i++) {
		for (size_t column = 0; column < b->columns; column++)
			records[i].of[column] = record_block_value(b, i, column);
	}
}

static void check_block(struct bytes bytes, size_t columns, const struct block_record *records, size_t count)
{
	struct record_block b;

	FUZZ_CHECK(record_block_open(bytes, columns, &b) && b.count == count);
	for (size_t i = 0; i < count; i++) {
		for (size_t column = 0; column < columns; column++)
			FUZZ_CHECK(record_block_value(&b, i, column) == records[i].of[column]);
	}
}

/* The allocations have the exact sizes, so that a sanitizer notices any access outside a block. */
static void encode_again(const struct record_block *b, struct block_record *records)
{
	const size_t longer = record_block_size(b) + b->record_size;
	struct record_block plan;
	uint8_t *bytes;

	record_block_plan(records, b->count, b->columns, &plan);
	bytes = must_calloc(record_block_size(&plan), 1);
	record_block_write(&plan, records, bytes);
	check_block(bytes_make(bytes, record_block_size(&plan)), b->columns, records, b->count);
	free(bytes);

	records[b->count] = records[b->count / 2];
	bytes = must_calloc(longer, 1);
	FUZZ_CHECK(record_block_append(b, &records[b->count], bytes, longer - 1) == 0);
	FUZZ_CHECK(record_block_append(b, &records[b->count], bytes, longer) ==
	           (b->count < RECORD_BLOCK_MAX ? longer : 0));
	if (b->count < RECORD_BLOCK_MAX)
		check_block(bytes_make(bytes, longer), b->columns, records, b->count + 1);
	free(bytes);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct bytes in = bytes_make(data, size);
	const size_t columns = RECORD_COLUMNS_MIN + fuzz_take_byte(&in) % (RECORD_COLUMNS_MAX - RECORD_COLUMNS_MIN + 1);
	struct block_record records[RECORD_BLOCK_MAX + 1];
	struct record_block b;
	uint8_t *copy;

	if (in.n == 0)
		return 0;
	copy = memcpy(must_calloc(in.n, 1), in.p, in.n);
	if (record_block_open(bytes_make(copy, in.n), columns, &b)) {
		decode(&b, records);
		encode_again(&b, records);
	}
	free(copy);
	return 0;
}
