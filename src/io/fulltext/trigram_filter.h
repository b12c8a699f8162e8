/* trigram_filter.h - a small Bloom filter of the words of a text. Pure.
 *
 * A word is a run of letters, digits, "@" and characters beyond ASCII. Each trigram within a word sets two bits, and
 * each sequence of four letters sets one more. Everything else in the text, and the case of ASCII letters, is ignored.
 *
 * A filter has FILTER_SLICES slices of the same width, and all bits of a probe are in one slice, which does not depend
 * on the text. So a search reads few slices of many filters, if equal slices are stored together. */
#ifndef ROOST_FULLTEXT_TRIGRAM_FILTER_H
#define ROOST_FULLTEXT_TRIGRAM_FILTER_H

#include "buffer.h"

#define FILTER_SLICES 32
#define FILTER_WIDTH_MAX 255 /* bytes */
/* A longer string is probed at even distances. More probes would read more slices, and remove few false hits. */
#define FILTER_PROBES_MAX 12

struct filter_maker;

/* The caller frees it with free(). */
struct filter_maker *filter_maker_new(void);
/* Add TEXT, which may contain any bytes, to the next filter. No word continues from one call to the next. */
void filter_add_text(struct filter_maker *m, struct bytes text);
/* Append the filter to TO, and start the next one. Returns the width, which is at least MIN_WIDTH, or 0 if the text has
 * too many different words; such a filter passes every probe. Similar texts with different SEEDs are false hits for
 * different strings. */
uint8_t filter_finish(struct filter_maker *m, uint8_t seed, uint8_t min_width, struct buffer *to);

struct filter_probe {
	uint16_t trigram; /* a hash */
	uint8_t before;   /* the class of the letter in front of it; 0: none is known */
	uint8_t slice;
};

/* The probes that every text passes which contains KEY. Returns their number: 0 if no word of KEY is long enough. */
size_t filter_probes(struct bytes key, struct filter_probe probes[FILTER_PROBES_MAX]);
/* Whether a text may contain PROBE. SLICE is the probe's slice of that text's filter. */
bool filter_passes(const uint8_t *slice, uint8_t width, uint8_t seed, struct filter_probe probe);

#endif
