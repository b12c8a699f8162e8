/* config_value.c - finds keys and checks values. The nearest key for a misspelt one has the least edit distance. */
#include <assert.h>
#include <fnmatch.h>
#include <pthread.h>
#include <string.h>

#include "config_private.h"
#include "edit_distance.h"
#include "words.h"

bool config_key_is_family(const struct config_key *key)
{
	return key->name[strlen(key->name) - 1] == '-';
}

/* Sessions ask for values at each command, so keys are found by a hash. */
#define KEY_SLOTS 2048
static const struct config_key *key_slots[KEY_SLOTS];

/* The slot that has NAME, or the free one where it belongs. */
static const struct config_key **key_slot(struct bytes name)
{
	size_t at = 0;

	for (size_t i = 0; i < name.n; i++)
		at = at * 33 + (name.p[i] | 0x20u);
	while (key_slots[at % KEY_SLOTS] != NULL && !bytes_equal_nocase_str(name, key_slots[at % KEY_SLOTS]->name))
		at++;
	return &key_slots[at % KEY_SLOTS];
}

static void fill_key_slots(void)
{
	for (const struct config_key *k = config_keys; k->name != NULL; k++) {
		assert(k - config_keys < KEY_SLOTS / 2);
		if (!config_key_is_family(k))
			*key_slot(bytes_of(k->name)) = k;
	}
}

const struct config_key *config_key_of(struct bytes name)
{
	static pthread_once_t once = PTHREAD_ONCE_INIT;
	const struct config_key *k;

	(void)pthread_once(&once, fill_key_slots);
	if ((k = *key_slot(name)) != NULL)
		return k;
	for (k = config_keys; k->name != NULL; k++) {
		if (config_key_is_family(k) && name.n > strlen(k->name) && bytes_starts_nocase(name, bytes_of(k->name)))
			return k;
	}
	return NULL;
}

static void keep_nearer(struct bytes name, const char *keys, struct bytes *best, size_t *least)
{
	struct bytes rest = bytes_of(keys), word;

	while (words_next(&rest, &word)) {
		struct bytes key = bytes_sub(word, 0, bytes_find(word, '='));
		size_t gap = name.n > key.n ? name.n - key.n : key.n - name.n;
		size_t d = gap < *least ? edit_distance(bytes_sub(name, 0, 63), key) : gap;

		if (d < *least) {
			*least = d;
			*best = key;
		}
	}
}

struct bytes config_nearest_key(struct bytes name, size_t *edits_r)
{
	struct bytes best = BYTES_NONE;

	*edits_r = SIZE_MAX;
	for (const struct config_key *k = config_keys; k->name != NULL; k++)
		keep_nearer(name, k->name, &best, edits_r);
	for (const struct cyrus_synonym *s = cyrus_synonyms; s->name != NULL; s++)
		keep_nearer(name, s->name, &best, edits_r);
	for (const struct cyrus_group *g = cyrus_groups; g->keys != NULL; g++)
		keep_nearer(name, g->keys, &best, edits_r);
	return best;
}

bool config_name_fits(struct bytes patterns, const char *text)
{
	while (patterns.n > 0) {
		char one[64] = "";
		size_t n = bytes_find(patterns, '|');

		memcpy(one, patterns.p, n < sizeof(one) ? n : sizeof(one) - 1);
		if (fnmatch(one, text, FNM_CASEFOLD) == 0)
			return true;
		patterns = bytes_from(patterns, n + 1);
	}
	return false;
}

bool config_parse_number(struct bytes text, const struct config_key *key, uint64_t *v_r)
{
	uint64_t unit = 1;
	uint64_t v;

	if (text.n > 0) {
		uint8_t last = ascii_lower(text.p[text.n - 1]);

		unit = last == 'k' ? 1u << 10 : last == 'm' ? 1u << 20 : last == 'g' ? 1u << 30 : 1;
		if (unit > 1)
			text.n--;
	}
	if (!bytes_to_u64(text, UINT64_MAX / unit, &v))
		return false;
	*v_r = v * unit;
	return *v_r >= key->min && *v_r <= key->max;
}

bool config_parse_switch(struct bytes text, bool *v_r)
{
	static const char *const words[] = { "no", "yes", "false", "true", "off", "on", "0", "1", "f", "t" };

	for (size_t i = 0; i < sizeof(words) / sizeof(words[0]); i++) {
		if (bytes_equal_nocase_str(text, words[i])) {
			*v_r = i % 2 == 1;
			return true;
		}
	}
	return false;
}

bool config_check_value(const struct config_key *key, struct bytes value, struct fault *why)
{
	uint64_t number;
	bool is_on;

	switch (key->type) {
	case CONFIG_STRING:
	case CONFIG_WORDS:
		return true;
	case CONFIG_NUMBER:
		return config_parse_number(value, key, &number) || config_number_fault(key, value, why);
	case CONFIG_SWITCH:
		return config_parse_switch(value, &is_on) ||
		       fault_set(why, FAULT_OPERATOR, "wants yes or no, not \"%.*s\"", BYTES_FMT(value));
	case CONFIG_CHOICE:
		return words_have(bytes_of(key->choices), value) ||
		       fault_set(why, FAULT_OPERATOR, "wants one of: %s; not \"%.*s\"", key->choices, BYTES_FMT(value));
	}
	return false;
}
