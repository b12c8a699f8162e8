/* sieve_regex.c - :regex by PCRE2, on characters.
 *
 * The 32-bit library is used because the 8-bit one cannot compile more than 64 KiB, which a list of addresses exceeds.
 * Its own match limit begins again at each position of the text and does not count what a repeat scans. So it calls
 * back before each item of the pattern, and that is counted. Patterns are not put through its converter for POSIX,
 * which would make a plain "d" of the "\d" in scripts from a Cyrus that is linked with PCRE.
 *
 * Backtracking takes quadratic time for "a.*b". If only the truth of a simple pattern is needed, the callback therefore
 * rejects an item at a position where it has been tried before, and repeats are lazy so that positions ascend. */
#define PCRE2_CODE_UNIT_WIDTH 32
#include <pcre2.h>
#include <stdlib.h>
#include <string.h>

#include "alloc.h"
#include "sieve_run_private.h"
#include "utf8.h"

#define COMPILED_MAX (512 * 1024)
#define COMPILED_MAX_PER_BYTE 128
#define REFERRING_PATTERN_MAX 8192 /* references to groups take quadratic time to compile */
#define BYTE_PATTERN_MAX 8192
#define REGEX_HEAP_KIB (64 * 1024)
#define LAST_CHARACTER 0x10ffff

/* In ascending order. */
enum regex_syntax {
	SYNTAX_SIMPLE,     /* whether the rest matches depends only on the item and the position */
	SYNTAX_CONTEXT,    /* it also depends on the way there: assertions, atomic groups, verbs */
	SYNTAX_REFERENCES, /* names, back references, recursion, conditions */
};

struct regex_item {
	uint32_t repeat; /* 1 + the offset of the item before it, if that is one character with "*" or "+" */
	uint32_t copies; /* a group with a count is compiled several times, so its items have no single meaning */
};

struct sieve_regex {
	pcre2_code *code;
	size_t length; /* of the pattern */
	size_t item_steps, longest_item;
	bool has_back_references, has_script_runs, matches_bytes;
	struct regex_item *items; /* by offset in the pattern; NULL: tried positions are not remembered */
};

/* The positions at which an item need not be tried again; END is exclusive. */
struct tried_span {
	size_t start, end;
};

struct sieve_regex_memory {
	pcre2_match_data *data;
	pcre2_match_context *context;
	struct bytes value; /* the last one, whose characters are in TEXT */
	bool has_bytes;     /* TEXT has its bytes instead */
	uint32_t *text;
	size_t length;
	/* Of the current match. */
	const struct sieve_regex *regex;
	struct tried_span *tried;
	size_t position, item_length;
};

/* A byte that is not part of valid UTF-8 is a character of Latin-1. */
static uint32_t take_character(struct bytes *text)
{
	size_t n = text->p[0] < 0x80 ? 0 : utf8_valid(*text);
	uint32_t c = n == 0 ? text->p[0] : utf8_value(*text, n);

	n += n == 0;
	text->p += n;
	text->n -= n;
	return c;
}

/* The caller frees the result, which ends with a zero. */
static uint32_t *characters_of(struct bytes text, bool as_bytes, size_t *count_r)
{
	uint32_t *all = must_alloc((text.n + 1) * sizeof(*all));
	size_t count = 0;

	for (; as_bytes && count < text.n; count++)
		all[count] = text.p[count];
	while (!as_bytes && text.n > 0)
		all[count++] = take_character(&text);
	all[count] = 0;
	*count_r = count;
	return all;
}

static bool is_one_of(uint32_t c, const char *set)
{
	return c > 0 && c < 0x80 && strchr(set, (int)c) != NULL;
}

static bool has_text(struct bytes pattern, const char *text)
{
	return bytes_search(pattern, bytes_of(text)) < pattern.n;
}

/* ---- compiling ---- */

/* Take a character or an escape sequence. The result is its value as a bound of a range, or UNKNOWN. */
static uint32_t take_range_bound(struct bytes *rest, uint32_t unknown)
{
	uint32_t c = take_character(rest);

	if (c != '\\' || rest->n == 0)
		return c;
	c = take_character(rest);
	if (c == 'c')
		*rest = bytes_from(*rest, 1);
	if (c != 'x' || !bytes_starts(*rest, BYTES_LIT("{")))
		return is_one_of(c, "EQNo") ? unknown : c;
	c = 0;
	for (*rest = bytes_from(*rest, 1); rest->n > 0 && ascii_hex_value(rest->p[0]) >= 0;
	     *rest = bytes_from(*rest, 1))
		c = c > LAST_CHARACTER ? c : c * 16 + (uint32_t)ascii_hex_value(rest->p[0]);
	if (c > LAST_CHARACTER || !bytes_starts(*rest, BYTES_LIT("}")))
		return unknown;
	*rest = bytes_from(*rest, 1);
	return c;
}

