/* sieve_match.c - match types and comparators (RFC 5228 section 2.7, RFC 4790 section 9, RFC 5051, RFC 5231,
 * RFC 6134). */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <utf8proc.h>

#include "alloc.h"
#include "sieve_run_private.h"
#include "trigram_index.h"
#include "utf8.h"

#define SHORT_VALUE 128             /* up to here a plain loop searches fastest */
#define MIN_INDEXED_SEARCHES 4      /* an index costs about as much as three searches */
#define MAX_INDEX_BYTES (16u << 20) /* for the texts of one run; further texts are searched without an index */

/* A text in which :contains searches, possibly in several tests. */
struct searched_text {
	size_t searches;
	struct trigram_index *index;
};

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

static bool contains(struct sieve_match *m, struct bytes value, const struct trigram_index *index, struct bytes key)
{
	const bool ignores_case = m->node->comparator == EXT_CASEMAP;
	struct bytes piece;

	if (index == NULL)
		return sieve_spend(m->run, (value.n + key.n) / 8) && has_substring(m->run, value, key, ignores_case);
	sieve_spend(m->run, value.n / TRIGRAM_BLOCK + key.n / 8);
	for (size_t cursor = 0; (piece = trigram_index_next(index, key, &cursor)).n > 0;) {
		if (!sieve_spend(m->run, piece.n / 8))
			return false;
		if (has_substring(m->run, piece, key, ignores_case))
			return true;
	}
	return false;
}

/* Take a character off TEXT and append its form for i;unicode-casemap. A byte that is not valid UTF-8 is Latin-1. */
static void map_character(struct buffer *to, struct bytes *text)
{
	const size_t n = utf8_valid(*text);
	const uint8_t latin1[] = { (uint8_t)(0xc0 | text->p[0] >> 6), (uint8_t)(0x80 | (text->p[0] & 0x3f)) };

	mime_casemap(n > 0 ? bytes_sub(*text, 0, n) : bytes_make(latin1, sizeof(latin1)), to);
	*text = bytes_from(*text, n > 0 ? n : 1);
}

/* With HAS_WILDCARDS, a character that only becomes one by the mapping, such as the full-width star, is escaped. */
static struct bytes map_text(struct sieve_state *r, struct buffer *to, struct bytes text, bool has_wildcards)
{
	buffer_clear(to);
	while (text.n > 0 && sieve_spend(r, text.p[0] < 0x80 ? 0 : 6)) {
		const size_t start = to->n;
		size_t ascii = 0;

		while (ascii < text.n && text.p[ascii] < 0x80)
			ascii++;
		if (ascii > 0) {
			sieve_spend(r, ascii / 4);
			mime_casemap(bytes_sub(text, 0, ascii), to);
			text = bytes_from(text, ascii);
			continue;
		}
		if (to->n > r->memory) /* a character can grow elevenfold */
			sieve_reserve(r, to->n);
		map_character(to, &text);
		for (size_t i = start; has_wildcards && i < to->n; i++) {
			if (to->p[i] == '*' || to->p[i] == '?' || to->p[i] == '\\') {
				buffer_add_u8(to, 0);
				memmove(to->p + i + 1, to->p + i, to->n - i - 1);
				to->p[i++] = '\\';
			}
		}
	}
	return to->n > 0 ? buffer_bytes(to) : BYTES_LIT("");
}

/* The position in ORIGINAL of the first character that is mapped to OFFSET or beyond. */
static size_t original_offset(struct sieve_state *r, struct bytes original, size_t offset)
{
	struct buffer mapped = { 0 };
	struct bytes rest = original;

	while (rest.n > 0 && mapped.n < offset && sieve_spend(r, 6))
		map_character(&mapped, &rest);
	buffer_fini(&mapped);
	return original.n - rest.n;
}

