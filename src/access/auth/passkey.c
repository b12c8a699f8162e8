/* passkey.c - reads the browser's client data. libfido2 parses the authenticator's data, and verifies signatures. */
#include "passkey.h"

#include <fido.h>
#include <fido/eddsa.h>
#include <fido/es256.h>
#include <fido/rs256.h>
#include <openssl/sha.h>
#include <stdlib.h>

#include "base64.h"
#include "cursor.h"

#define PASSKEY_MAX_ID 1023 /* bytes, as in WebAuthn */
#define PASSKEY_MAX_HOST 253
#define PASSKEY_USER_PRESENT 0x01
#define PASSKEY_HEAD_SIZE 37 /* the host's digest, the flags and the counter */
#define PASSKEY_AAGUID_SIZE 16
#define PASSKEY_MAX_CBOR 4096 /* bytes of the key and the extensions */
#define PASSKEY_MAX_ITEMS 64  /* in one array or map */

enum { CBOR_MAJOR_BYTES = 2, CBOR_MAJOR_TEXT, CBOR_MAJOR_ARRAY, CBOR_MAJOR_MAP };

struct passkey_response {
	struct buffer client_data, authenticator_data, signature;
	char *host;
};

static void free_passkey_response(struct passkey_response *r)
{
	buffer_fini(&r->client_data);
	buffer_fini(&r->authenticator_data);
	buffer_fini(&r->signature);
	free(r->host);
}

/* Returns NULL for an origin at which browsers offer no passkeys. The caller frees the result. */
static char *host_of_secure_origin(struct bytes origin)
{
	struct bytes rest = bytes_from(origin, bytes_search(origin, BYTES_LIT("://")) + 3);
	const struct bytes host = bytes_cut(&rest, ':');
	const bool is_secure = bytes_starts(origin, BYTES_LIT("https://")) || bytes_equal_str(host, "localhost");

	return is_secure && host.n > 0 && host.n <= PASSKEY_MAX_HOST ? bytes_to_str(host) : NULL;
}

static bool read_passkey_response(const json_t *response, const char *type, struct passkey_response *r,
                                  struct buffer *challenge_r)
{
	json_t *client;
	bool ok;

	if (!base64url_decode(&r->client_data, json_get_bytes(response, "client_data")) ||
	    !base64url_decode(&r->authenticator_data, json_get_bytes(response, "authenticator_data")))
		return false;
	client = json_loadb((const char *)r->client_data.p, r->client_data.n, JSON_REJECT_DUPLICATES, NULL);
	r->host = host_of_secure_origin(json_get_bytes(client, "origin"));
	ok = r->host != NULL && bytes_equal_str(json_get_bytes(client, "type"), type) &&
	     !json_get_flag(client, "crossOrigin") &&
	     base64url_decode(challenge_r, json_get_bytes(client, "challenge"));
	json_decref(client);
	return ok;
}

/* libcbor allocates an array or a map at its declared size, so five bytes could demand gigabytes. RFC 8949, section 3,
 * has the format. */
static bool has_only_small_cbor(struct bytes data)
{
	struct cursor c = cursor_of(data);
	struct bytes part;
	uint8_t head;

	while (cursor_u8(&c, &head)) {
		const int major = head >> 5, info = head & 31;
		uint64_t argument = info < 24 ? (uint64_t)info : 0;

		if (info > 27 || !cursor_bytes(&c, info < 24 ? 0 : 1u << (info - 24), &part))
			return false;
		for (size_t i = 0; i < part.n; i++)
			argument = argument << 8 | part.p[i];
		if ((major == CBOR_MAJOR_BYTES || major == CBOR_MAJOR_TEXT) && !cursor_bytes(&c, argument, &part))
			return false;
		if ((major == CBOR_MAJOR_ARRAY || major == CBOR_MAJOR_MAP) && argument > PASSKEY_MAX_ITEMS)
			return false;
	}
	return data.n <= PASSKEY_MAX_CBOR;
}

static struct bytes after_credential_id(struct bytes authenticator_data)
{
	const struct bytes id = bytes_from(authenticator_data, PASSKEY_HEAD_SIZE + PASSKEY_AAGUID_SIZE);

	return id.n < 2 ? BYTES_NONE : bytes_from(id, 2 + ((size_t)id.p[0] << 8 | id.p[1]));
}

static json_t *base64url_json(const uint8_t *data, size_t size)
{
	struct buffer text = { 0 };
	json_t *value;

	base64url_encode(&text, bytes_make(data, size));
	value = json_stringn((const char *)text.p, text.n);
	buffer_fini(&text);
	return value;
}