/* In doubt a class stays open: "]" is literal at its start, where spaces and "\E" may be skipped, and in "\Q...\E". */
uint64_t sieve_regex_range_size(struct bytes pattern)
{
	bool is_in_class = false, may_close = false, has_quotation = false;
	uint64_t size = 0;
	uint32_t low = 0;

	while (pattern.n > 0) {
		struct bytes ahead = pattern.p[0] == '-' ? bytes_trim(bytes_from(pattern, 1)) : BYTES_NONE;
		uint32_t high = is_in_class && ahead.n > 0 ? take_range_bound(&ahead, LAST_CHARACTER) : 0;

		size += high > low ? high - low : 0;
		has_quotation |= bytes_starts(pattern, BYTES_LIT("\\Q"));
		has_quotation &= !bytes_starts(pattern, BYTES_LIT("\\E"));
		if (pattern.p[0] == '[' || (pattern.p[0] == ']' && may_close && !has_quotation))
			is_in_class = pattern.p[0] == '[';
		low = take_range_bound(&pattern, 0);
		may_close = low != 0 && !is_one_of(low, "[^: \t");
	}
	return size;
}

/* Whether TEXT, which follows "(?", only sets the options for case and lines, or begins a group with them. */
static bool is_plain_group(struct bytes text)
{
	size_t n = 0;

	while (n < text.n && is_one_of(text.p[n], "ims-"))
		n++;
	return n < text.n && is_one_of(text.p[n], ":)");
}

/* In doubt the result is too high, which only forgoes a shortcut or applies a lower limit. */
static enum regex_syntax syntax_of(struct bytes pattern)
{
	enum regex_syntax syntax = SYNTAX_SIMPLE;

	for (size_t i = 0; i + 1 < pattern.n; i++) {
		struct bytes rest = bytes_from(pattern, i + 2);
		const uint8_t c = pattern.p[i], next = pattern.p[i + 1], third = rest.n > 0 ? rest.p[0] : 0;

		if (c == '\\') {
			if (is_one_of(next, "123456789gk"))
				return SYNTAX_REFERENCES;
			syntax = is_one_of(next, "EQXc") ? SYNTAX_CONTEXT : syntax;
			i += syntax == SYNTAX_SIMPLE;
		} else if (c == '(' && next == '?' && !is_plain_group(rest)) {
			if (!is_one_of(third, "=!>") && !bytes_starts(rest, BYTES_LIT("<=")) &&
			    !bytes_starts(rest, BYTES_LIT("<!")))
				return SYNTAX_REFERENCES;
			syntax = SYNTAX_CONTEXT;
		} else if ((c == '(' && next == '*') || (is_one_of(c, "*+?}") && next == '+')) {
			syntax = SYNTAX_CONTEXT;
		}
	}
	return syntax;
}

/* An item such as "a{5000}" may read that far and fail, which no callout sees. */
static size_t longest_repeat(struct bytes pattern)
{
	size_t longest = 0;

	for (size_t i = 0; i < pattern.n; i++) {
		size_t count = 0;

		if (pattern.p[i] == '\\' && bytes_starts(bytes_from(pattern, i), BYTES_LIT("\\x{")) &&
		    (i == 0 || !is_one_of(pattern.p[i - 1], "\\c")))
			i += 2;
		else if (pattern.p[i] == '{') {
			while (i + 1 < pattern.n && (pattern.p[i + 1] == ' ' || pattern.p[i + 1] == '\t'))
				i++;
			while (i + 1 < pattern.n && ascii_is_digit(pattern.p[i + 1]) && count < UINT16_MAX)
				count = count * 10 + (size_t)(pattern.p[++i] - '0');
		}
		longest = count > longest ? count : longest;
	}
	return longest;
}

/* The first PCRE, which Cyrus uses, takes the hyphen in "[\w-.]" literally; PCRE2 needs it escaped. "\X" becomes a
 * character with its marks, since PCRE2's own can take quadratic time between two callouts. */