/* The length of what "?" matches at OFFSET: a byte (RFC 5228 section 2.7.1), or a mapped character with its accents. */
static size_t character_size(struct sieve_state *r, uint8_t comparator, struct bytes value, size_t offset)
{
	struct bytes rest = bytes_from(value, offset);
	int32_t before = -1;

	if (comparator != EXT_UNICODE)
		return 1;
	while (rest.n > 0 && sieve_spend(r, 1)) {
		const size_t n = utf8_length(rest);
		const int32_t c = (int32_t)utf8_value(rest, n);

		if (before >= 0 && utf8proc_grapheme_break(before, c))
			break;
		before = c;
		rest = bytes_from(rest, n);
	}
	return value.n - rest.n - offset;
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

/* Match the next item of KEY, which is no star, with one character. */
static bool match_item(struct sieve_state *r, uint8_t comparator, struct wildcard_place *at, struct bytes value,
                       struct bytes key, struct bytes *captures)
{
	const bool ignores_case = comparator == EXT_CASEMAP;
	const size_t start = at->value;
	uint8_t c;

	if (at->key == key.n)
		return false;
	c = key.p[at->key++];
	if (c == '?') {
		at->value += character_size(r, comparator, value, start);
		capture(captures, ++at->count, value, start, at->value);
		return sieve_is_ok(r);
	}
	at->value++;
	if (c == '\\' && at->key < key.n)
		c = key.p[at->key++];
	return folded(c, ignores_case) == folded(value.p[at->value - 1], ignores_case);
}

/* Only the last star is ever made longer. So each takes as little as it can (RFC 5229 section 3.2), and the work is at
 * most the product of the lengths. */
static bool match_wildcards(struct sieve_state *r, uint8_t comparator, struct bytes value, struct bytes key,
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
		} else if (!match_item(r, comparator, &at, value, key, captures)) {
			if (star.count == 0)
				return false;
			star.value = star.key == key.n ? value.n
			                               : star.value + character_size(r, comparator, value, star.value);
			at = star;
			capture(captures, star.count, value, star_start, star.value);
		}
	}
	return false;
}

static bool is_member(struct sieve_state *r, struct bytes value, struct bytes list, struct bytes *member_r)
{
	struct sieve_members members = sieve_list_members(r, list);

	if (members.find != NULL) {
		*member_r = members.find(members.index, value);
		return sieve_spend(r, 50) && member_r->n > 0;
	}
	while (members.text.n > 0) {
		*member_r = mime_take_line(&members.text, NULL);
		if (!sieve_spend(r, 1 + member_r->n / 16))
			break;
		if (value.n > 0 && bytes_equal_nocase(*member_r, value))
			return true;
	}
	return false;
}

/* VALUE and KEY are in the form of the comparator. */
static bool match_key(struct sieve_match *m, struct bytes value, struct bytes key, size_t number,
                      struct bytes *captures)
{
	const struct sieve_node *n = m->node;
	const bool reads_value = HAS_TAG(n, LIST) || n->comparator == EXT_NUMERIC;

	if (!sieve_spend(m->run, ((reads_value ? value.n : 0) + key.n) / 8))
		return false;
	if (HAS_TAG(n, MATCHES))
		return match_wildcards(m->run, n->comparator, value, key, captures);
	if (HAS_TAG(n, REGEX))
		return sieve_regex_match(m->run, m->regexes[number], value, n->sets_captures ? captures : NULL);
	if (HAS_TAG(n, LIST))
		return is_member(m->run, value, key, captures);
	return is_in_relation(n, value, key);
}

/* Match variables hold the text as it was, not its MAPPED form (RFC 5229 section 3.2). */
static void restore_captures(struct sieve_state *r, struct bytes *captures, struct bytes original, struct bytes mapped)
{
	for (size_t i = 0; i < SIEVE_CAPTURES; i++) {
		size_t offset, start;

		if (captures[i].n == 0) {
			captures[i] = BYTES_NONE;
			continue;
		}
		offset = (size_t)(captures[i].p - mapped.p);
		start = original_offset(r, original, offset);
		captures[i] = bytes_sub(original, start, original_offset(r, original, offset + captures[i].n) - start);
	}
}

