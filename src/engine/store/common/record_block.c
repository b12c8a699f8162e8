/* record_block.c - values are read and written as the 8 bytes that end with them. Those of the first record reach back
 * into the header, which is long enough for that, so nothing outside a block is accessed. */
#include "record_block.h"

#define WORD 8
/* A value of more bits might span 9 bytes. It takes a complete word instead. */
#define UNALIGNED_BITS_MAX 56
#define VARINT_MAX 10

static_assert(1 + 2 * RECORD_COLUMNS_MIN >= WORD - 1, "the first word must begin within the header");

/* Assign the next WIDTH bits after *BITS to C. */
static inline void place_column(struct record_column *c, unsigned width, unsigned *bits)
{
	const unsigned start = width == 64 ? (*bits + 7) & ~7u : *bits;

	c->mask = width == 64 ? UINT64_MAX : ((uint64_t)1 << width) - 1;
	c->at = width == 0 ? 1 - WORD : (int32_t)((start + width + 7) / 8) - WORD;
	c->shift = width == 0 ? 0 : (uint32_t)((int32_t)start - 8 * c->at);
	*bits = start + width;
}

static size_t record_size_of(unsigned bits)
{
	return bits == 0 ? 1 : (bits + 7) / 8;
}

/* Bases are signed, so that differences of times stay small. */
static uint64_t fold_sign(uint64_t v)
{
	return v << 1 ^ (0 - (v >> 63));
}

/* Every lookup reads a header, so this does without the calls of a cursor. */
static inline const uint8_t *read_base(const uint8_t *at, const uint8_t *end, uint64_t *base_r)
{
	uint64_t v = 0;

	for (unsigned shift = 0; at < end && shift < 7 * VARINT_MAX; shift += 7) {
		v |= (uint64_t)(*at & 0x7f) << shift;
		if (*at++ < 0x80) {
			*base_r = v >> 1 ^ (0 - (v & 1));
			return at;
		}
	}
	return NULL;
}

static uint8_t *write_base(uint8_t *to, uint64_t base)
{
	uint64_t v = fold_sign(base);

	for (; v >= 0x80; v >>= 7)
		*to++ = (uint8_t)(v | 0x80);
	*to++ = (uint8_t)v;
	return to;
}

static unsigned bits_needed(uint64_t v)
{
	return v == 0 ? 0 : 64 - (unsigned)__builtin_clzll(v);
}

bool record_block_open(struct bytes bytes, size_t columns, struct record_block *b_r)
{
	const uint8_t *at, *end;
	unsigned bits = 0;

	if (bytes.n == 0)
		return false;
	at = bytes.p + 1;
	end = bytes.p + bytes.n;
	for (size_t i = 0; i < columns; i++) {
		if (at == end || (*at > UNALIGNED_BITS_MAX && *at != 64))
			return false;
		place_column(&b_r->column[i], *at, &bits);
		at = read_base(at + 1, end, &b_r->column[i].base);
		if (at == NULL)
			return false;
	}
	b_r->count = (size_t)bytes.p[0] + 1;
	b_r->columns = columns;
	b_r->header_size = (size_t)(at - bytes.p);
	b_r->record_size = record_size_of(bits);
	b_r->records = at;
	return record_block_size(b_r) == bytes.n;
}

/* Returns the bits that the differences need. */
static unsigned measure_column(const struct block_record *records, size_t count, size_t column, uint64_t *base_r)
{
	int64_t low = INT64_MAX, high = INT64_MIN;
	unsigned width;

	/* Two records at a time, because each comparison has to wait for the one before. */
	for (size_t i = 0, j = count; i < j--; i++) {
		const int64_t a = (int64_t)records[i].of[column], b = (int64_t)records[j].of[column];
		const int64_t smaller = a < b ? a : b, larger = a < b ? b : a;

		low = smaller < low ? smaller : low;
		high = larger > high ? larger : high;
	}
	*base_r = (uint64_t)low;
	width = bits_needed((uint64_t)high - (uint64_t)low);
	return width > UNALIGNED_BITS_MAX ? 64 : width;
}

void record_block_plan(const struct block_record *records, size_t count, size_t columns, struct record_block *b_r)
{
	unsigned bits = 0;

	b_r->count = count;
	b_r->columns = columns;
	b_r->header_size = 1;
	b_r->records = NULL;
	for (size_t i = 0; i < columns; i++) {
		struct record_column *c = &b_r->column[i];

		place_column(c, measure_column(records, count, i, &c->base), &bits);
		b_r->header_size += 1 + (bits_needed(fold_sign(c->base) | 1) + 6) / 7;
	}
	b_r->record_size = record_size_of(bits);
}

size_t record_block_size(const struct record_block *b)
{
	return b->header_size + b->count * b->record_size;
}

/* The value's bits in RECORD are zero. */
static inline void write_value(struct record_column c, uint64_t v, uint8_t *record)
{
	uint64_t word;

	memcpy(&word, record + c.at, sizeof(word));
	word |= htole64((v - c.base) << c.shift);
	memcpy(record + c.at, &word, sizeof(word));
}

/* The words of neighbouring records overlap, and a load from a partly overlapping store is slow. So each pass writes
 * only records that are a word apart. */
static void write_column(const struct record_block *b, const struct block_record *records, size_t column, uint8_t *to)
{
	const struct record_column c = b->column[column];
	const size_t size = b->record_size, count = b->count, step = (WORD + size - 1) / size;

	for (size_t first = 0; first < step; first++) {
		for (size_t i = first; i < count; i += step)
			write_value(c, records[i].of[column], to + i * size);
	}
}

void record_block_write(const struct record_block *b, const struct block_record *records, uint8_t *to)
{
	*to++ = (uint8_t)(b->count - 1);
	for (size_t i = 0; i < b->columns; i++) {
		*to++ = (uint8_t)bits_needed(b->column[i].mask);
		to = write_base(to, b->column[i].base);
	}
	memset(to, 0, b->count * b->record_size);
	for (size_t i = 0; i < b->columns; i++) {
		if (b->column[i].mask != 0)
			write_column(b, records, i, to);
	}
}

size_t record_block_append(const struct record_block *b, const struct block_record *r, uint8_t *to, size_t room)
{
	const size_t size = record_block_size(b);

	if (b->count == RECORD_BLOCK_MAX || size + b->record_size > room)
		return 0;
	for (size_t i = 0; i < b->columns; i++) {
		if (r->of[i] - b->column[i].base > b->column[i].mask)
			return 0;
	}
	memcpy(to, b->records - b->header_size, size);
	to[0]++;
	memset(to + size, 0, b->record_size);
	for (size_t i = 0; i < b->columns; i++)
		write_value(b->column[i], r->of[i], to + size);
	return size + b->record_size;
}
