/* dkim_secret.c - each DKIM key is encrypted under a key of its own, which depends on its public half. */
#include "dkim_secret.h"

#include <openssl/hmac.h>
#include <stdlib.h>
#include <string.h>

#include "sealed_text.h"
#include "separation.h"

bool dkim_secret_check_config(const struct config *c, struct fault *why)
{
	return check_secret_words(config_words(c, "dkim_secret"), why) ||
	       config_fault(c, "dkim_secret", why, "%s", why->what);
}

static void derive_dkim_seal_key(struct bytes word, struct bytes public_key, struct seal_key *seal_r)
{
	if (HMAC(EVP_sha256(), word.p, (int)word.n, public_key.p, public_key.n, seal_r->secret, NULL) == NULL)
		abort(); /* only an allocation can fail */
}

void dkim_secret_seal(const struct config *c, const struct dkim_key *key, struct buffer *to)
{
	const struct text_seal seal = { derive_dkim_seal_key, bytes_of(key->public_key), 0 };
	struct bytes word;

	if (config_word(c, "dkim_secret", 0, &word))
		sealed_text_write(&seal, word, bytes_of(key->private_key), to);
	else
		buffer_add_str(to, key->private_key);
}

enum dkim_encryption dkim_secret_open(const struct config *c, const struct dkim_key *key, struct buffer *to)
{
	const struct text_seal seal = { derive_dkim_seal_key, bytes_of(key->public_key), 0 };
	const struct bytes stored = bytes_of(key->private_key);
	struct bytes word, first;

	if (!is_sealed_text(stored)) {
		buffer_add(to, stored);
		return DKIM_UNENCRYPTED;
	}
	word = sealed_text_read(&seal, config_words(c, "dkim_secret"), stored, to);
	if (word.n == 0 || !config_word(c, "dkim_secret", 0, &first))
		return DKIM_UNKNOWN_SECRET;
	return bytes_equal(word, first) ? DKIM_CURRENT_SECRET : DKIM_OLDER_SECRET;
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
