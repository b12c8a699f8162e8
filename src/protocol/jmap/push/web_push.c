/* web_push.c - a message is one record, so its nonce needs no sequence number. */
#include "web_push.h"

#include <openssl/core_names.h>
#include <openssl/ec.h>
#include <openssl/err.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>
#include <openssl/param_build.h>
#include <openssl/rand.h>
#include <string.h>

#include "base64.h"
#include "jmap_json.h"

#define PUSH_CURVE "prime256v1"
#define PUSH_HASH_SIZE 32
#define PUSH_TAG_SIZE 16
#define PUSH_LAST_RECORD 2

/* ---- keys ---- */

/* PRIVATE_KEY may be NULL. Returns NULL if the point is not on the curve. */
static EVP_PKEY *import_push_key(const uint8_t public_key[WEB_PUSH_PUBLIC_SIZE], const uint8_t *private_key)
{
	OSSL_PARAM_BLD *build = OSSL_PARAM_BLD_new();
	BIGNUM *secret = private_key != NULL ? BN_bin2bn(private_key, WEB_PUSH_PRIVATE_SIZE, BN_secure_new()) : NULL;
	EVP_PKEY_CTX *ctx = EVP_PKEY_CTX_new_from_name(NULL, "EC", NULL);
	OSSL_PARAM *params = NULL;
	EVP_PKEY *key = NULL;

	if (build == NULL || ctx == NULL || public_key[0] != POINT_CONVERSION_UNCOMPRESSED ||
	    OSSL_PARAM_BLD_push_utf8_string(build, OSSL_PKEY_PARAM_GROUP_NAME, PUSH_CURVE, 0) != 1 ||
	    OSSL_PARAM_BLD_push_octet_string(build, OSSL_PKEY_PARAM_PUB_KEY, public_key, WEB_PUSH_PUBLIC_SIZE) != 1 ||
	    (secret != NULL && OSSL_PARAM_BLD_push_BN(build, OSSL_PKEY_PARAM_PRIV_KEY, secret) != 1) ||
	    (params = OSSL_PARAM_BLD_to_param(build)) == NULL || EVP_PKEY_fromdata_init(ctx) != 1 ||
	    EVP_PKEY_fromdata(ctx, &key, private_key != NULL ? EVP_PKEY_KEYPAIR : EVP_PKEY_PUBLIC_KEY, params) != 1)
		ERR_clear_error();
	OSSL_PARAM_free(params);
	EVP_PKEY_CTX_free(ctx);
	BN_clear_free(secret);
	OSSL_PARAM_BLD_free(build);
	return key;
}

bool web_push_generate(struct web_push_pair *pair_r)
{
	EVP_PKEY *key = EVP_PKEY_Q_keygen(NULL, NULL, "EC", PUSH_CURVE);
	BIGNUM *secret = NULL;
	size_t size = 0;
	const bool ok = key != NULL &&
	                EVP_PKEY_get_octet_string_param(key, OSSL_PKEY_PARAM_PUB_KEY, pair_r->public_key,
	                                                WEB_PUSH_PUBLIC_SIZE, &size) == 1 &&
	                size == WEB_PUSH_PUBLIC_SIZE &&
	                EVP_PKEY_get_bn_param(key, OSSL_PKEY_PARAM_PRIV_KEY, &secret) == 1 &&
	                BN_bn2binpad(secret, pair_r->private_key, WEB_PUSH_PRIVATE_SIZE) > 0;

	BN_clear_free(secret);
	EVP_PKEY_free(key);
	return ok;
}

static void write_key_member(json_t *object, const char *name, const uint8_t *key, size_t size)
{
	struct buffer text = { 0 };

	base64url_encode(&text, bytes_make(key, size));
	(void)json_object_set_new(object, name, jmap_adopt_string(&text));
}

static bool read_key_member(const json_t *object, const char *name, uint8_t *key_r, size_t size)
{
	struct bytes text = json_get_bytes(object, name);
	struct buffer raw = { 0 };
	bool ok;

	for (int i = 0; i < 2 && bytes_ends(text, BYTES_LIT("=")); i++)
		text.n--;
	ok = text.n <= 2 * size && base64url_decode(&raw, text) && raw.n == size;
	if (ok) {
		memcpy(key_r, raw.p, size);
		explicit_bzero(raw.p, size);
	}
	buffer_fini(&raw);
	return ok;
}

void web_push_write_pair(const struct web_push_pair *pair, json_t *record)
{
	write_key_member(record, "public", pair->public_key, WEB_PUSH_PUBLIC_SIZE);
	write_key_member(record, "private", pair->private_key, WEB_PUSH_PRIVATE_SIZE);
}

