/* public_seal.c - combines X25519 with seal_block(). OpenSSL has HPKE only from version 3.2, which Debian 12 lacks. */
#include "public_seal.h"

#include <openssl/err.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>
#include <string.h>
#include <xxhash.h>

#include "cursor.h"

#define X25519_SIZE 32
#define PUBLIC_KEY_SIZE (sizeof(uint64_t) + X25519_SIZE) /* without its checksum */

struct x25519_pair {
	EVP_PKEY *key;
	uint8_t point[X25519_SIZE];
};

/* Erases SECRET. After a success, the caller frees the pair's KEY. */
static bool make_x25519_pair(struct seal_key *secret, struct x25519_pair *pair_r, struct fault *why)
{
	size_t size = sizeof(pair_r->point);

	pair_r->key = EVP_PKEY_new_raw_private_key(EVP_PKEY_X25519, NULL, secret->secret, X25519_SIZE);
	OPENSSL_cleanse(secret, sizeof(*secret));
	if (pair_r->key != NULL && EVP_PKEY_get_raw_public_key(pair_r->key, pair_r->point, &size) == 1)
		return true;
	EVP_PKEY_free(pair_r->key);
	pair_r->key = NULL;
	ERR_clear_error();
	return fault_set(
		why, FAULT_OPERATOR,
		"the public key for backups needs the algorithm X25519, which OpenSSL does not offer here, as in FIPS mode; enable its default provider");
}

static bool derive_x25519_pair(struct keyring *k, uint64_t id, struct x25519_pair *pair_r, struct fault *why)
{
	static const uint8_t no_salt[SEAL_SALT_SIZE];
	struct seal_key secret;

	if (!keyring_derive(k, id, "x25519", no_salt, &secret, why))
		return false;
	return make_x25519_pair(&secret, pair_r, why);
}

/* The key for the content depends on the shared secret and on both public points. */
static bool agree_on_seal_key(const struct x25519_pair *own, const uint8_t *other, bool is_writer,
                              struct seal_key *key_r)
{
	EVP_PKEY *peer = EVP_PKEY_new_raw_public_key(EVP_PKEY_X25519, NULL, other, X25519_SIZE);
	EVP_PKEY_CTX *context = EVP_PKEY_CTX_new(own->key, NULL);
	uint8_t shared[X25519_SIZE], points[2 * X25519_SIZE];
	size_t size = sizeof(shared);
	bool ok;

	memcpy(points, is_writer ? own->point : other, X25519_SIZE);
	memcpy(points + X25519_SIZE, is_writer ? other : own->point, X25519_SIZE);
	ok = peer != NULL && context != NULL && EVP_PKEY_derive_init(context) == 1 &&
	     EVP_PKEY_derive_set_peer(context, peer) == 1 && EVP_PKEY_derive(context, shared, &size) == 1 &&
	     HMAC(EVP_sha256(), points, sizeof(points), shared, size, key_r->secret, NULL) != NULL;
	OPENSSL_cleanse(shared, sizeof(shared));
	EVP_PKEY_CTX_free(context);
	EVP_PKEY_free(peer);
	return ok;
}

bool public_key_of_file(const char *path, struct buffer *to, struct fault *why)
{
	struct keyring *k = keyring_open(path, false, why);
	const uint64_t id = k != NULL ? keyring_newest(k) : 0;
	struct x25519_pair pair = { 0 };
	struct buffer raw = { 0 };
	const bool ok = k != NULL && derive_x25519_pair(k, id, &pair, why);

	if (ok) {
		buffer_add_u64le(&raw, id);
		buffer_add(&raw, bytes_make(pair.point, X25519_SIZE));
		buffer_add_u32le(&raw, XXH32(raw.p, PUBLIC_KEY_SIZE, 0));
		buffer_add_hex(to, buffer_bytes(&raw));
	}
	buffer_fini(&raw);
	EVP_PKEY_free(pair.key);
	keyring_close(&k);
	return ok;
}

bool public_key_parse(struct bytes text, struct public_key *key_r)
{
	uint8_t raw[PUBLIC_KEY_SIZE + sizeof(uint32_t)] = { 0 };
	struct cursor c = cursor_of(bytes_make(raw, sizeof(raw)));
	struct bytes point;
	uint32_t checksum;

	if (!bytes_read_hex(text, raw, sizeof(raw)) || !cursor_u64le(&c, &key_r->id) ||
	    !cursor_bytes(&c, X25519_SIZE, &point) || !cursor_u32le(&c, &checksum))
		return false;
	memcpy(key_r->point, point.p, point.n);
	return checksum == XXH32(raw, PUBLIC_KEY_SIZE, 0);
}

bool public_seal(const struct public_key *key, struct bytes salt, struct bytes plain, struct buffer *to,
                 struct fault *why)
{
	struct x25519_pair writer;
	struct seal_key secret;
	bool ok;

	if (HMAC(EVP_sha256(), salt.p, (int)salt.n, plain.p, plain.n, secret.secret, NULL) == NULL)
		return fault_set(why, FAULT_OPERATOR, "OpenSSL cannot derive a key");
	if (!make_x25519_pair(&secret, &writer, why))
		return false;
	ok = agree_on_seal_key(&writer, key->point, true, &secret);
	if (ok) {
		buffer_add_u64le(to, key->id);
		buffer_add(to, bytes_make(writer.point, X25519_SIZE));
		seal_block(&secret, 0, plain, to);
	}
	OPENSSL_cleanse(&secret, sizeof(secret));
	EVP_PKEY_free(writer.key);
	return ok || fault_set(why, FAULT_OPERATOR, "OpenSSL does not accept the public key");
}

bool public_unseal(struct keyring *k, struct bytes sealed, struct buffer *to, struct fault *why)
{
	struct cursor c = cursor_of(sealed);
	struct x25519_pair reader;
	struct seal_key secret;
	struct bytes writer;
	uint64_t id;
	bool ok;

	if (!cursor_u64le(&c, &id) || !cursor_bytes(&c, X25519_SIZE, &writer))
		return fault_set(why, FAULT_OPERATOR, "the encrypted data is truncated");
	if (!derive_x25519_pair(k, id, &reader, why))
		return false;
	ok = agree_on_seal_key(&reader, writer.p, false, &secret) && unseal_block(&secret, 0, cursor_rest(&c), to);
	OPENSSL_cleanse(&secret, sizeof(secret));
	EVP_PKEY_free(reader.key);
	return ok || fault_set(why, FAULT_OPERATOR, "the encrypted data has been changed");
}

uint64_t public_seal_key_id(struct bytes sealed)
{
	struct cursor c = cursor_of(sealed);
	uint64_t id;

	return cursor_u64le(&c, &id) ? id : 0;
}