static void rewrite_pattern(struct buffer *to, struct bytes pattern)
{
	while (pattern.n > 0) {
		const bool is_escape = pattern.p[0] == '\\', is_class_end = bytes_starts(pattern, BYTES_LIT(":]"));
		struct bytes piece = bytes_sub(pattern, 0, is_escape || is_class_end ? 2 : 1);

		if (bytes_equal_str(piece, "\\Q"))
			piece.n = bytes_search(pattern, BYTES_LIT("\\E"));
		else if (bytes_equal_str(piece, "\\c"))
			piece = bytes_sub(pattern, 0, 3);
		buffer_add(to, bytes_equal_str(piece, "\\X") ? BYTES_LIT("(?>\\r\\n|[\\s\\S]\\p{M}*)") : piece);
		pattern = bytes_from(pattern, piece.n);
		if (bytes_starts(pattern, BYTES_LIT("-")) &&
		    (is_class_end || (is_escape && is_one_of(piece.p[1], "dswDSW"))))
			buffer_add_u8(to, '\\');
	}
}

static void *alloc_within(size_t size, void *max)
{
	return size <= *(const size_t *)max ? malloc(size) : NULL;
}

static void free_within(void *block, void *max)
{
	free(block);
}

/* The allocator refuses a short pattern that compiles to a huge one, before the time is spent. */
static pcre2_code *compile_within(const uint32_t *text, size_t length, uint32_t options, size_t max, int *error_r)
{
	pcre2_general_context *general = pcre2_general_context_create(alloc_within, free_within, &max);
	pcre2_compile_context *context = general == NULL ? NULL : pcre2_compile_context_create(general);
	pcre2_code *code = NULL;
	size_t offset;

	*error_r = PCRE2_ERROR_NOMEMORY;
	if (context != NULL) {
		pcre2_set_compile_extra_options(context, PCRE2_EXTRA_BAD_ESCAPE_IS_LITERAL);
		code = pcre2_compile(text, length, options, error_r, &offset, context);
	}
	pcre2_compile_context_free(context);
	pcre2_general_context_free(general);
	return code;
}

static void free_code(void *code)
{
	pcre2_code_free(code);
}

static bool is_unlimited_repeat(const uint32_t *item, size_t length)
{
	size_t atom = item[0] == '\\' ? 2 : 1;

	if (length <= atom || is_one_of(item[0], "()") || (atom == 2 && item[1] == 'R'))
		return false;
	for (size_t i = 1; item[0] == '[' && i < length; i++)
		atom = item[i] == ']' ? i + 1 : atom;
	return atom < length && is_one_of(item[atom], "*+");
}

struct regex_survey {
	struct sieve_regex *regex;
	const uint32_t *text;
};

/* Not zero: the item is a "\X" that was not rewritten, which takes a "\Q" in a comment. */
static int survey_item(pcre2_callout_enumerate_block *block, void *arg)
{
	const struct regex_survey *s = arg;
	struct sieve_regex *x = s->regex;
	/* After a final option that changes nothing, such as "(?i)", PCRE2 reports an item beyond the end. */
	const size_t offset = block->pattern_position, length = offset < x->length ? block->next_item_length : 0;
	const uint32_t *item = s->text + offset;

	if (length > x->longest_item)
		x->longest_item = length;
	if (x->items != NULL) {
		x->items[offset].copies++;
		if (is_unlimited_repeat(item, length))
			x->items[offset + length].repeat = (uint32_t)offset + 1;
	}
	return length > 1 && item[0] == '\\' && item[1] == 'X';
}

static uint32_t compile_options(const struct sieve_node *n, struct bytes pattern, bool remembers)
{
	uint32_t options = PCRE2_AUTO_CALLOUT | PCRE2_UTF | PCRE2_DOTALL | PCRE2_DOLLAR_ENDONLY | PCRE2_NO_AUTO_POSSESS;

	if (n->comparator != EXT_OCTET)
		options |= PCRE2_CASELESS;
	if (n->comparator == EXT_UNICODE)
		options |= PCRE2_UCP;
	if (remembers)
		options |= PCRE2_NO_AUTO_CAPTURE;
	/* This option inverts the repeats, so it would harm those that are written as lazy. */
	if (remembers && !has_text(pattern, ".*?") && !has_text(pattern, ".+?") && !has_text(pattern, "]*?"))
		options |= PCRE2_UNGREEDY;
	return options;
}

static void describe_error(struct fault *why, struct bytes pattern, int error)
{
	uint32_t wide[128] = { 0 };
	char text[SIEVE_COUNT(wide)];

	pcre2_get_error_message(error == PCRE2_ERROR_HEAP_FAILED ? PCRE2_ERROR_PATTERN_TOO_LARGE : error, wide,
	                        SIEVE_COUNT(wide));
	for (size_t i = 0; i < SIEVE_COUNT(wide); i++)
		text[i] = (char)wide[i];
	fault_set(why, FAULT_CLIENT, "bad regular expression \"%.*s\": %s", SIEVE_SHOWN(pattern), text);
}