bool web_push_read_pair(const json_t *record, struct web_push_pair *pair_r)
{
	return read_key_member(record, "public", pair_r->public_key, WEB_PUSH_PUBLIC_SIZE) &&
	       read_key_member(record, "private", pair_r->private_key, WEB_PUSH_PRIVATE_SIZE);
}

bool web_push_read_receiver(const json_t *keys, struct web_push_receiver *receiver_r)
{
	EVP_PKEY *key;

	if (!read_key_member(keys, "p256dh", receiver_r->public_key, WEB_PUSH_PUBLIC_SIZE) ||
	    !read_key_member(keys, "auth", receiver_r->auth, WEB_PUSH_AUTH_SIZE) ||
	    (key = import_push_key(receiver_r->public_key, NULL)) == NULL)
		return false;
	EVP_PKEY_free(key);
	return true;
}

/* ---- encryption ---- */

static bool agree_on_secret(const struct web_push_receiver *receiver, const struct web_push_pair *sender,
                            uint8_t secret_r[PUSH_HASH_SIZE])
{
	EVP_PKEY *own = import_push_key(sender->public_key, sender->private_key);
	EVP_PKEY *peer = import_push_key(receiver->public_key, NULL);
	EVP_PKEY_CTX *ctx = own != NULL && peer != NULL ? EVP_PKEY_CTX_new(own, NULL) : NULL;
	size_t size = PUSH_HASH_SIZE;
	const bool ok = ctx != NULL && EVP_PKEY_derive_init(ctx) == 1 && EVP_PKEY_derive_set_peer(ctx, peer) == 1 &&
	                EVP_PKEY_derive(ctx, secret_r, &size) == 1 && size == PUSH_HASH_SIZE;

	EVP_PKEY_CTX_free(ctx);
	EVP_PKEY_free(peer);
	EVP_PKEY_free(own);
	return ok;
}

/* The first block of HKDF (RFC 5869) with SHA-256. The info is LABEL, a NUL and CONTEXT. */
static bool derive_push_key(struct bytes salt, const uint8_t secret[PUSH_HASH_SIZE], const char *label,
                            struct bytes context, uint8_t key_r[PUSH_HASH_SIZE])
{
	uint8_t extracted[PUSH_HASH_SIZE];
	struct buffer info = { 0 };
	bool ok;

	buffer_add(&info, bytes_make(label, strlen(label) + 1));
	buffer_add(&info, context);
	buffer_add_u8(&info, 1);
	ok = HMAC(EVP_sha256(), salt.p, (int)salt.n, secret, PUSH_HASH_SIZE, extracted, NULL) != NULL &&
	     HMAC(EVP_sha256(), extracted, PUSH_HASH_SIZE, info.p, info.n, key_r, NULL) != NULL;
	explicit_bzero(extracted, sizeof(extracted));
	buffer_fini(&info);
	return ok;
}

/* The cipher uses only the first bytes of KEY and NONCE. */
static bool seal_push_record(const uint8_t *key, const uint8_t *nonce, struct bytes text, struct buffer *to)
{
	static const uint8_t delimiter = PUSH_LAST_RECORD;
	EVP_CIPHER_CTX *ctx = EVP_CIPHER_CTX_new();
	uint8_t *sealed = buffer_reserve(to, text.n + 1 + PUSH_TAG_SIZE);
	int n;
	const bool ok = ctx != NULL && EVP_EncryptInit_ex(ctx, EVP_aes_128_gcm(), NULL, key, nonce) == 1 &&
	                EVP_EncryptUpdate(ctx, sealed, &n, text.p, (int)text.n) == 1 &&
	                EVP_EncryptUpdate(ctx, sealed + text.n, &n, &delimiter, 1) == 1 &&
	                EVP_EncryptFinal_ex(ctx, sealed + text.n + 1, &n) == 1 &&
	                EVP_CIPHER_CTX_ctrl(ctx, EVP_CTRL_AEAD_GET_TAG, PUSH_TAG_SIZE, sealed + text.n + 1) == 1;

	to->n += text.n + 1 + PUSH_TAG_SIZE;
	EVP_CIPHER_CTX_free(ctx);
	return ok;
}

