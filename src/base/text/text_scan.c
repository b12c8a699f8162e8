/* text_scan.c - uses the compiler's vectors, which need no particular processor. Single bytes follow where too few are
 * left. */
#include "text_scan.h"

#include <endian.h>
#include <string.h>

#define SCAN_LANES 16

typedef uint8_t scan_lanes __attribute__((vector_size(SCAN_LANES)));
typedef int8_t scan_hits __attribute__((vector_size(SCAN_LANES))); /* the result of a comparison */

static inline scan_lanes load_lanes(const uint8_t *p)
{
	scan_lanes lanes;

	memcpy(&lanes, p, sizeof(lanes));
	return lanes;
}

/* SCAN_LANES: there is none. */
static inline size_t first_hit_lane(scan_hits hits)
{
	uint64_t halves[2];

	memcpy(halves, &hits, sizeof(halves));
	if ((halves[0] | halves[1]) == 0)
		return SCAN_LANES;
	if (halves[0] != 0)
		return (size_t)__builtin_ctzll(le64toh(halves[0])) / 8;
	return SCAN_LANES / 2 + (size_t)__builtin_ctzll(le64toh(halves[1])) / 8;
}

size_t text_scan_lf_before(struct bytes text, uint8_t next)
{
	size_t at = 0;

	for (; at + SCAN_LANES < text.n; at += SCAN_LANES) {
		const scan_hits hits = (load_lanes(text.p + at) == '\n') & (load_lanes(text.p + at + 1) == next);
		const size_t lane = first_hit_lane(hits);

		if (lane < SCAN_LANES)
			return at + lane;
	}
	for (; at + 1 < text.n; at++) {
		if (text.p[at] == '\n' && text.p[at + 1] == next)
			return at;
	}
	return text.n;
}

size_t text_scan_bare_lf(struct bytes text)
{
	size_t at = 1;

	if (text.n == 0 || text.p[0] == '\n')
		return 0;
	for (; at + SCAN_LANES <= text.n; at += SCAN_LANES) {
		const scan_hits hits = (load_lanes(text.p + at) == '\n') & (load_lanes(text.p + at - 1) != '\r');
		const size_t lane = first_hit_lane(hits);

		if (lane < SCAN_LANES)
			return at + lane;
	}
	for (; at < text.n; at++) {
		if (text.p[at] == '\n' && text.p[at - 1] != '\r')
			return at;
	}
	return text.n;
}

/* The slash precedes the decimal digits in ASCII. */
static inline scan_hits lanes_outside_base64(scan_lanes c)
{
	const scan_hits is_letter = (c | 0x20) - 'a' <= 'z' - 'a';

	return ~(is_letter | (c - '/' <= '9' - '/') | (c == '+'));
}

size_t text_scan_past_base64(struct bytes text)
{
	uint8_t rest[SCAN_LANES] = { 0 };
	size_t at = 0;

	for (; at + SCAN_LANES <= text.n; at += SCAN_LANES) {
		const size_t lane = first_hit_lane(lanes_outside_base64(load_lanes(text.p + at)));

		if (lane < SCAN_LANES)
			return at + lane;
	}
	if (at < text.n)
		memcpy(rest, text.p + at, text.n - at);
	return at + first_hit_lane(lanes_outside_base64(load_lanes(rest)));
}