/* libfido2 compares the host only together with an attestation. */
static bool is_made_for_host(const struct passkey_response *r)
{
	const struct bytes host = bytes_of(r->host);
	uint8_t digest[SHA256_DIGEST_LENGTH];

	return SHA256(host.p, host.n, digest) != NULL &&
	       bytes_starts(buffer_bytes(&r->authenticator_data), bytes_make(digest, sizeof(digest)));
}

json_t *passkey_register(const json_t *response, struct buffer *challenge_r)
{
	const json_int_t algorithm = json_integer_value(json_object_get(response, "algorithm"));
	struct passkey_response r = { 0 };
	fido_cred_t *c = fido_cred_new();
	json_t *passkey = NULL;

	if (c != NULL && (algorithm == COSE_ES256 || algorithm == COSE_EDDSA || algorithm == COSE_RS256) &&
	    read_passkey_response(response, "webauthn.create", &r, challenge_r) && is_made_for_host(&r) &&
	    has_only_small_cbor(after_credential_id(buffer_bytes(&r.authenticator_data))) &&
	    fido_cred_set_type(c, (int)algorithm) == FIDO_OK &&
	    fido_cred_set_authdata_raw(c, r.authenticator_data.p, r.authenticator_data.n) == FIDO_OK &&
	    (fido_cred_flags(c) & PASSKEY_USER_PRESENT) != 0 && fido_cred_id_len(c) > 0 &&
	    fido_cred_id_len(c) <= PASSKEY_MAX_ID)
		passkey = json_pack("{s:o s:o s:I s:s}", "credential",
		                    base64url_json(fido_cred_id_ptr(c), fido_cred_id_len(c)), "key",
		                    base64url_json(fido_cred_pubkey_ptr(c), fido_cred_pubkey_len(c)), "algorithm",
		                    algorithm, "host", r.host);
	fido_cred_free(&c);
	free_passkey_response(&r);
	return passkey;
}

static bool is_assertion_signed(const fido_assert_t *a, int algorithm, struct bytes key)
{
	es256_pk_t *es256 = algorithm == COSE_ES256 ? es256_pk_new() : NULL;
	eddsa_pk_t *eddsa = algorithm == COSE_EDDSA ? eddsa_pk_new() : NULL;
	rs256_pk_t *rs256 = algorithm == COSE_RS256 ? rs256_pk_new() : NULL;
	const void *loaded = NULL;
	bool ok;

	if (es256 != NULL && es256_pk_from_ptr(es256, key.p, key.n) == FIDO_OK)
		loaded = es256;
	else if (eddsa != NULL && eddsa_pk_from_ptr(eddsa, key.p, key.n) == FIDO_OK)
		loaded = eddsa;
	else if (rs256 != NULL && rs256_pk_from_ptr(rs256, key.p, key.n) == FIDO_OK)
		loaded = rs256;
	ok = loaded != NULL && fido_assert_verify(a, 0, algorithm, loaded) == FIDO_OK;
	es256_pk_free(&es256);
	eddsa_pk_free(&eddsa);
	rs256_pk_free(&rs256);
	return ok;
}

static bool fill_assertion(fido_assert_t *a, const struct passkey_response *r)
{
	return has_only_small_cbor(bytes_from(buffer_bytes(&r->authenticator_data), PASSKEY_HEAD_SIZE)) &&
	       fido_assert_set_count(a, 1) == FIDO_OK && fido_assert_set_rp(a, r->host) == FIDO_OK &&
	       fido_assert_set_up(a, FIDO_OPT_TRUE) == FIDO_OK &&
	       fido_assert_set_clientdata(a, r->client_data.p, r->client_data.n) == FIDO_OK &&
	       fido_assert_set_authdata_raw(a, 0, r->authenticator_data.p, r->authenticator_data.n) == FIDO_OK &&
	       fido_assert_set_sig(a, 0, r->signature.p, r->signature.n) == FIDO_OK;
}

bool passkey_verify(const json_t *passkey, const json_t *response, struct buffer *challenge_r)
{
	const int algorithm = (int)json_integer_value(json_object_get(passkey, "algorithm"));
	struct passkey_response r = { 0 };
	struct buffer key = { 0 };
	fido_assert_t *a = fido_assert_new();
	const bool ok = a != NULL && read_passkey_response(response, "webauthn.get", &r, challenge_r) &&
	                bytes_equal_str(json_get_bytes(passkey, "host"), r.host) &&
	                base64url_decode(&r.signature, json_get_bytes(response, "signature")) &&
	                base64url_decode(&key, json_get_bytes(passkey, "key")) && fill_assertion(a, &r) &&
	                is_assertion_signed(a, algorithm, buffer_bytes(&key));

	fido_assert_free(&a);
	buffer_fini(&key);
	free_passkey_response(&r);
	return ok;
}
