/* sieve_match.c - match types and comparators (RFC 5228 section 2.7, RFC 4790 section 9, RFC 5231, RFC 6134). */
#include <stdio.h>
#include <string.h>

#include "sieve_run_private.h"

#define SHORT_VALUE 128 /* up to here a plain loop searches fastest */

static inline uint8_t folded(uint8_t c, bool ignores_case)
{
	return ignores_case && c >= 'a' && c <= 'z' ? (uint8_t)(c - 'a' + 'A') : c;
}

/* The digits at the start, without leading zeros. */
static struct bytes significant_digits(struct bytes text)
{
	size_t start = 0, end;

	while (start < text.n && text.p[start] == '0')
		start++;
	for (end = start; end < text.n && ascii_is_digit(text.p[end]);)
		end++;
	return bytes_sub(text, start, end - start);
}

static int compare_numbers(struct bytes a, struct bytes b)
{
	int a_is_infinite = a.n == 0 || !ascii_is_digit(a.p[0]), b_is_infinite = b.n == 0 || !ascii_is_digit(b.p[0]);

	if (a_is_infinite || b_is_infinite)
		return a_is_infinite - b_is_infinite;
	a = significant_digits(a);
	b = significant_digits(b);
	return a.n == b.n ? bytes_compare(a, b) : a.n < b.n ? -1 : 1;
}

static int compare_texts(struct bytes a, struct bytes b, bool ignores_case)
{
	for (size_t i = 0; i < a.n && i < b.n; i++) {
		int order = folded(a.p[i], ignores_case) - folded(b.p[i], ignores_case);

		if (order != 0)
			return order;
	}
	return (a.n > b.n) - (a.n < b.n);
}

static bool is_in_relation(const struct sieve_node *n, struct bytes value, struct bytes key)
{
	/* Without a comparator counts are compared as numbers: as text 10 would be less than 9. */
	bool is_numeric = n->comparator == EXT_NUMERIC || (HAS_TAG(n, COUNT) && !HAS_TAG(n, COMPARATOR));
	int order = is_numeric ? compare_numbers(value, key) : compare_texts(value, key, n->comparator == EXT_CASEMAP);

	return (n->relation & (order < 0 ? 1 : order == 0 ? 2 : 4)) != 0;
}

static bool has_substring(struct sieve_state *r, struct bytes value, struct bytes key, bool ignores_case)
{
	struct buffer lower = { 0 };
	bool has;

	if (key.n == 0 || key.n > value.n)
		return key.n == 0;
	if (!ignores_case)
		return bytes_search(value, key) < value.n;
	if (value.n <= SHORT_VALUE) {
		for (size_t i = 0; i <= value.n - key.n; i++) {
			if ((value.p[i] | 0x20) == (key.p[0] | 0x20) && sieve_spend(r, key.n / 8) &&
			    compare_texts((struct bytes){ value.p + i, key.n }, key, true) == 0)
				return true;
		}
		return false;
	}
	buffer_add(&lower, key);
	bytes_lower(lower.p, key);
	has = bytes_search_lower(value, buffer_bytes(&lower)) < value.n;
	buffer_fini(&lower);
	return has;
}

/* How far value and pattern are matched, and how many wildcards that took. */
struct wildcard_place {
	size_t value, key, count;
};

static void capture(struct bytes *captures, size_t number, struct bytes value, size_t start, size_t end)
{
	if (number < SIEVE_CAPTURES)
		captures[number] = (struct bytes){ value.p + start, end - start };
}

/* Match the next item of KEY, which is no star, with one byte. */
static bool match_byte(struct wildcard_place *at, struct bytes value, struct bytes key, bool ignores_case,
                       struct bytes *captures)
{
	uint8_t c;

	if (at->key == key.n)
		return false;
	c = key.p[at->key++];
	at->value++;
	if (c == '?') {
		capture(captures, ++at->count, value, at->value - 1, at->value);
		return true;
	}
	if (c == '\\' && at->key < key.n)
		c = key.p[at->key++];
	return folded(c, ignores_case) == folded(value.p[at->value - 1], ignores_case);
}

/* Only the last star is ever made longer. So each takes as little as it can (RFC 5229 section 3.2), and the work is at
 * most the product of the lengths. */
static bool match_wildcards(struct sieve_state *r, struct bytes value, struct bytes key, bool ignores_case,
                            struct bytes *captures)
{
	struct wildcard_place at = { 0 }, star = { 0 };
	size_t star_start = 0;

