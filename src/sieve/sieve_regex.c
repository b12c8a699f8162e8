/* sieve_regex.c - :regex by PCRE2, on bytes.
 *
 * Its own match limit begins again at each position of the text and does not count what a repeat scans. So it calls
 * back before each item of the pattern, and that is counted. Patterns are not put through its converter for POSIX,
 * which would make a plain "d" of the "\d" in scripts from a Cyrus that is linked with PCRE. */
#define PCRE2_CODE_UNIT_WIDTH 8
#include <pcre2.h>

#include "sieve_run_private.h"

#define PATTERN_MAX 8192
#define REGEX_HEAP_KIB 8192

struct sieve_regex {
	pcre2_code *code;
	size_t item_steps;
};

struct sieve_regex_memory {
	pcre2_match_data *data;
	pcre2_match_context *context;
	size_t position, item_steps; /* of the match that is under way */
};

static void free_code(void *code)
{
	pcre2_code_free(code);
}

/* An item such as "a{5000}" may read that far and fail, which no callout sees. */
static size_t longest_repeat(struct bytes pattern)
{
	size_t longest = 0;

	for (size_t i = 0; i < pattern.n; i++) {
		size_t count = 0;

		if (pattern.p[i] != '{')
			continue;
		while (i + 1 < pattern.n && (pattern.p[i + 1] == ' ' || pattern.p[i + 1] == '\t'))
			i++;
		while (i + 1 < pattern.n && ascii_is_digit(pattern.p[i + 1]) && count < UINT16_MAX)
			count = count * 10 + (size_t)(pattern.p[++i] - '0');
		longest = count > longest ? count : longest;
	}
	return longest;
}

const struct sieve_regex *sieve_regex_compile(struct bytes pattern, bool ignores_case, struct arena *a, size_t *size_r,
                                              struct fault *why)
{
	uint32_t options = PCRE2_AUTO_CALLOUT | PCRE2_DOTALL | PCRE2_DOLLAR_ENDONLY | PCRE2_NEVER_UTF |
	                   PCRE2_NEVER_UCP | PCRE2_NO_AUTO_POSSESS | (ignores_case ? PCRE2_CASELESS : 0);
	struct sieve_regex *x = arena_zalloc(a, sizeof(*x));
	int error = PCRE2_ERROR_PATTERN_TOO_LARGE;
	uint32_t references, groups;
	uint8_t text[128];
	size_t offset;

	if (pattern.n <= PATTERN_MAX)
		x->code = pcre2_compile(pattern.p, pattern.n, options, &error, &offset, NULL);
	if (x->code == NULL) {
		pcre2_get_error_message(error, text, sizeof(text));
		fault_set(why, FAULT_CLIENT, "bad regular expression \"%.*s\": %s", SIEVE_SHOWN(pattern), (char *)text);
		return NULL;
	}
	arena_on_free(a, free_code, x->code);
	pcre2_pattern_info(x->code, PCRE2_INFO_SIZE, size_r);
	pcre2_pattern_info(x->code, PCRE2_INFO_BACKREFMAX, &references);
	pcre2_pattern_info(x->code, PCRE2_INFO_CAPTURECOUNT, &groups);
	if (references > 0) {
		fault_set(why, FAULT_CLIENT, "a regular expression may not have back references");
		return NULL;
	}
	x->item_steps = 1 + groups / 8 + longest_repeat(pattern) / 8;
	return x;
}

static int count_item(pcre2_callout_block *block, void *arg)
{
	struct sieve_state *r = arg;
	struct sieve_regex_memory *m = r->regex_memory;
	size_t scanned = block->current_position > m->position ? block->current_position - m->position : 0;

	m->position = block->current_position;
	/* A long class of characters is searched for each byte. */
	return sieve_spend(r, (m->item_steps + scanned / 8) * (1 + block->next_item_length / 32)) ? 0
	                                                                                          : PCRE2_ERROR_CALLOUT;
}

static void free_regex_memory(void *arg)
{
	struct sieve_regex_memory *m = arg;

	pcre2_match_data_free(m->data);
	pcre2_match_context_free(m->context);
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

bool sieve_regex_match(struct sieve_state *r, const struct sieve_regex *x, struct bytes value,
                       struct bytes captures[SIEVE_CAPTURES])
{
	struct sieve_regex_memory *m;
	const size_t *offsets;
	int count;

	if (!sieve_spend(r, 8 + value.n / 8) || (r->regex_memory == NULL && !make_regex_memory(r)))
		return false;
	m = r->regex_memory;
	m->position = 0;
	m->item_steps = x->item_steps;
	count = pcre2_match(x->code, value.n > 0 ? value.p : (const uint8_t *)"", value.n, 0, 0, m->data, m->context);
	if (count == PCRE2_ERROR_NOMATCH)
		return false;
	if (count < 0)
		return sieve_fail(r, FAULT_LIMIT, "the regular expression is too complex for this text");
	offsets = pcre2_get_ovector_pointer(m->data);
	for (int i = 0; i < (count == 0 ? SIEVE_CAPTURES : count); i++)
		captures[i] = bytes_sub(value, offsets[2 * i], offsets[2 * i + 1] - offsets[2 * i]);
	return true;
}
