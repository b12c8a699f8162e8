/* target_address.c - HASH is the start of an HMAC over the reference and the alias. It ignores the case of letters,
 * which an MTA may change. The address does not expire, because mail can be held for any time. */
#include "target_address.h"

#include <openssl/crypto.h>
#include <openssl/hmac.h>
#include <stdlib.h>

#define TARGET_HASH_SIZE 8
#define MAX_LABEL_LENGTH 40

static void hash_target(struct bytes key, const struct target_address *target, uint8_t hash[EVP_MAX_MD_SIZE])
{
	struct buffer text = { 0 };

	/* A rewritten sender's text begins with a digit, so the two uses of the key cannot be confused. */
	buffer_addf(&text, TARGET_ADDRESS_PREFIX "%.*s=%.*s", BYTES_FMT(target->reference), BYTES_FMT(target->alias));
	bytes_lower(text.p, buffer_bytes(&text));
	if (HMAC(EVP_sha256(), key.p, (int)key.n, text.p, text.n, hash, NULL) == NULL)
		abort();
	buffer_fini(&text);
}

bool target_address_has_prefix(struct bytes address)
{
	return bytes_starts_nocase(address, BYTES_LIT(TARGET_ADDRESS_PREFIX));
}

/* An MTA would quote a dot beside another one, and an '@'. */
static void add_target_label(struct buffer *to, struct bytes label)
{
	for (size_t i = 0; i < label.n && i < MAX_LABEL_LENGTH; i++) {
		const uint8_t c = label.p[i];
		const bool is_plain = ascii_is_alnum(c) || c == '-' || (c == '.' && to->p[to->n - 1] != '.');

		buffer_add_u8(to, is_plain ? c : '_');
	}
}

void target_address_write(const struct srs_site *site, const struct target_address *target, struct buffer *to)
{
	uint8_t hash[EVP_MAX_MD_SIZE];

	hash_target(site->key, target, hash);
	buffer_add_str(to, TARGET_ADDRESS_PREFIX);
	add_target_label(to, target->label);
	buffer_addf(to, "=%.*s=", BYTES_FMT(target->reference));
	buffer_add_hex(to, bytes_make(hash, TARGET_HASH_SIZE));
	buffer_add_u8(to, '=');
	buffer_add(to, target->alias);
}

static bool split_target_address(struct bytes address, struct target_address *target_r,
                                 uint8_t hash_r[TARGET_HASH_SIZE])
{
	struct bytes rest = bytes_from(address, sizeof(TARGET_ADDRESS_PREFIX) - 1), hash;

	if (!target_address_has_prefix(address) || address.n > TARGET_ADDRESS_MAX_LENGTH)
		return false;
	target_r->label = bytes_cut(&rest, '=');
	target_r->reference = bytes_cut(&rest, '=');
	hash = bytes_cut(&rest, '=');
	target_r->alias = rest;
	return target_r->reference.n > 1 && rest.n > 0 && bytes_read_hex(hash, hash_r, TARGET_HASH_SIZE);
}

bool target_address_split(struct bytes address, struct target_address *target_r)
{
	uint8_t hash[TARGET_HASH_SIZE];

	return split_target_address(address, target_r, hash);
}

static bool has_made_target(struct bytes key, const struct target_address *target,
                            const uint8_t given[TARGET_HASH_SIZE])
{
	uint8_t hash[EVP_MAX_MD_SIZE];

	if (key.n == 0)
		return false;
	hash_target(key, target, hash);
	return CRYPTO_memcmp(given, hash, TARGET_HASH_SIZE) == 0;
}

bool target_address_read(const struct srs_site *site, struct bytes address, struct target_address *target_r)
{
	struct bytes former_keys = site->former_keys, key = site->key;
	uint8_t hash[TARGET_HASH_SIZE];
	uint64_t last_day;

	if (!split_target_address(address, target_r, hash))
		return false;
	while (!has_made_target(key, target_r, hash)) {
		if (!srs_take_former_key(&former_keys, &last_day, &key))
			return false;
	}
	return true;
}
