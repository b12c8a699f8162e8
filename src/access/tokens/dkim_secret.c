/* dkim_secret.c - each DKIM key is encrypted under a key of its own, which depends on its public half. */
#include "dkim_secret.h"

#include <openssl/hmac.h>
#include <stdlib.h>
#include <string.h>

#include "base64.h"
#include "keyring.h"
#include "separation.h"

#define DKIM_SEALED "sealed:"

bool dkim_secret_check_config(const struct config *c, struct fault *why)
{
	return check_secret_words(config_words(c, "dkim_secret"), why) ||
	       config_fault(c, "dkim_secret", why, "%s", why->what);
}

static bool derive_dkim_seal_key(const struct config *c, size_t index, const struct dkim_key *key,
                                 struct seal_key *seal_r)
{
	struct bytes word;

	if (!config_word(c, "dkim_secret", index, &word))
		return false;
	if (HMAC(EVP_sha256(), word.p, (int)word.n, (const uint8_t *)key->public_key, strlen(key->public_key),
	         seal_r->secret, NULL) == NULL)
		abort(); /* only an allocation can fail */
	return true;
}

void dkim_secret_seal(const struct config *c, const struct dkim_key *key, struct buffer *to)
{
	struct buffer sealed = { 0 };
	struct seal_key seal;

	if (!derive_dkim_seal_key(c, 0, key, &seal)) {
		buffer_add_str(to, key->private_key);
		return;
	}
	seal_block(&seal, 0, bytes_of(key->private_key), &sealed);
	buffer_add_str(to, DKIM_SEALED);
	base64_encode(to, buffer_bytes(&sealed));
	buffer_fini(&sealed);
}

enum dkim_encryption dkim_secret_open(const struct config *c, const struct dkim_key *key, struct buffer *to)
{
	const struct bytes stored = bytes_of(key->private_key);
	enum dkim_encryption found = DKIM_UNKNOWN_SECRET;
	struct buffer sealed = { 0 };
	struct seal_key seal;

	if (!bytes_starts(stored, BYTES_LIT(DKIM_SEALED))) {
		buffer_add(to, stored);
		return DKIM_UNENCRYPTED;
	}
	if (base64_decode(&sealed, bytes_from(stored, strlen(DKIM_SEALED)))) {
		for (size_t i = 0; found == DKIM_UNKNOWN_SECRET && derive_dkim_seal_key(c, i, key, &seal); i++) {
			if (unseal_block(&seal, 0, buffer_bytes(&sealed), to))
				found = i == 0 ? DKIM_CURRENT_SECRET : DKIM_OLDER_SECRET;
		}
	}
	buffer_fini(&sealed);
	return found;
}

enum dkim_encryption dkim_secret_examine(const struct config *c, const struct dkim_key *key)
{
	struct buffer pem = { 0 };
	const enum dkim_encryption found = dkim_secret_open(c, key, &pem);

	if (pem.n > 0)
		explicit_bzero(pem.p, pem.n);
	buffer_fini(&pem);
	return found;
}
