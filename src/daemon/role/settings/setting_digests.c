/* setting_digests.c - computes the published form of settings. A value is first normalized, and then compared with its
 * key's normalized default. */
#include "setting_digests.h"

#include <inttypes.h>
#include <openssl/sha.h>
#include <stdlib.h>
#include <string.h>

#include "arena.h"
#include "file.h"
#include "quantity.h"
#include "words.h"

#define MAX_COMPARED_FILE (4u << 20)

/* These keys are text, because they have Cyrus's units. */
static const struct text_quantity {
	const char *key;
	enum quantity_kind kind;
	uint64_t bare_unit;
} text_quantities[] = {
	{ "sieve_maxscriptsize", QUANTITY_BYTES, 1024 },
	{ "sieve_vacation_min_response", QUANTITY_MS, 1000 },
	{ "sieve_vacation_max_response", QUANTITY_MS, 1000 },
	{ "sieve_duplicate_max_expiration", QUANTITY_MS, 1000 },
	{ 0 },
};

static json_t *digest_string(struct bytes text)
{
	uint8_t hash[SHA256_DIGEST_LENGTH];

	(void)SHA256(text.p, text.n, hash);
	return json_sprintf(SETTING_DIGEST_MARK "%02x%02x%02x%02x", hash[0], hash[1], hash[2], hash[3]);
}

static int compare_listed_words(const void *a, const void *b)
{
	return bytes_compare(*(const struct bytes *)a, *(const struct bytes *)b);
}

/* Each host may list the nearest server first, so the order does not count. Of `sync_peers` only the names count,
 * because each member may reach the others by an address of its own. */
static const char *normal_list(struct arena *a, const struct config_key *key, struct bytes text)
{
	struct bytes *words = arena_array(a, text.n / 2 + 2, sizeof(*words));
	const bool has_addresses = strcmp(key->name, "sync_peers") == 0;
	struct buffer list = { 0 };
	size_t count = 0;

	for (struct bytes word; words_next(&text, &word);)
		words[count++] = has_addresses ? bytes_cut(&word, '=') : word;
	qsort(words, count, sizeof(*words), compare_listed_words);
	for (size_t i = 0; i < count; i++) {
		if (i == 0 || !bytes_equal(words[i], words[i - 1]))
			buffer_addf(&list, "%.*s ", BYTES_FMT(words[i]));
	}
	return arena_adopt_str(a, &list);
}

static const char *normal_lower_case(struct arena *a, struct bytes text)
{
	struct buffer lower = { 0 };

	for (size_t i = 0; i < text.n; i++)
		buffer_add_u8(&lower, ascii_lower(text.p[i]));
	return arena_adopt_str(a, &lower);
}

static const char *normal_text(struct arena *a, const struct config_key *key, struct bytes text)
{
	uint64_t number;

	if (key->type == CONFIG_WORDS || config_key_has(key, KEY_NAME_LIST | KEY_URL_LIST | KEY_WORD_LIST))
		return normal_list(a, key, text);
	if (config_key_has(key, KEY_STORED_NAME))
		return normal_lower_case(a, text);
	for (const struct text_quantity *q = text_quantities; q->key != NULL; q++) {
		if (strcmp(q->key, key->name) == 0 && quantity_parse_cyrus(text, q->kind, q->bare_unit, &number))
			return arena_printf(a, "%" PRIu64, number);
	}
	return arena_str(a, text);
}

/* VALUE is valid, or NULL. */
static const char *normal_value(struct arena *a, const struct config_key *key, const char *value)
{
	const struct bytes text = bytes_of(value);
	uint64_t number = 0;
	bool is_on = false;

	if (text.n == 0)
		return "";
	switch (key->type) {
	case CONFIG_NUMBER:
		(void)config_parse_number(text, key, &number);
		return arena_printf(a, "%" PRIu64, number);
	case CONFIG_SWITCH:
		(void)config_parse_switch(text, &is_on);
		return is_on ? "yes" : "no";
	case CONFIG_CHOICE:
		return normal_lower_case(a, text);
	default:
		return normal_text(a, key, text);
	}
}

/* Even a short digest of a password would let its readers test their guesses. */
static json_t *published_value(const struct config_key *key, const char *normal)
{
	if (config_key_has(key, KEY_SECRET | KEY_VERBATIM | KEY_SECRET_URL))
		return json_string(SETTING_IS_SET);
	if (key->type == CONFIG_STRING || key->type == CONFIG_WORDS)
		return digest_string(bytes_of(normal));
	return json_string(normal);
}

static void add_digest(struct arena *a, json_t *values, const struct config_key *key, const char *name,
                       const char *value)
{
	const char *normal = normal_value(a, key, value);

	if (strcmp(normal, normal_value(a, key, key->preset)) != 0)
		(void)json_object_set_new(values, normal_lower_case(a, bytes_of(name)), published_value(key, normal));
}

void setting_digests_add(json_t *values, const struct config *config, const struct config_key *key)
{
	struct bytes differing = config_words(config, "differing_keys"), word;
	const char *name, *value;
	struct arena a = { 0 };

	for (size_t i = 0; config_family(config, key->name, i, &name, &value); i++) /* one, unless it is a family */
		add_digest(&a, values, key, arena_printf(&a, "%s%s", key->name, name), value);
	while (words_next(&differing, &word)) {
		if (config_key_of(word) == key)
			(void)json_object_set_new(values, normal_lower_case(&a, word),
			                          json_string(SETTING_NOT_COMPARED));
	}
	arena_fini(&a);
}

/* The system's CA certificates differ between the releases of a distribution. */
json_t *setting_digest_of_file(const char *path)
{
	struct buffer content = { 0 };
	struct fault ignored;
	json_t *digest;

	if (bytes_starts(bytes_of(path), BYTES_LIT("/etc/ssl/certs/")))
		return json_string(SETTING_NOT_COMPARED);
	if (file_read_all(path, MAX_COMPARED_FILE, &content, NULL, &ignored))
		digest = digest_string(buffer_bytes(&content));
	else
		digest = json_string(SETTING_NOT_COMPARED);
	buffer_fini(&content);
	return digest;
}

json_t *setting_digest_of_table(void)
{
	struct buffer rows = { 0 };
	json_t *digest;

	for (const struct config_key *key = config_keys; key->name != NULL; key++) {
		if (config_key_is_compared(key))
			buffer_addf(&rows, "%s %s %u %s\n", key->name, key->used_by, key->rules,
			            key->preset != NULL ? key->preset : "");
	}
	digest = digest_string(buffer_bytes(&rows));
	buffer_fini(&rows);
	return digest;
}

bool differing_keys_check(const struct config *config, struct fault *why)
{
	struct bytes rest = config_words(config, "differing_keys"), word;

	while (words_next(&rest, &word)) {
		if (config_key_of(word) == NULL)
			return config_fault(config, "differing_keys", why, "\"%.*s\" is not a key", BYTES_FMT(word));
	}
	return true;
}