bool web_push_encrypt_with(const struct web_push_receiver *receiver, const struct web_push_pair *sender,
                           const uint8_t salt[WEB_PUSH_SALT_SIZE], struct bytes text, struct buffer *to)
{
	static const uint8_t record_size_4096[4] = { 0, 0, 0x10, 0 };
	const struct bytes salt_bytes = bytes_make(salt, WEB_PUSH_SALT_SIZE);
	const size_t start = to->n;
	uint8_t points[2 * WEB_PUSH_PUBLIC_SIZE];
	struct {
		uint8_t shared[PUSH_HASH_SIZE], material[PUSH_HASH_SIZE], key[PUSH_HASH_SIZE], nonce[PUSH_HASH_SIZE];
	} secrets;
	bool ok;

	memcpy(points, receiver->public_key, WEB_PUSH_PUBLIC_SIZE);
	memcpy(points + WEB_PUSH_PUBLIC_SIZE, sender->public_key, WEB_PUSH_PUBLIC_SIZE);
	buffer_add(to, salt_bytes);
	buffer_add(to, bytes_make(record_size_4096, sizeof(record_size_4096)));
	buffer_add_u8(to, WEB_PUSH_PUBLIC_SIZE);
	buffer_add(to, bytes_make(sender->public_key, WEB_PUSH_PUBLIC_SIZE));
	ok = text.n <= WEB_PUSH_MAX_TEXT && agree_on_secret(receiver, sender, secrets.shared) &&
	     derive_push_key(bytes_make(receiver->auth, WEB_PUSH_AUTH_SIZE), secrets.shared, "WebPush: info",
	                     bytes_make(points, sizeof(points)), secrets.material) &&
	     derive_push_key(salt_bytes, secrets.material, "Content-Encoding: aes128gcm", BYTES_NONE, secrets.key) &&
	     derive_push_key(salt_bytes, secrets.material, "Content-Encoding: nonce", BYTES_NONE, secrets.nonce) &&
	     seal_push_record(secrets.key, secrets.nonce, text, to);
	explicit_bzero(&secrets, sizeof(secrets));
	if (!ok)
		to->n = start;
	return ok;
}

bool web_push_encrypt(const struct web_push_receiver *receiver, struct bytes text, struct buffer *to)
{
	struct web_push_pair sender;
	uint8_t salt[WEB_PUSH_SALT_SIZE];
	const bool ok = web_push_generate(&sender) && RAND_bytes(salt, sizeof(salt)) == 1 &&
	                web_push_encrypt_with(receiver, &sender, salt, text, to);

	explicit_bzero(&sender, sizeof(sender));
	return ok;
}

/* ---- VAPID ---- */

/* ES256 has the two numbers side by side (RFC 7518 section 3.4), and OpenSSL returns them in DER. */
static bool sign_es256(const struct web_push_pair *pair, struct bytes text, uint8_t signature_r[2 * PUSH_HASH_SIZE])
{
	EVP_PKEY *key = import_push_key(pair->public_key, pair->private_key);
	EVP_MD_CTX *ctx = EVP_MD_CTX_new();
	ECDSA_SIG *numbers = NULL;
	uint8_t der[80];
	const uint8_t *at = der;
	size_t size = sizeof(der);
	const bool ok = key != NULL && ctx != NULL && EVP_DigestSignInit(ctx, NULL, EVP_sha256(), NULL, key) == 1 &&
	                EVP_DigestSign(ctx, der, &size, text.p, text.n) == 1 &&
	                (numbers = d2i_ECDSA_SIG(NULL, &at, (long)size)) != NULL &&
	                BN_bn2binpad(ECDSA_SIG_get0_r(numbers), signature_r, PUSH_HASH_SIZE) > 0 &&
	                BN_bn2binpad(ECDSA_SIG_get0_s(numbers), signature_r + PUSH_HASH_SIZE, PUSH_HASH_SIZE) > 0;

	ECDSA_SIG_free(numbers);
	EVP_MD_CTX_free(ctx);
	EVP_PKEY_free(key);
	return ok;
}

bool web_push_authorization(const struct web_push_pair *pair, const char *origin, const char *contact, int64_t expires,
                            struct buffer *to)
{
	json_t *claims = json_pack("{s:s,s:I,s:s*}", "aud", origin, "exp", (json_int_t)expires, "sub", contact);
	struct buffer text = { 0 }, token = { 0 };
	uint8_t signature[2 * PUSH_HASH_SIZE];
	bool ok;

	if (claims == NULL)
		return false;
	jmap_json_write(&text, claims);
	base64url_encode(&token, BYTES_LIT("{\"typ\":\"JWT\",\"alg\":\"ES256\"}"));
	buffer_add_u8(&token, '.');
	base64url_encode(&token, buffer_bytes(&text));
	ok = sign_es256(pair, buffer_bytes(&token), signature);
	if (ok) {
		buffer_addf(to, "vapid t=%.*s.", BYTES_FMT(buffer_bytes(&token)));
		base64url_encode(to, bytes_make(signature, sizeof(signature)));
		buffer_add_str(to, ", k=");
		base64url_encode(to, bytes_make(pair->public_key, WEB_PUSH_PUBLIC_SIZE));
	}
	buffer_fini(&token);
	buffer_fini(&text);
	json_decref(claims);
	return ok;
}