/* Counts the test's searches in VALUE. Returns an index of it once that pays, and otherwise NULL. */
static const struct trigram_index *index_of(struct sieve_match *m, struct searched_text *t, struct bytes value)
{
	struct sieve_state *r = m->run;

	t->searches += m->keys.count;
	if (t->index == NULL && t->searches >= MIN_INDEXED_SEARCHES &&
	    r->index_bytes + trigram_index_size(value) <= MAX_INDEX_BYTES && sieve_spend(r, value.n / 8)) {
		r->index_bytes += trigram_index_size(value);
		t->index = trigram_index_new(value);
	}
	return t->index;
}

static struct searched_text *lasting_text(struct sieve_state *r, struct bytes value)
{
	const struct bytes key = bytes_make(&value, sizeof(value));
	struct searched_text *t = map_get(&r->texts, key);

	if (t == NULL) {
		t = must_calloc(1, sizeof(*t));
		map_put(&r->texts, key, t);
	}
	return t;
}

static void free_text(void *t)
{
	free(((struct searched_text *)t)->index);
	free(t);
}

void sieve_match_forget_texts(struct sieve_state *r)
{
	map_fini_with(&r->texts, free_text);
}

static void match_keys(struct sieve_match *m, struct bytes original)
{
	struct sieve_state *r = m->run;
	const struct sieve_node *n = m->node;
	const bool is_mapped = n->comparator == EXT_UNICODE && !HAS_TAG(n, REGEX);
	const bool sets_captures = n->sets_captures && (n->tags & (TAG(MATCHES) | TAG(REGEX) | TAG(LIST))) != 0;
	struct buffer mapped_value = { 0 }, mapped_key = { 0 };
	const struct bytes value = is_mapped ? map_text(r, &mapped_value, original, false) : original;
	struct bytes *variables = r->frame->captures, captures[SIEVE_CAPTURES];
	struct searched_text temporary = { 0 };
	const struct trigram_index *index = NULL;

	if (HAS_TAG(n, CONTAINS) && value.n >= TRIGRAM_BLOCK / 2)
		index = index_of(m, m->has_lasting_values && !is_mapped ? lasting_text(r, value) : &temporary, value);
	for (size_t i = 0; i < m->keys.count && !m->is_found && sieve_is_ok(r); i++) {
		struct bytes key = is_mapped ? map_text(r, &mapped_key, m->keys.at[i], HAS_TAG(n, MATCHES))
		                             : m->keys.at[i];

		if (sets_captures)
			memset(captures, 0, sizeof(captures));
		m->is_found = HAS_TAG(n, CONTAINS) ? contains(m, value, index, key)
		                                   : match_key(m, value, key, i, captures);
		if (m->is_found && sets_captures) {
			if (is_mapped)
				restore_captures(r, captures, original, value);
			memcpy(variables, captures, sizeof(captures));
		}
	}
	r->index_bytes -= temporary.index != NULL ? trigram_index_size(value) : 0;
	free(temporary.index);
	buffer_fini(&mapped_value);
	buffer_fini(&mapped_key);
}

static void compile_keys(struct sieve_match *m)
{
	struct sieve_state *r = m->run;
	struct fault why;
	size_t size;

	m->regexes = arena_array(r->arena, m->keys.count, sizeof(*m->regexes));
	for (size_t i = 0; i < m->keys.count; i++) {
		const struct bytes key = m->keys.at[i];

		if (!sieve_spend(r, 100 + 10 * key.n + sieve_regex_range_size(key)))
			return;
		m->regexes[i] = sieve_regex_compile(m->node, key, r->arena, &size, &why);
		if (m->regexes[i] == NULL)
			sieve_fail(r, why.kind, "%s", why.what);
		else if (sieve_spend(r, size / 4))
			sieve_reserve(r, size);
	}
}

struct sieve_match sieve_match_begin(struct sieve_state *r, const struct sieve_node *n)
{
	struct sieve_match m = { .run = r, .node = n, .keys = sieve_strings(r, n->keys), .regexes = n->regexes };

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
