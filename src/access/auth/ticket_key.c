/* ticket_key.c - derives keys and masks from `ticket_key`. The low bits of a mask identify the key. */
#include "ticket_key.h"

#include <string.h>
#include <xxhash.h>

#include "json.h"
#include "password_hash.h"
#include "policy.h"
#include "separation.h"
#include "user_name.h"

#define MASKED_HASH "*masked:"
#define MASKED_SALT "masked, no hash."
#define KEY_ID_BITS UINT64_C(0xffffff)

static const uint8_t for_tickets[SECRET_DIGEST_SIZE] = "ticket", for_masks[SECRET_DIGEST_SIZE] = "mask",
		     for_key_ids[SECRET_DIGEST_SIZE] = "id";

bool ticket_key_check_config(const struct config *c, struct fault *why)
{
	struct bytes word;
	const bool has_key = config_word(c, "ticket_key", 0, &word);

	if (!check_secret_words(config_words(c, "ticket_key"), why))
		return config_fault(c, "ticket_key", why, "%s", why->what);
	if (!has_key && config_is_set(c, "ticket_key"))
		return config_fault(c, "ticket_key", why, "is empty");
	for (size_t i = 0; config_word(c, "frontend_accounts", i, &word); i++) {
		if (!has_key)
			return config_fault(c, "frontend_accounts", why, "needs ticket_key");
		if (auth_is_proxy(c, word) || auth_is_any_admin(c, word) || user_name_is_listed(c, "servers", word))
			return config_fault(c, "frontend_accounts", why,
			                    "%.*s must not also be in proxyservers, servers or admins",
			                    BYTES_FMT(word));
	}
	return true;
}

bool ticket_key_derive(const struct config *c, size_t index, struct bytes salt, uint8_t key_r[SECRET_DIGEST_SIZE])
{
	struct bytes word;

	if (!config_word(c, "ticket_key", index, &word))
		return false;
	secret_digest(for_tickets, word, salt, key_r);
	return true;
}

static uint64_t derive_number(const uint8_t purpose[SECRET_DIGEST_SIZE], struct bytes word, uint64_t number)
{
	uint8_t digest[SECRET_DIGEST_SIZE];

	secret_digest(purpose, word, bytes_make(&number, sizeof(number)), digest);
	memcpy(&number, digest, sizeof(number));
	return number;
}

uint64_t ticket_worker_proof(const struct config *c)
{
	static const uint8_t for_workers[SECRET_DIGEST_SIZE] = "worker";

	return derive_number(for_workers, bytes_of(config_string(c, "proxy_password")), 0);
}

static uint64_t id_of_ticket_key(struct bytes word)
{
	return (derive_number(for_key_ids, word, 0) & KEY_ID_BITS) | 1;
}

void ticket_key_json(const struct config *c, struct buffer *to)
{
	struct bytes word;

	if (!config_is_set(c, "ticket_key"))
		return;
	json_key(to, "ticket_keys");
	buffer_add_u8(to, '[');
	for (size_t i = 0; config_word(c, "ticket_key", i, &word); i++) {
		json_sep(to);
		buffer_add_u64(to, id_of_ticket_key(word));
	}
	buffer_add_u8(to, ']');
}

uint64_t password_print_of_key(const struct users_key *key)
{
	uint64_t mask;

	if (!bytes_equal_str(bytes_make(key->salt, key->salt_size), MASKED_SALT))
		return XXH3_64bits(key->stored, sizeof(key->stored)) | 1;
	memcpy(&mask, key->stored, sizeof(mask));
	return mask;
}

uint64_t password_print_of_hash(struct bytes hash)
{
	struct users_key key;
	uint64_t mask;

	if (bytes_starts(hash, BYTES_LIT(MASKED_HASH)) &&
	    bytes_to_u64(bytes_from(hash, strlen(MASKED_HASH)), UINT64_MAX, &mask))
		return mask;
	return password_hash_scram_key(hash, &key) ? password_print_of_key(&key) : XXH3_64bits(hash.p, hash.n) | 1;
}

uint64_t password_mask(const struct config *c, uint64_t print)
{
	struct bytes word;

	if (print == 0 || !config_word(c, "ticket_key", 0, &word))
		return print != 0;
	return (derive_number(for_masks, word, print) & ~KEY_ID_BITS) | id_of_ticket_key(word);
}

bool password_masks_differ(uint64_t a, uint64_t b)
{
	return a != b && (a == 0 || b == 0 || ((a ^ b) & KEY_ID_BITS) == 0);
}

void password_mask_hash(const struct config *c, struct bytes hash, struct buffer *to)
{
	if (is_sealed_text(hash)) {
		buffer_add_str(to, SEALED_PREFIX);
		return;
	}
	buffer_add_str(to, MASKED_HASH);
	buffer_add_u64(to, password_mask(c, password_print_of_hash(hash)));
}

struct users_key password_mask_key(const struct config *c, const struct users_key *key)
{
	const uint64_t mask = password_mask(c, password_print_of_key(key));
	struct users_key masked = { .iterations = USERS_ITERATIONS,
		                    .salt = MASKED_SALT,
		                    .salt_size = strlen(MASKED_SALT) };

	memcpy(masked.stored, &mask, sizeof(mask));
	return masked;
}
