/* trigram_filter.c - making and probing filters. Which bits a trigram sets is part of FULLTEXT_FORMAT. */
#include "trigram_filter.h"

#include <string.h>

#include "alloc.h"
#include "utf8.h"

/* A trigram is three letters of 7 bits. */
#define LETTER_BITS 7
#define LETTER_MASK ((1u << LETTER_BITS) - 1)
#define TRIGRAMS (1u << 3 * LETTER_BITS)
/* With that many bits for each trigram, a trigram that a text lacks passes once in 60 times. */
#define BITS_EACH 10
/* The widest filter is of no use for more trigrams. */
#define DIFFERENT_MAX (FILTER_SLICES * FILTER_WIDTH_MAX * 4)

struct filter_maker {
	uint64_t seen[TRIGRAMS / 64]; /* all zero between texts */
	uint32_t different[DIFFERENT_MAX];
	uint8_t filter[FILTER_SLICES * FILTER_WIDTH_MAX];
};

struct filter_maker *filter_maker_new(void)
{
	return must_calloc(1, sizeof(struct filter_maker));
}

/* Take the character at *AT into TRIGRAM. A byte that begins no valid character counts as one, so a valid string has
 * the same trigrams whatever stands around it. */
static inline uint32_t next_trigram(uint32_t trigram, struct bytes text, size_t *at)
{
	uint32_t c = text.p[*at];
	size_t n = 0;

	if (c > LETTER_MASK) {
		const struct bytes rest = bytes_from(text, *at);

		n = utf8_valid(rest);
		c = n > 0 ? utf8_value(rest, n) : c;
		c = (c ^ c >> LETTER_BITS ^ c >> 2 * LETTER_BITS) & LETTER_MASK;
	}
	*at += n > 0 ? n : 1;
	return trigram << LETTER_BITS | c;
}

static uint32_t slice_of(uint32_t trigram)
{
	return trigram * 0x9e3779b1u >> 24;
}

/* Each quarter of it chooses one bit. */
static uint64_t trigram_hash(uint32_t trigram, uint64_t seed)
{
	uint64_t h = (seed * TRIGRAMS + trigram) * 0x9e3779b97f4a7c15u;

	h = (h ^ h >> 32) * 0x9e3779b97f4a7c15u;
	return h ^ h >> 32;
}

static size_t bit_of(uint64_t quarter, size_t width)
{
	return (size_t)(quarter & 0xffff) * width * 8 >> 16;
}

static void set_filter_bit(uint8_t *slice, size_t bit)
{
	/* A shift by a variable takes several steps on most processors. */
	static const uint8_t masks[8] = { 1, 2, 4, 8, 16, 32, 64, 128 };

	slice[bit / 8] |= masks[bit % 8];
}

static unsigned filter_bit(const uint8_t *slice, size_t bit)
{
	return slice[bit / 8] >> bit % 8 & 1;
}

/* Returns how many are listed then. Without a branch: a processor cannot predict which trigram is new. */
static inline size_t list_if_new(struct filter_maker *m, uint32_t trigram, size_t count)
{
	const uint64_t before = m->seen[trigram / 64], after = before | UINT64_C(1) << trigram % 64;

	m->seen[trigram / 64] = after;
	m->different[count] = trigram;
	return count + (before != after);
}

static bool is_ascii_word(const uint8_t *p)
{
	uint64_t word;

	memcpy(&word, p, sizeof(word));
	return (word & UINT64_C(0x8080808080808080)) == 0;
}

static size_t list_different(struct filter_maker *m, struct bytes text)
{
	uint32_t letters = 0;
	size_t count = 0;

	for (size_t at = 0; at < text.n && count < DIFFERENT_MAX;) {
		if (text.n - at < 8 || count > DIFFERENT_MAX - 8 || !is_ascii_word(text.p + at)) {
			count = list_if_new(m, (letters = next_trigram(letters, text, &at)) % TRIGRAMS, count);
			continue;
		}
#pragma GCC unroll 8
		for (size_t i = 0; i < 8; i++)
			count = list_if_new(m, letters = (letters << LETTER_BITS | text.p[at + i]) % TRIGRAMS, count);
		at += 8;
	}
	for (size_t i = 0; i < count; i++)
		m->seen[m->different[i] / 64] = 0;
	return count;
}

struct bytes filter_make(struct filter_maker *m, struct bytes text, bool is_whole, uint64_t seed)
{
	const size_t count = is_whole ? list_different(m, text) : DIFFERENT_MAX;
	const size_t wanted = count * BITS_EACH / 8 / FILTER_SLICES + 1;
	const size_t width = wanted < FILTER_WIDTH_MAX ? wanted : FILTER_WIDTH_MAX;

	if (count == DIFFERENT_MAX)
		return bytes_make(memset(m->filter, 0xff, FILTER_SLICES), FILTER_SLICES);
	memset(m->filter, 0, FILTER_SLICES * width);
	for (size_t i = 0; i < count; i++) {
		uint8_t *slice = m->filter + slice_of(m->different[i]) * width;
		const uint64_t h = trigram_hash(m->different[i], seed);

		set_filter_bit(slice, bit_of(h, width));
		set_filter_bit(slice, bit_of(h >> 16, width));
		set_filter_bit(slice, bit_of(h >> 32, width));
		set_filter_bit(slice, bit_of(h >> 48, width));
	}
	return bytes_make(m->filter, FILTER_SLICES * width);
}

bool filter_passes(const uint8_t *slice, size_t width, uint64_t seed, uint32_t trigram)
{
	const uint64_t h = trigram_hash(trigram, seed);

	return (filter_bit(slice, bit_of(h, width)) & filter_bit(slice, bit_of(h >> 16, width)) &
	        filter_bit(slice, bit_of(h >> 32, width)) & filter_bit(slice, bit_of(h >> 48, width))) != 0;
}

size_t filter_probes(struct bytes key, struct filter_probe probes[FILTER_PROBES_MAX])
{
	size_t characters = 0, count = 0, every;
	uint32_t letters = 0;

	for (size_t at = 0, n; at < key.n; at += n, characters++) {
		n = utf8_valid(bytes_from(key, at));
		if (n == 0)
			return 0;
	}
	if (characters < 3)
		return 0;
	every = (characters - 3) / FILTER_PROBES_MAX + 1;
	for (size_t i = 1, at = 0; i <= characters; i++) {
		letters = next_trigram(letters, key, &at);
		/* Counted from the end, which often tells a long string from others. */
		if (i >= 3 && (characters - i) % every == 0)
			probes[count++] = (struct filter_probe){ letters % TRIGRAMS, slice_of(letters % TRIGRAMS) };
	}
	return count;
}
