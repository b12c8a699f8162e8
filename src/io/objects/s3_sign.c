/* s3_sign.c - follows "Signature Calculations for the Authorization Header" in the Amazon S3 API Reference. */
#include "s3_sign.h"

#include <openssl/err.h>
#include <openssl/hmac.h>
#include <openssl/sha.h>
#include <string.h>

#include "base64.h"
#include "utc.h"

#define SIGV4_ALGORITHM "AWS4-HMAC-SHA256"

struct signed_headers {
	struct arena *arena;
	struct http_request *request;
	size_t count;
	const char *lines, *names; /* as the canonical request has them */
};

static const char *digest_in_hex(struct arena *a, const uint8_t digest[SHA256_DIGEST_LENGTH])
{
	char hex[2 * SHA256_DIGEST_LENGTH + 1] = "";

	bytes_write_hex(hex, bytes_make(digest, SHA256_DIGEST_LENGTH));
	return arena_printf(a, "%s", hex);
}

static const char *sha256_in_hex(struct arena *a, struct bytes data)
{
	uint8_t digest[SHA256_DIGEST_LENGTH] = { 0 };

	(void)SHA256(data.p, data.n, digest);
	return digest_in_hex(a, digest);
}

/* Headers are added in alphabetical order. */
static void add_signed_header(struct signed_headers *h, const char *name, struct bytes value)
{
	h->lines = arena_printf(h->arena, "%s%s:%.*s\n", h->lines, name, BYTES_FMT(value));
	h->names = arena_printf(h->arena, "%s%s%s", h->names, h->count > 0 ? ";" : "", name);
	h->request->headers[h->count++] = arena_printf(h->arena, "%s: %.*s", name, BYTES_FMT(value));
}

/* DeleteObjects and Object Lock require this checksum, and some servers verify no other. FIPS mode has no MD5. */
static void add_content_md5(struct signed_headers *h)
{
	uint8_t digest[EVP_MAX_MD_SIZE];
	struct buffer text = { 0 };
	unsigned size;

	if (EVP_Digest(h->request->body.p, h->request->body.n, digest, &size, EVP_md5(), NULL) != 1) {
		ERR_clear_error();
		return;
	}
	base64_encode(&text, bytes_make(digest, size));
	add_signed_header(h, "content-md5", buffer_bytes(&text));
	buffer_fini(&text);
}

static const char *authorization_header(const struct signed_headers *h, const struct s3_settings *s, const char *now,
                                        const char *canonical_request)
{
	struct arena *a = h->arena;
	const char *day = arena_printf(a, "%.8s", now),
		   *scope = arena_printf(a, "%s/%s/s3/aws4_request", day, s->region);
	const char *text = arena_printf(a, SIGV4_ALGORITHM "\n%s\n%s\n%s", now, scope,
	                                sha256_in_hex(a, bytes_of(canonical_request)));
	const char *const steps[] = { day, s->region, "s3", "aws4_request", text };
	struct bytes key = bytes_of(arena_printf(a, "AWS4%s", s->secret_key));

	for (size_t i = 0; i < sizeof(steps) / sizeof(steps[0]); i++) {
		uint8_t *next = arena_alloc(a, SHA256_DIGEST_LENGTH);

		(void)HMAC(EVP_sha256(), key.p, (int)key.n, (const uint8_t *)steps[i], strlen(steps[i]), next, NULL);
		key = bytes_make(next, SHA256_DIGEST_LENGTH);
	}
	return arena_printf(a, "Authorization: " SIGV4_ALGORITHM " Credential=%s/%s, SignedHeaders=%s, Signature=%s",
	                    s->access_key, scope, h->names, digest_in_hex(a, key.p));
}

size_t s3_sign(struct arena *a, const struct s3_settings *s, int64_t now_s, const char *storage_class,
               struct http_request *r)
{
	const struct bytes url = bytes_of(r->url), rest = bytes_from(url, bytes_search(url, BYTES_LIT("://")) + 3);
	const struct bytes host = bytes_sub(rest, 0, bytes_find(rest, '/')), target = bytes_from(rest, host.n);
	const struct bytes path = bytes_sub(target, 0, bytes_find(target, '?')), query = bytes_from(target, path.n + 1);
	const char *payload_hash = sha256_in_hex(a, r->body), *canonical;
	struct signed_headers h = { a, r, 0, "", "" };
	char now[UTC_TEXT];

	utc_text(now_s, "%Y%m%dT%H%M%SZ", now);
	if (strcmp(r->method, "PUT") == 0 || r->body.n > 0)
		add_content_md5(&h);
	if (r->is_post)
		add_signed_header(&h, "content-type", BYTES_LIT("application/octet-stream"));
	add_signed_header(&h, "host", host);
	add_signed_header(&h, "x-amz-content-sha256", bytes_of(payload_hash));
	add_signed_header(&h, "x-amz-date", bytes_of(now));
	if (s->session_token != NULL)
		add_signed_header(&h, "x-amz-security-token", bytes_of(s->session_token));
	if (storage_class != NULL)
		add_signed_header(&h, "x-amz-storage-class", bytes_of(storage_class));
	canonical = arena_printf(a, "%s\n%.*s\n%.*s\n%s\n%s\n%s", r->method, BYTES_FMT(path), BYTES_FMT(query), h.lines,
	                         h.names, payload_hash);
	r->headers[h.count] = authorization_header(&h, s, now, canonical);
	return h.count + 1;
}
