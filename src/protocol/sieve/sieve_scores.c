/* sieve_scores.c - spamtest and virustest (RFC 5235), from the fields that a site's scanners add. */
#include "sieve_run_private.h"

#define SCORE_MAX 1000000000

/* The first number in TEXT, in hundredths; a negative one is 0. False: there is none. */
static bool read_score(struct bytes text, uint64_t *score_r)
{
	uint64_t score = 0;
	size_t i = 0;
	bool is_negative;

	while (i < text.n && !ascii_is_digit(text.p[i]))
		i++;
	if (i == text.n)
		return false;
	is_negative = i > 0 && text.p[i - 1] == '-';
	for (; i < text.n && ascii_is_digit(text.p[i]) && score < SCORE_MAX; i++)
		score = score * 10 + 100 * (uint64_t)(text.p[i] - '0');
	if (i < text.n && text.p[i] == '.') {
		for (uint64_t unit = 10; ++i < text.n && ascii_is_digit(text.p[i]); unit /= 10)
			score += unit * (uint64_t)(text.p[i] - '0');
	}
	*score_r = is_negative ? 0 : score;
	return true;
}

static bool test_score(struct sieve_state *r, const struct sieve_node *n, bool is_tested, uint64_t score)
{
	struct buffer b = { 0 };

	if (is_tested || !HAS_TAG(n, COUNT))
		buffer_add_u64(&b, score);
	return sieve_match_one(r, n, sieve_settle(r, &b));
}

static bool run_spamtest(struct sieve_state *r, const struct sieve_node *n)
{
	const struct sieve_options *o = r->in->options;
	uint64_t score, percent;

	if (o->spam_max == 0 || !read_score(sieve_first_text(r, o->spam_field), &score))
		return test_score(r, n, false, 0);
	percent = score / o->spam_max < 100 ? score / o->spam_max : 100;
	return test_score(r, n, true, HAS_TAG(n, PERCENT) ? percent : 1 + percent * 9 / 100);
}

static bool run_virustest(struct sieve_state *r, const struct sieve_node *n)
{
	static const char *const verdicts[] = { "1 clean no", "2 replaced", "3 cured", "4 suspicious",
		                                "5 infected yes" };
	struct bytes text = sieve_first_text(r, r->in->options->virus_field);
	size_t size = 0;

	while (size < text.n && ascii_is_alnum(text.p[size]))
		size++;
	for (size_t i = 0; i < SIEVE_COUNT(verdicts); i++) {
		if (words_have(bytes_of(verdicts[i]), bytes_sub(text, 0, size)))
			return test_score(r, n, true, i + 1);
	}
	return test_score(r, n, false, 0);
}

const struct sieve_row sieve_score_rows[] = {
	{ "spamtest", SHAPE_TEST, EXT(SPAMTEST), "k", TAGS_MATCH | TAG(PERCENT), 0, run_spamtest },
	{ "virustest", SHAPE_TEST, EXT(VIRUSTEST), "k", TAGS_MATCH, 0, run_virustest },
	{ 0 },
};
