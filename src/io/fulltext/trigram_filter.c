/* trigram_filter.c - making and probing filters. The bits that a text sets are part of FULLTEXT_FORMAT.
 *
 * Each byte is translated without regard to its neighbours, so a string has the same letters in any text that contains
 * it, even between broken characters. */
#include "trigram_filter.h"

#include <endian.h>
#include <string.h>

#include "alloc.h"

/* Trigrams are hashed to 16 bits and the letters before them to 7 classes, so that a text's set fits into the
 * processor's cache. This adds few false hits to those of the filter. */
#define TRIGRAMS (1u << 16)
#define CLASSES 7
#define IS_LETTER 0x80u
#define THREE_LETTERS (IS_LETTER * 0x01010100u)
/* The first byte of a UTF-8 sequence is skipped, so a Cyrillic character is one letter and a Chinese one is two. */
#define UTF8_LEAD 0xc0

/* A filter has BYTES_MIN bytes, and one more for every BITS_IN_BYTE bits that are set. About half of its bits are 1. */
#define BYTES_MIN 32
#define BITS_IN_BYTE 6
/* With more, nearly all bits of the widest filter would be 1. */
#define BITS_MAX (FILTER_SLICES * FILTER_WIDTH_MAX * 16)

/* A window is four consecutive results of letter_of(), in little-endian order: a trigram and what is before it. */
#define WINDOW 4
/* The windows that are examined together, and the bytes that are translated together. */
#define STRIDE 56
#define CHUNK (16 * STRIDE)

struct filter_maker {
	uint8_t letters[256], class_bits[256];
	uint8_t before[TRIGRAMS];     /* bit C: the trigram has occurred after class C. Zero between filters */
	uint16_t found[TRIGRAMS + 1]; /* COUNT different trigrams */
	size_t count;
};

/* IS_LETTER and a code; 0 if C separates words. */
static uint8_t letter_of(unsigned c)
{
	if (c >= 'A' && c <= 'Z')
		c += 'a' - 'A';
	if (c >= 0x80)
		return (uint8_t)c;
	if (c >= '0' && c <= '9')
		return (uint8_t)(IS_LETTER | (c - '0' + 'A'));
	return (c >= 'a' && c <= 'z') || c == '@' ? (uint8_t)(IS_LETTER | c) : 0;
}

/* 0 for the start of a word. */
static uint8_t class_of(uint8_t letter)
{
	return letter == 0 ? 0 : (uint8_t)(1 + letter % CLASSES);
}

static uint16_t trigram_of(uint32_t window)
{
	return (uint16_t)((window >> 8) * 0x9e3779b1u >> 16);
}

struct filter_maker *filter_maker_new(void)
{
	struct filter_maker *m = must_calloc(1, sizeof(*m));

	for (unsigned c = 0; c < sizeof(m->letters); c++) {
		m->letters[c] = letter_of(c);
		m->class_bits[c] = (uint8_t)(1u << class_of((uint8_t)c));
	}
	return m;
}

/* Bit I: the window at LETTERS + I has a trigram. It reads 64 bytes, and returns STRIDE bits. */
static uint64_t find_trigrams(const uint8_t *letters)
{
	uint64_t is_letter = 0;

#pragma GCC unroll 8
	for (size_t i = 0; i < 64; i += 8) {
		uint64_t word;

		memcpy(&word, letters + i, sizeof(word));
		/* The multiplication gathers the highest bit of each byte. */
		is_letter |= (le64toh(word) & UINT64_C(0x8080808080808080)) * UINT64_C(0x0002040810204081) >> 56 << i;
	}
	return is_letter >> 1 & is_letter >> 2 & is_letter >> 3 & ((UINT64_C(1) << STRIDE) - 1);
}

/* No branch depends on a single word, because a processor could not predict it. */
static void note_trigrams(struct filter_maker *m, const uint8_t *letters)
{
	size_t count = m->count;

	for (uint64_t starts = find_trigrams(letters); starts != 0; starts &= starts - 1) {
		const uint8_t *at = letters + __builtin_ctzll(starts);
		uint32_t window;
		uint16_t trigram;
		uint8_t old;

		memcpy(&window, at, sizeof(window));
		trigram = trigram_of(le32toh(window));
		old = m->before[trigram];
		m->before[trigram] = old | m->class_bits[*at];
		m->found[count] = trigram;
		count += old == 0;
	}
	m->count = count;
}

/* Returns the number of letters. */
static size_t translate(const struct filter_maker *m, struct bytes text, uint8_t *restrict letters)
{
	size_t n = 0;

	if (bytes_is_ascii(text)) {
#pragma GCC unroll 8
		for (; n < text.n; n++)
			letters[n] = m->letters[text.p[n]];
		return n;
	}
	for (size_t i = 0; i < text.n; i++) {
		letters[n] = m->letters[text.p[i]];
		n += text.p[i] < UTF8_LEAD;
	}
	return n;
}

