/* redirect_key.c - the key is a digest of the recipient, the body and the header fields that all copies share. */
#include "redirect_key.h"

#include <openssl/sha.h>

#include "mime.h"
#include "sieve.h"
#include "words.h"

/* Longer than the keys that scripts choose, so that no script can suppress the operator's redirects. */
#define REDIRECT_KEY_SIZE (SIEVE_KEY_SIZE + 4)

/* Fields that record the way of one copy. */
#define TRANSIT_FIELDS \
	"Received Return-Path Delivered-To Delivery-Date Envelope-To X-Envelope-To X-Original-To Original-Recipient " \
	"X-Received Received-SPF Authentication-Results"

struct bytes redirect_key(struct arena *a, struct bytes recipient, struct bytes header, struct bytes body_digest)
{
	uint8_t digest[SHA256_DIGEST_LENGTH];
	struct buffer all = { 0 }, key = { 0 };
	struct bytes name, value;

	buffer_add_bytes32(&all, recipient);
	buffer_add(&all, body_digest);
	while (mime_next_field(&header, &name, &value)) {
		if (words_have(BYTES_LIT(TRANSIT_FIELDS), name))
			continue;
		buffer_add_bytes32(&all, name);
		buffer_add_bytes32(&all, value);
	}
	(void)SHA256(all.p, all.n, digest);
	buffer_fini(&all);
	buffer_add_hex(&key, bytes_make(digest, REDIRECT_KEY_SIZE));
	return arena_adopt(a, &key);
}

struct bytes redirect_key_of(struct arena *a, struct bytes recipient, struct bytes message)
{
	const struct bytes header = mime_header_of(message), body = bytes_from(message, header.n);
	uint8_t digest[SHA256_DIGEST_LENGTH];

	(void)SHA256(body.p, body.n, digest);
	return redirect_key(a, recipient, header, bytes_make(digest, sizeof(digest)));
}
