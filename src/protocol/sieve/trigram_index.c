/* trigram_index.c - each block of the text has a Bloom filter of its sequences of three bytes. A word can begin only in
 * a block whose filter has the word's first sequences. */
#include "trigram_index.h"

#include "alloc.h"

#define FILTER_BITS 12
#define PREFIX 16 /* bytes of a word that are looked up. A filter reaches that far into the next block */

struct filter {
	uint32_t bits[(1 << FILTER_BITS) / 32];
};

struct trigram_index {
	struct bytes text;
	struct filter filters[];
};

static size_t block_count(struct bytes text)
{
	return (text.n + TRIGRAM_BLOCK - 1) / TRIGRAM_BLOCK;
}

/* Setting bit 5 gives both cases of a letter the same number. */
static uint32_t bit_of(uint32_t last_bytes)
{
	return ((last_bytes | 0x202020) * (UINT32_C(0x9e3779b1) << 8)) >> (32 - FILTER_BITS);
}

size_t trigram_index_size(struct bytes text)
{
	return sizeof(struct trigram_index) + block_count(text) * sizeof(struct filter);
}

struct trigram_index *trigram_index_new(struct bytes text)
{
	struct trigram_index *x = must_calloc(1, trigram_index_size(text));

	x->text = text;
	for (size_t block = 0; block < block_count(text); block++) {
		const struct bytes piece = bytes_sub(text, block * TRIGRAM_BLOCK, TRIGRAM_BLOCK + PREFIX);
		uint32_t *bits = x->filters[block].bits, last_bytes = 0;

		for (size_t i = 0; i < piece.n; i++) {
			const uint32_t bit = bit_of(last_bytes = last_bytes << 8 | piece.p[i]);

			bits[bit / 32] |= UINT32_C(1) << bit % 32;
		}
	}
	return x;
}

static bool may_begin_in(const struct filter *f, struct bytes prefix)
{
	uint32_t last_bytes = (uint32_t)prefix.p[0] << 8 | prefix.p[1];

	for (size_t i = 2; i < prefix.n; i++) {
		const uint32_t bit = bit_of(last_bytes = last_bytes << 8 | prefix.p[i]);

		if ((f->bits[bit / 32] >> bit % 32 & 1) == 0)
			return false;
	}
	return true;
}

struct bytes trigram_index_next(const struct trigram_index *x, struct bytes word, size_t *cursor)
{
	const struct bytes prefix = bytes_sub(word, 0, PREFIX);
	const size_t count = block_count(x->text);
	size_t first = *cursor, end;

	if (word.n < 3 || word.n > TRIGRAM_BLOCK) {
		*cursor = count;
		return first == 0 ? x->text : BYTES_NONE;
	}
	while (first < count && !may_begin_in(&x->filters[first], prefix))
		first++;
	for (end = first; end < count && may_begin_in(&x->filters[end], prefix);)
		end++;
	*cursor = end;
	return bytes_sub(x->text, first * TRIGRAM_BLOCK, (end - first) * TRIGRAM_BLOCK + word.n - 1);
}
