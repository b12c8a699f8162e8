/* trigram_filter.h - a Bloom filter of a text's trigrams, all its sequences of three characters. Pure.
 *
 * A filter has FILTER_SLICES slices of the same width, and all bits of a trigram are in one slice. Which one does not
 * depend on the text. So a search reads few slices of many filters, if equal slices are stored together. */
#ifndef ROOST_FULLTEXT_TRIGRAM_FILTER_H
#define ROOST_FULLTEXT_TRIGRAM_FILTER_H

#include "bytes.h"

#define FILTER_SLICES 256
#define FILTER_WIDTH_MAX 255 /* bytes */
/* Of a longer string some trigrams are asked for that stand apart. More would hardly make the hits fewer. */
#define FILTER_PROBES_MAX 16

struct filter_maker;

/* The caller frees it with free(). */
struct filter_maker *filter_maker_new(void);
/* The filter of TEXT, which may hold any bytes; lent until the next call. Texts with different SEEDs are false hits for
 * different strings, however alike they are. Unless it IS_WHOLE, the filter lets every trigram pass. */
struct bytes filter_make(struct filter_maker *m, struct bytes text, bool is_whole, uint64_t seed);

struct filter_probe {
	uint32_t trigram, slice;
};

/* The probes that every text passes which holds KEY. Returns their number: 0 if KEY is too short or not UTF-8. */
size_t filter_probes(struct bytes key, struct filter_probe probes[FILTER_PROBES_MAX]);
/* Whether TRIGRAM may be in a text. SLICE is its slice of that text's filter. */
bool filter_passes(const uint8_t *slice, size_t width, uint64_t seed, uint32_t trigram);

#endif