static void measure_regex(struct sieve_regex *x, struct bytes pattern, size_t *size_r)
{
	uint32_t references, groups, lookbehind;

	pcre2_pattern_info(x->code, PCRE2_INFO_SIZE, size_r);
	pcre2_pattern_info(x->code, PCRE2_INFO_BACKREFMAX, &references);
	pcre2_pattern_info(x->code, PCRE2_INFO_CAPTURECOUNT, &groups);
	pcre2_pattern_info(x->code, PCRE2_INFO_MAXLOOKBEHIND, &lookbehind);
	x->has_back_references = references > 0;
	x->has_script_runs = has_text(pattern, "(*") && (has_text(pattern, "sr:") || has_text(pattern, "script_run:"));
	x->item_steps = 1 + groups / 8 + lookbehind / 8 + longest_repeat(pattern) / 8;
	*size_r += x->items == NULL ? 0 : x->length * sizeof(*x->items);
}

const struct sieve_regex *sieve_regex_compile(const struct sieve_node *n, struct bytes pattern, struct arena *a,
                                              size_t *size_r, struct fault *why)
{
	const enum regex_syntax syntax = syntax_of(pattern);
	const bool remembers = syntax == SYNTAX_SIMPLE && !n->sets_captures;
	const size_t max = COMPILED_MAX + (syntax == SYNTAX_REFERENCES ? 0 : COMPILED_MAX_PER_BYTE * pattern.n);
	const uint32_t options = compile_options(n, pattern, remembers);
	struct sieve_regex *x = arena_zalloc(a, sizeof(*x));
	int error = PCRE2_ERROR_PATTERN_TOO_LARGE;
	struct buffer rewritten = { 0 };
	bool is_bounded;
	uint32_t *text;

	rewrite_pattern(&rewritten, pattern);
	text = characters_of(buffer_bytes(&rewritten), false, &x->length);
	if (syntax != SYNTAX_REFERENCES || pattern.n <= REFERRING_PATTERN_MAX)
		x->code = compile_within(text, x->length, options, max, &error);
	/* Stored scripts may have expressions that are valid only as bytes, such as a range from a small Cyrillic
	 * letter to a capital one. Released versions ran them. */
	if (x->code == NULL && !bytes_is_ascii(pattern) && pattern.n <= BYTE_PATTERN_MAX) {
		free(text);
		text = characters_of(buffer_bytes(&rewritten), true, &x->length);
		x->matches_bytes = true;
		x->code = compile_within(text, x->length, (options & ~(PCRE2_UTF | PCRE2_UCP)) | PCRE2_NEVER_UTF, max,
		                         &(int){ 0 });
	}
	buffer_fini(&rewritten);
	if (x->code == NULL) {
		free(text);
		describe_error(why, pattern, error);
		return NULL;
	}
	arena_on_free(a, free_code, x->code);
	if (remembers && (has_text(pattern, "*") || has_text(pattern, "+")))
		x->items = arena_array(a, x->length + 1, sizeof(*x->items));
	is_bounded = pcre2_callout_enumerate(x->code, survey_item, &(struct regex_survey){ x, text }) == 0;
	free(text);
	if (!is_bounded) {
		fault_set(why, FAULT_CLIENT, "a regular expression may not have \\X after a comment with \\Q");
		return NULL;
	}
	measure_regex(x, pattern, size_r);
	return x;
}

/* ---- matching ---- */

/* Whether the item at OFFSET is tried at POSITION for the first time, as far as that is remembered. */
static bool is_first_try(struct sieve_regex_memory *m, size_t offset, size_t position)
{
	const struct regex_item *item = &m->regex->items[offset];
	struct tried_span *span = &m->tried[offset];

	/* A repeat that has come this far would find nothing new if it began anywhere on the way. */
	if (item->repeat > 0 && m->tried[item->repeat - 1].end <= position)
		m->tried[item->repeat - 1].end = position + 1;
	if (item->copies != 1)
		return true;
	if (position >= span->start && position < span->end)
		return false;
	if (position != span->end)
		span->start = position;
	span->end = position + 1;
	return true;
}

static size_t longest_capture(const pcre2_callout_block *block)
{
	size_t longest = 0;

	for (size_t i = 1; i < block->capture_top; i++) {
		const size_t start = block->offset_vector[2 * i], end = block->offset_vector[2 * i + 1];

		if (end > start && end - start > longest)
			longest = end - start;
	}
	return longest;
}

