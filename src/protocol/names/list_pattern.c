/* list_pattern.c - a bit for each position in the name that the pattern read so far can reach. A byte of the pattern
 * moves all bits together, so there is no backtracking, and one pass also decides for every parent of the name. */
#include "list_pattern.h"

#include <string.h>

#define WORDS_MAX (LIST_NAME_MAX / 64 + 1)

/* Sets of positions in one name, each of WORDS words. */
struct name_index {
	size_t words;
	uint64_t any[WORDS_MAX];        /* that have a byte */
	uint64_t in_level[WORDS_MAX];   /* that have another byte than the separator */
	uint64_t with[256 * WORDS_MAX]; /* that have each byte */
};

static void index_name(struct name_index *x, struct bytes name, char sep)
{
	const bool is_inbox = bytes_starts_nocase(name, BYTES_LIT("INBOX")) &&
	                      (name.n == 5 || name.p[5] == (uint8_t)sep);

	x->words = name.n / 64 + 1;
	memset(x->with, 0, 256 * x->words * sizeof(*x->with));
	for (size_t k = 0; k < name.n; k++)
		x->with[name.p[k] * x->words + k / 64] |= UINT64_C(1) << k % 64;
	for (size_t k = 0; is_inbox && k < 5; k++) {
		x->with[(size_t) "INBOX"[k] * x -> words] |= UINT64_C(1) << k;
		x->with[(size_t) "inbox"[k] * x -> words] |= UINT64_C(1) << k;
	}
	for (size_t w = 0; w < x->words; w++) {
		x->any[w] = w + 1 < x->words ? UINT64_MAX : (UINT64_C(1) << name.n % 64) - 1;
		x->in_level[w] = x->any[w] & ~x->with[(uint8_t)sep * x->words + w];
	}
}

/* Pass one byte at the positions OVER. False: no position is left. */
static bool pass_one(uint64_t *at, const uint64_t *over, size_t words)
{
	uint64_t carry = 0, left = 0;

	for (size_t w = 0; w < words; w++) {
		const uint64_t passing = at[w] & over[w];

		at[w] = passing << 1 | carry;
		carry = passing >> 63;
		left |= at[w];
	}
	return left != 0;
}

/* Pass any number of them. Adding a bit to a run of ones flips the rest of the run and the bit after it. */
static void pass_many(uint64_t *at, const uint64_t *over, size_t words)
{
	uint64_t carry = 0;

	for (size_t w = 0; w < words; w++) {
		const uint64_t sum = (at[w] & over[w]) + over[w], total = sum + carry;

		carry = sum < over[w] || total < sum;
		at[w] |= total ^ over[w];
	}
}

/* False: no position is left. */
static bool pass_pattern(uint64_t *at, const struct name_index *x, struct bytes pattern)
{
	for (size_t i = 0; i < pattern.n; i++) {
		const uint8_t c = pattern.p[i];

		if (c == '*' || c == '%')
			pass_many(at, c == '*' ? x->any : x->in_level, x->words);
		else if (!pass_one(at, &x->with[c * x->words], x->words))
			return false;
	}
	return true;
}

void list_match_all(struct bytes head, const struct bytes *tails, size_t count, struct bytes name, char sep,
                    struct list_matches *m_r)
{
	struct list_matches after_head = { { 1 } };
	struct name_index x;

	*m_r = (struct list_matches){ { 0 } };
	if (name.n > LIST_NAME_MAX || head.n > LIST_PATTERN_MAX)
		return;
	index_name(&x, name, sep);
	if (!pass_pattern(after_head.bits, &x, head))
		return;
	for (size_t i = 0; i < count; i++) {
		struct list_matches m = after_head;

		if (tails[i].n > LIST_PATTERN_MAX - head.n || !pass_pattern(m.bits, &x, tails[i]))
			continue;
		for (size_t w = 0; w < x.words; w++)
			m_r->bits[w] |= m.bits[w];
	}
}

bool list_matches_has(const struct list_matches *m, size_t n)
{
	return n <= LIST_NAME_MAX && (m->bits[n / 64] >> n % 64 & 1) != 0;
}

bool list_matches_parent(const struct list_matches *m, struct bytes name, char sep, size_t *n_r)
{
	for (size_t n = *n_r + 1; n < name.n; n++) {
		if (name.p[n] != (uint8_t)sep || !list_matches_has(m, n))
			continue;
		*n_r = n;
		return true;
	}
	return false;
}

bool list_match(struct bytes pattern, struct bytes name, char sep)
{
	struct list_matches m;

	list_match_all(BYTES_NONE, &pattern, 1, name, sep, &m);
	return list_matches_has(&m, name.n);
}
