/* seal.c - AES-256-GCM for blocks and for complete objects (keyring.h). */
#include "keyring.h"

#include <assert.h>
#include <openssl/evp.h>
#include <pthread.h>
#include <stdlib.h>
#include <string.h>
#include <sys/random.h>

#include "alloc.h"
#include "cursor.h"

#define SEALED_MAGIC BYTES_LIT("ROOSTSL1")
#define GCM_IV_SIZE 12
#define GCM_STEP_SIZE ((size_t)1 << 30) /* OpenSSL's lengths have the type int */

struct sealed_parts {
	uint64_t key_id;
	struct bytes salt, block;
};

static EVP_CIPHER *fetched_gcm;

static void fetch_gcm(void)
{
	fetched_gcm = EVP_CIPHER_fetch(NULL, "AES-256-GCM", NULL);
}

/* EVP_aes_256_gcm() would make OpenSSL search its providers for each block. */
static const EVP_CIPHER *gcm_cipher(void)
{
	static pthread_once_t once = PTHREAD_ONCE_INIT;

	(void)pthread_once(&once, fetch_gcm);
	return fetched_gcm;
}

/* Transform IN to OUT, which has the same size. Encryption writes TAG, and decryption checks it. */
static bool run_gcm(const struct seal_key *key, uint64_t nonce, bool encrypts, struct bytes in, uint8_t *out,
                    uint8_t tag[SEAL_TAG_SIZE])
{
	EVP_CIPHER_CTX *ctx = EVP_CIPHER_CTX_new();
	uint8_t iv[GCM_IV_SIZE] = { 0 };
	int written;
	bool ok;

	for (size_t i = 0; i < sizeof(nonce); i++)
		iv[i] = (uint8_t)(nonce >> (8 * i));
	ok = ctx != NULL && EVP_CipherInit_ex(ctx, gcm_cipher(), NULL, key->secret, iv, encrypts) == 1;
	for (size_t at = 0; ok && at < in.n; at += GCM_STEP_SIZE)
		ok = EVP_CipherUpdate(ctx, out + at, &written, in.p + at, (int)bytes_sub(in, at, GCM_STEP_SIZE).n) == 1;
	ok = ok && (encrypts || EVP_CIPHER_CTX_ctrl(ctx, EVP_CTRL_AEAD_SET_TAG, SEAL_TAG_SIZE, tag) == 1);
	ok = ok && EVP_CipherFinal_ex(ctx, out + in.n, &written) == 1;
	ok = ok && (!encrypts || EVP_CIPHER_CTX_ctrl(ctx, EVP_CTRL_AEAD_GET_TAG, SEAL_TAG_SIZE, tag) == 1);
	EVP_CIPHER_CTX_free(ctx);
	return ok;
}

void seal_block(const struct seal_key *key, uint64_t nonce, struct bytes plain, struct buffer *to)
{
	uint8_t *out = buffer_reserve(to, plain.n + SEAL_TAG_SIZE);
	const bool ok = run_gcm(key, nonce, true, plain, out, out + plain.n);

	assert(ok); /* only an allocation can fail */
	to->n += plain.n + SEAL_TAG_SIZE;
}

bool unseal_block(const struct seal_key *key, uint64_t nonce, struct bytes sealed, struct buffer *to)
{
	uint8_t tag[SEAL_TAG_SIZE];
	size_t size;

	if (sealed.n < SEAL_TAG_SIZE)
		return false;
	size = sealed.n - SEAL_TAG_SIZE;
	memcpy(tag, sealed.p + size, sizeof(tag));
	if (!run_gcm(key, nonce, false, bytes_sub(sealed, 0, size), buffer_reserve(to, size > 0 ? size : 1), tag))
		return false;
	to->n += size;
	return true;
}

static bool derive_named_key(struct keyring *k, uint64_t id, const char *name, const uint8_t *salt,
                             struct seal_key *key_r, struct fault *why)
{
	char *purpose = must_printf("name:%s", name);
	const bool ok = keyring_derive(k, id, purpose, salt, key_r, why);

	free(purpose);
	return ok;
}

void keyring_seal(struct keyring *k, const char *name, struct bytes plain, struct buffer *to)
{
	uint8_t salt[SEAL_SALT_SIZE];
	const ssize_t got = getrandom(salt, sizeof(salt), 0);
	struct seal_key key;
	uint64_t id;

	assert(got == (ssize_t)sizeof(salt));
	do /* the file can change between the two calls */
		id = keyring_newest(k);
	while (!derive_named_key(k, id, name, salt, &key, NULL));
	buffer_add(to, SEALED_MAGIC);
	buffer_add_u64le(to, id);
	buffer_add(to, bytes_make(salt, sizeof(salt)));
	seal_block(&key, 0, plain, to);
	OPENSSL_cleanse(&key, sizeof(key));
}

static bool split_sealed(struct bytes sealed, struct sealed_parts *parts_r)
{
	struct cursor c = cursor_of(bytes_from(sealed, SEALED_MAGIC.n));

	return bytes_starts(sealed, SEALED_MAGIC) && cursor_u64le(&c, &parts_r->key_id) &&
	       cursor_bytes(&c, SEAL_SALT_SIZE, &parts_r->salt) && cursor_bytes(&c, cursor_left(&c), &parts_r->block);
}

bool keyring_unseal(struct keyring *k, const char *name, struct bytes sealed, struct buffer *to, struct fault *why)
{
	struct sealed_parts parts;
	struct seal_key key;
	bool ok;

	if (!split_sealed(sealed, &parts))
		return fault_set(why, FAULT_OPERATOR, "%s: the object is damaged, or has an unknown format", name);
	if (!derive_named_key(k, parts.key_id, name, parts.salt.p, &key, why))
		return fault_context(why, "%s", name);
	ok = unseal_block(&key, 0, parts.block, to);
	OPENSSL_cleanse(&key, sizeof(key));
	return ok || fault_set(why, FAULT_OPERATOR, "%s: the object is damaged, or was changed or renamed", name);
}

bool keyring_decrypt_unverified(struct keyring *k, const char *name, struct bytes sealed, struct buffer *to)
{
	struct sealed_parts parts;
	struct seal_key key;

	if (!split_sealed(sealed, &parts) || !derive_named_key(k, parts.key_id, name, parts.salt.p, &key, NULL))
		return false;
	seal_block(&key, 0, parts.block, to); /* apart from the tag, GCM is its own inverse */
	to->n -= SEAL_TAG_SIZE;
	OPENSSL_cleanse(&key, sizeof(key));
	return true;
}

uint64_t sealed_key_id(struct bytes sealed)
{
	struct sealed_parts parts;

	return split_sealed(sealed, &parts) ? parts.key_id : 0;
}
