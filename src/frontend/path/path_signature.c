/* path_signature.c - verifies the DKIM signature of a probe (RFC 6376) with the public key from the registry.
 *
 * It knows only what the site's signer writes: rsa-sha256, relaxed/relaxed, and no limit on the body's length. */
#include <openssl/err.h>
#include <openssl/sha.h>
#include <openssl/x509.h>

#include "base64.h"
#include "mime.h"
#include "path_private.h"

#define SIGNATURE_MAX_FIELDS 128

struct signed_field {
	struct bytes name, body;
	bool is_used;
};

static bool is_folding_space(uint8_t c)
{
	return c == ' ' || c == '\t' || c == '\r' || c == '\n';
}

/* The value of the tag NAME, with its white space. p is NULL if there is none. */
static struct bytes raw_signature_tag(struct bytes tags, const char *name)
{
	while (tags.n > 0) {
		const struct bytes tag = bytes_cut(&tags, ';');
		const size_t equals = bytes_find(tag, '=');

		if (equals < tag.n && bytes_equal_str(bytes_trim(bytes_sub(tag, 0, equals)), name))
			return bytes_from(tag, equals + 1);
	}
	return BYTES_NONE;
}

static bool has_signature_tag(struct bytes tags, const char *name, const char *value)
{
	return bytes_equal_nocase_str(bytes_trim(raw_signature_tag(tags, name)), value);
}

/* Empty if TEXT is not base64. */
static struct bytes decode_folded_base64(struct bytes text, struct arena *a)
{
	struct buffer joined = { 0 }, decoded = { 0 };

	for (size_t i = 0; i < text.n; i++) {
		if (!is_folding_space(text.p[i]))
			buffer_add_u8(&joined, text.p[i]);
	}
	(void)base64_decode(&decoded, buffer_bytes(&joined));
	buffer_fini(&joined);
	return arena_adopt(a, &decoded);
}

/* Each run of white space becomes one space, and that at the end is dropped. */
static void add_relaxed_text(struct buffer *to, struct bytes text)
{
	for (size_t i = 0; i < text.n; i++) {
		if (is_folding_space(text.p[i]))
			continue;
		if (i > 0 && is_folding_space(text.p[i - 1]))
			buffer_add_u8(to, ' ');
		buffer_add_u8(to, text.p[i]);
	}
}

static void add_relaxed_field(struct buffer *to, struct bytes name, struct bytes body)
{
	for (size_t i = 0; i < name.n; i++)
		buffer_add_u8(to, ascii_lower(name.p[i]));
	buffer_add_u8(to, ':');
	add_relaxed_text(to, bytes_trim(body));
}

static bool has_body_hash(struct bytes body, struct bytes wanted)
{
	uint8_t hash[SHA256_DIGEST_LENGTH];
	struct buffer text = { 0 };
	size_t size = 0; /* without the empty lines at the end */

	while (body.n > 0) {
		const size_t before = text.n;

		add_relaxed_text(&text, bytes_cut(&body, '\n'));
		buffer_add_str(&text, "\r\n");
		size = text.n > before + 2 ? text.n : size;
	}
	(void)SHA256(text.p, size, hash);
	buffer_fini(&text);
	return bytes_equal(bytes_make(hash, sizeof(hash)), wanted);
}

/* The text that was signed: the fields that h= names, each from the bottom up, and SIGNATURE without its b=. */
static void add_signed_header(struct buffer *to, struct bytes header, struct bytes signature)
{
	const struct bytes value = raw_signature_tag(signature, "b");
	const size_t value_at = (size_t)(value.p - signature.p);
	struct signed_field fields[SIGNATURE_MAX_FIELDS] = { 0 };
	struct buffer blank = { 0 };
	size_t count = 0;

	while (count < SIGNATURE_MAX_FIELDS && mime_next_field(&header, &fields[count].name, &fields[count].body))
		count++;
	for (struct bytes names = raw_signature_tag(signature, "h"); names.n > 0;) {
		const struct bytes name = bytes_trim(bytes_cut(&names, ':'));
		size_t i = count;

		while (i > 0 && (fields[i - 1].is_used || !bytes_equal_nocase(fields[i - 1].name, name)))
			i--;
		if (i > 0) {
			fields[i - 1].is_used = true;
			add_relaxed_field(to, name, fields[i - 1].body);
			buffer_add_str(to, "\r\n");
		}
	}
	buffer_add(&blank, bytes_sub(signature, 0, value_at));
	buffer_add(&blank, bytes_from(signature, value_at + value.n));
	add_relaxed_field(to, BYTES_LIT("dkim-signature"), buffer_bytes(&blank));
	buffer_fini(&blank);
}

static bool is_signed_by_key(struct bytes text, struct bytes signature, struct bytes public_key)
{
	const uint8_t *der = public_key.p;
	EVP_PKEY *key = d2i_PUBKEY(NULL, &der, (long)public_key.n);
	EVP_MD_CTX *context = EVP_MD_CTX_new();
	const bool ok = key != NULL && context != NULL &&
	                EVP_DigestVerifyInit(context, NULL, EVP_sha256(), NULL, key) == 1 &&
	                EVP_DigestVerify(context, signature.p, signature.n, text.p, text.n) == 1;

	EVP_MD_CTX_free(context);
	EVP_PKEY_free(key);
	ERR_clear_error();
	return ok;
}

static bool verify_dkim_field(struct bytes message, struct bytes signature, const char *public_key, struct fault *why)
{
	const struct bytes header = mime_header_of(message), value = raw_signature_tag(signature, "b");
	struct buffer text = { 0 };
	struct arena a = { 0 };
	bool ok;

	if (!has_signature_tag(signature, "a", "rsa-sha256") || !has_signature_tag(signature, "c", "relaxed/relaxed") ||
	    value.n == 0)
		return fault_set(why, FAULT_OPERATOR, "the probe's signature is not rsa-sha256 with relaxed/relaxed");
	add_signed_header(&text, header, signature);
	ok = has_body_hash(bytes_from(message, header.n),
	                   decode_folded_base64(raw_signature_tag(signature, "bh"), &a)) &&
	     is_signed_by_key(buffer_bytes(&text), decode_folded_base64(value, &a),
	                      decode_folded_base64(bytes_of(public_key), &a));
	buffer_fini(&text);
	arena_fini(&a);
	return ok || fault_set(why, FAULT_OPERATOR, "the probe's signature is not valid for the domain's present key");
}

bool path_signature_check(struct bytes message, const char *domain, const char *selector, const char *public_key,
                          struct fault *why)
{
	struct bytes header = mime_header_of(message), name, body;

	(void)fault_set(why, FAULT_OPERATOR, "the probe came back without a signature by the key %s of %s", selector,
	                domain);
	while (mime_next_field(&header, &name, &body)) {
		if (bytes_equal_nocase_str(name, "DKIM-Signature") && has_signature_tag(body, "d", domain) &&
		    has_signature_tag(body, "s", selector) && verify_dkim_field(message, body, public_key, why))
			return true;
	}
	return false;
}