void filter_add_text(struct filter_maker *m, struct bytes text)
{
	uint8_t letters[WINDOW - 1 + CHUNK + 64];

	memset(letters, 0, WINDOW - 1);
	for (size_t at = 0; at < text.n; at += CHUNK) {
		const size_t n = translate(m, bytes_sub(text, at, CHUNK), letters + WINDOW - 1);

		memset(letters + WINDOW - 1 + n, 0, 64);
		for (size_t i = 0; i < n; i += STRIDE)
			note_trigrams(m, letters + i);
		memmove(letters, letters + n, WINDOW - 1);
	}
}

static uint8_t slice_of(uint16_t trigram)
{
	return trigram % FILTER_SLICES;
}

/* The bits of a trigram are chosen by this hash and by its class_hash() for class 0. */
static uint64_t trigram_hash(uint16_t trigram, uint8_t seed)
{
	uint64_t h = ((uint64_t)seed * TRIGRAMS + trigram) * 0x9e3779b97f4a7c15u;

	h = (h ^ h >> 32) * 0x9e3779b97f4a7c15u;
	return h ^ h >> 32;
}

static uint64_t class_hash(uint64_t hash, unsigned before)
{
	return (hash >> 16) + (hash >> 32) * before;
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

/* Set the bits of each trigram and of its first class, and keep only the trigrams that have further classes. Several
 * passes without a branch are faster than a loop over each trigram's classes. */
static void set_first_bits(struct filter_maker *m, uint8_t *filter, size_t width, uint8_t seed, bool with_trigrams)
{
	const size_t count = m->count;
	size_t kept = 0;

	for (size_t i = 0; i < count; i++) {
		const uint16_t trigram = m->found[i];
		const uint64_t h = trigram_hash(trigram, seed);
		const unsigned classes = m->before[trigram] & ~1u, rest = classes & (classes - 1);
		uint8_t *slice = filter + slice_of(trigram) * width;

		if (with_trigrams) {
			set_filter_bit(slice, bit_of(h, width));
			set_filter_bit(slice, bit_of(class_hash(h, 0), width));
		}
		set_filter_bit(slice, bit_of(class_hash(h, (unsigned)__builtin_ctz(classes | 0x100) % 8), width));
		m->before[trigram] = (uint8_t)rest;
		m->found[kept] = trigram;
		kept += rest != 0;
	}
	m->count = kept;
}

static size_t count_bits(const struct filter_maker *m)
{
	static const uint8_t ones[16] = { 0, 1, 1, 2, 1, 2, 2, 3, 1, 2, 2, 3, 2, 3, 3, 4 };
	size_t bits = 2 * m->count;

	for (size_t i = 0; i < m->count; i++)
		bits += (size_t)ones[m->before[m->found[i]] & 0xe] + ones[m->before[m->found[i]] >> 4];
	return bits;
}

uint8_t filter_finish(struct filter_maker *m, uint8_t seed, uint8_t min_width, struct buffer *to)
{
	const size_t bits = count_bits(m);
	const size_t wanted = (BYTES_MIN + bits / BITS_IN_BYTE + FILTER_SLICES / 2) / FILTER_SLICES;
	const size_t width = wanted < min_width ? min_width : wanted < FILTER_WIDTH_MAX ? wanted : FILTER_WIDTH_MAX;
	uint8_t *filter = memset(buffer_reserve(to, FILTER_SLICES * width), 0, FILTER_SLICES * width);

	set_first_bits(m, filter, width, seed, true);
	while (m->count > 0)
		set_first_bits(m, filter, width, seed, false);
	if (bits > BITS_MAX)
		return 0;
	to->n += FILTER_SLICES * width;
	return (uint8_t)width;
}

bool filter_passes(const uint8_t *slice, uint8_t width, uint8_t seed, struct filter_probe probe)
{
	const uint64_t h = trigram_hash(probe.trigram, seed);

	return width == 0 || (filter_bit(slice, bit_of(h, width)) & filter_bit(slice, bit_of(class_hash(h, 0), width)) &
	                      filter_bit(slice, bit_of(class_hash(h, probe.before), width))) != 0;
}

/* Advance *AT to the end of the next trigram of KEY. False: there is none. */
static bool next_window(struct bytes key, size_t *at, uint32_t *window)
{
	while (*at < key.n) {
		const uint8_t c = key.p[(*at)++];

		if (c >= UTF8_LEAD)
			continue;
		*window = *window >> 8 | (uint32_t)letter_of(c) << 24;
		if ((*window & THREE_LETTERS) == THREE_LETTERS)
			return true;
	}
	return false;
}

size_t filter_probes(struct bytes key, struct filter_probe probes[FILTER_PROBES_MAX])
{
	size_t total = 0, count = 0;
	uint32_t window = 0;

	for (size_t at = 0; next_window(key, &at, &window);)
		total++;
	window = 0;
	for (size_t at = 0, i = 1; next_window(key, &at, &window); i++) {
		/* The last trigram is always used, because it often distinguishes a long string from similar ones. */
		if (i * FILTER_PROBES_MAX >= (count + 1) * total)
			probes[count++] = (struct filter_probe){ trigram_of(window), class_of((uint8_t)window),
				                                 slice_of(trigram_of(window)) };
	}
	return count;
}