/* Steps for reading LENGTH characters with an item. A long class of characters is searched for each of them. */
static uint64_t scan_steps(size_t length, size_t item_length)
{
	return (uint64_t)length * (1 + item_length) / 16;
}

static int count_item(pcre2_callout_block *block, void *arg)
{
	struct sieve_state *r = arg;
	struct sieve_regex_memory *m = r->regex_memory;
	const size_t position = block->current_position;
	uint64_t steps = m->regex->item_steps * (1 + block->next_item_length / 32);

	if (m->regex->has_back_references)
		steps *= 1 + longest_capture(block) / 4;
	if (m->regex->has_script_runs) /* the end of such a group reads it again */
		steps += position / 2;
	if (position > m->position)
		steps += scan_steps(position - m->position, m->item_length);
	m->position = position;
	m->item_length = block->next_item_length;
	if (!sieve_spend(r, steps))
		return PCRE2_ERROR_CALLOUT;
	return m->tried != NULL && !is_first_try(m, block->pattern_position, position);
}

static void free_regex_memory(void *arg)
{
	struct sieve_regex_memory *m = arg;

	pcre2_match_data_free(m->data);
	pcre2_match_context_free(m->context);
	free(m->text);
}

static bool make_regex_memory(struct sieve_state *r)
{
	struct sieve_regex_memory *m = r->regex_memory = arena_zalloc(r->arena, sizeof(*m));

	m->data = pcre2_match_data_create(SIEVE_CAPTURES, NULL);
	m->context = pcre2_match_context_create(NULL);
	arena_on_free(r->arena, free_regex_memory, m);
	if (m->data == NULL || m->context == NULL)
		return sieve_fail(r, FAULT_LIMIT, "there is no memory for a regular expression");
	pcre2_set_callout(m->context, count_item, r);
	pcre2_set_heap_limit(m->context, REGEX_HEAP_KIB);
	pcre2_set_match_limit(m->context, UINT32_MAX);
	return true;
}

/* Values do not change during a run, so one that is matched several times in a row is decoded once. */
static bool load_value(struct sieve_state *r, struct bytes value, bool as_bytes)
{
	struct sieve_regex_memory *m = r->regex_memory;

	if (m->text != NULL && m->value.p == value.p && m->value.n == value.n && m->has_bytes == as_bytes)
		return true;
	if (!sieve_spend(r, 4 + value.n / 3))
		return false;
	free(m->text);
	m->text = characters_of(value, as_bytes, &m->length);
	m->has_bytes = as_bytes;
	m->value = value;
	return true;
}

static size_t byte_offset(struct sieve_state *r, size_t characters)
{
	const struct sieve_regex_memory *m = r->regex_memory;
	struct bytes rest = m->value;

	if (m->length == rest.n || characters > m->length || !sieve_spend(r, characters / 3))
		return characters;
	while (characters-- > 0)
		take_character(&rest);
	return m->value.n - rest.n;
}

bool sieve_regex_match(struct sieve_state *r, const struct sieve_regex *x, struct bytes value,
                       struct bytes captures[SIEVE_CAPTURES])
{
	struct sieve_regex_memory *m;
	const size_t *offsets;
	int count;

	if (!sieve_spend(r, 8 + value.n / 8 + x->length / 8) || (r->regex_memory == NULL && !make_regex_memory(r)) ||
	    !load_value(r, value, x->matches_bytes))
		return false;
	/* One item can read the complete text before the next callout. */
	if (scan_steps(value.n, x->longest_item) > r->steps)
		return sieve_fail_for_steps(r);
	m = r->regex_memory;
	m->regex = x;
	m->position = m->item_length = 0;
	m->tried = x->items == NULL ? NULL : must_calloc(x->length + 1, sizeof(*m->tried));
	count = pcre2_match(x->code, m->text, m->length, 0, PCRE2_NO_UTF_CHECK, m->data, m->context);
	free(m->tried);
	if (count == PCRE2_ERROR_NOMATCH)
		return false;
	if (count < 0)
		return sieve_fail(r, FAULT_LIMIT, "the regular expression is too complex for this text");
	offsets = pcre2_get_ovector_pointer(m->data);
	for (int i = 0; captures != NULL && i < (count == 0 ? SIEVE_CAPTURES : count); i++) {
		const size_t start = byte_offset(r, offsets[2 * i]);

		captures[i] = bytes_sub(value, start, byte_offset(r, offsets[2 * i + 1]) - start);
	}
	return true;
}