	captures[0] = value;
	for (size_t turn = 1; turn % 32 != 0 || sieve_spend(r, 10); turn++) {
		if (at.key < key.n && key.p[at.key] == '*') {
			at.key++;
			at.count++;
			star = at;
			star_start = at.value;
		} else if (at.value == value.n) {
			return at.key == key.n;
		} else if (!match_byte(&at, value, key, ignores_case, captures)) {
			if (star.count == 0)
				return false;
			star.value = star.key == key.n ? value.n : star.value + 1;
			at = star;
			capture(captures, star.count, value, star_start, star.value);
		}
	}
	return false;
}

static bool is_member(struct sieve_state *r, struct bytes value, struct bytes list, struct bytes *member_r)
{
	struct bytes members = sieve_list_members(r, list);

	while (members.n > 0) {
		*member_r = mime_take_line(&members, NULL);
		if (!sieve_spend(r, 1 + member_r->n / 16))
			break;
		if (value.n > 0 && bytes_equal_nocase(*member_r, value))
			return true;
	}
	return false;
}

static bool match_capturing(struct sieve_match *m, struct bytes value, size_t key)
{
	struct bytes captures[SIEVE_CAPTURES] = { 0 };
	bool is_match;

	if (HAS_TAG(m->node, REGEX))
		is_match = sieve_regex_match(m->run, m->regexes[key], value, captures);
	else if (HAS_TAG(m->node, LIST))
		is_match = is_member(m->run, value, m->keys.at[key], captures);
	else
		is_match = match_wildcards(m->run, value, m->keys.at[key], m->node->comparator == EXT_CASEMAP,
		                           captures);
	if (is_match && m->sets_captures)
		memcpy(m->run->frame->captures, captures, sizeof(captures));
	return is_match;
}

static void match_keys(struct sieve_match *m, struct bytes value)
{
	const struct sieve_node *n = m->node;

	for (size_t i = 0; i < m->keys.count && !m->is_found; i++) {
		struct bytes key = m->keys.at[i];

		if (!sieve_spend(m->run, (value.n + key.n) / 8))
			return;
		if (HAS_TAG(n, CONTAINS))
			m->is_found = has_substring(m->run, value, key, n->comparator == EXT_CASEMAP);
		else if ((n->tags & (TAG(MATCHES) | TAG(REGEX) | TAG(LIST))) != 0)
			m->is_found = match_capturing(m, value, i);
		else
			m->is_found = is_in_relation(n, value, key);
	}
}

static void compile_keys(struct sieve_match *m)
{
	struct sieve_state *r = m->run;
	struct fault why;
	size_t size;

	m->regexes = arena_array(r->arena, m->keys.count, sizeof(*m->regexes));
	for (size_t i = 0; i < m->keys.count && sieve_spend(r, 100 + 10 * m->keys.at[i].n); i++) {
		m->regexes[i] = sieve_regex_compile(m->keys.at[i], m->node->comparator == EXT_CASEMAP, r->arena, &size,
		                                    &why);
		if (m->regexes[i] == NULL)
			sieve_fail(r, why.kind, "%s", why.what);
		else if (sieve_spend(r, size))
			sieve_reserve(r, size);
	}
}

struct sieve_match sieve_match_begin(struct sieve_state *r, const struct sieve_node *n)
{
	struct sieve_match m = { r, n, sieve_strings(r, n->keys), n->regexes, .sets_captures = true };

	if (HAS_TAG(n, REGEX) && m.regexes == NULL)
		compile_keys(&m);
	return m;
}

bool sieve_match_offer(struct sieve_match *m, struct bytes value)
{
	m->count++;
	if (!HAS_TAG(m->node, COUNT))
		match_keys(m, value);
	return !sieve_spend(m->run, 0) || m->is_found;
}

bool sieve_match_end(struct sieve_match *m)
{
	if (HAS_TAG(m->node, COUNT) && sieve_spend(m->run, 8)) {
		char count[24];

		snprintf(count, sizeof(count), "%zu", m->count);
		match_keys(m, bytes_of(count));
	}
	return m->is_found;
}

bool sieve_match_one(struct sieve_state *r, const struct sieve_node *n, struct bytes value)
{
	struct sieve_match m = sieve_match_begin(r, n);

	if (value.n > 0 || !HAS_TAG(n, COUNT))
		sieve_match_offer(&m, value);
	return sieve_match_end(&m);
}
