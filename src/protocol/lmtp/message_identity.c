/* message_identity.c - both digests are the beginning of a SHA-256. */
#include "message_identity.h"

#include <openssl/evp.h>
#include <stdlib.h>
#include <string.h>

#include "mime.h"
#include "words.h"

#define FIELDS_OF_ATTEMPT "Return-Path Delivery-Date " RECIPIENT_FIELDS
/* An MTA or its filter may add or remove these when it passes a redirect on. */
#define FIELDS_OF_HOP \
	"Received Received-SPF X-Received Original-Recipient Authentication-Results DKIM-Signature Message-ID Date"
#define PREFIXES_OF_HOP "X-Spam X-Rspamd X-Roost- ARC-"

static bool is_field_of_attempt(struct bytes name)
{
	return words_have(BYTES_LIT(FIELDS_OF_ATTEMPT), name);
}

static bool is_field_of_hop(struct bytes name)
{
	struct bytes prefixes = BYTES_LIT(PREFIXES_OF_HOP), prefix;

	while (words_next(&prefixes, &prefix)) {
		if (bytes_starts_nocase(name, prefix))
			return true;
	}
	return is_field_of_attempt(name) || words_have(BYTES_LIT(FIELDS_OF_HOP), name);
}

static void add_fields_except(struct buffer *to, struct bytes header, bool (*is_left_out)(struct bytes name))
{
	struct bytes name, value;

	while (mime_next_field(&header, &name, &value)) {
		if (is_left_out(name))
			continue;
		buffer_add_bytes32(to, name);
		buffer_add_bytes32(to, value);
	}
	buffer_add_u32le(to, UINT32_MAX); /* no field has this length */
}

static void digest_two_texts(struct bytes first, struct bytes second, uint8_t id_r[LMTP_OP_ID_SIZE])
{
	EVP_MD_CTX *context = EVP_MD_CTX_new();
	uint8_t digest[EVP_MAX_MD_SIZE];

	if (context == NULL || EVP_DigestInit_ex(context, EVP_sha256(), NULL) != 1)
		abort();
	if (EVP_DigestUpdate(context, first.p, first.n) != 1 || EVP_DigestUpdate(context, second.p, second.n) != 1)
		abort();
	if (EVP_DigestFinal_ex(context, digest, NULL) != 1)
		abort();
	EVP_MD_CTX_free(context);
	memcpy(id_r, digest, LMTP_OP_ID_SIZE);
}

void message_add_route_fields(struct bytes header, struct buffer *to)
{
	struct bytes name, value;

	while (mime_next_field(&header, &name, &value)) {
		if (words_have(BYTES_LIT(RECIPIENT_FIELDS " " REDIRECT_FIELD), name))
			buffer_add_bytes32(to, value);
	}
}

bool message_was_stored(struct bytes received)
{
	return bytes_search(received, BYTES_LIT(" " BACKEND_COMMENT " with ")) < received.n;
}

static bool read_recorded_origin(struct bytes received, uint8_t origin_r[LMTP_OP_ID_SIZE])
{
	const struct bytes clause = BYTES_LIT("\tid ");
	const struct bytes rest = bytes_from(received, bytes_search(received, clause) + clause.n);

	return bytes_read_hex(bytes_sub(rest, 0, bytes_find(rest, ';')), origin_r, LMTP_OP_ID_SIZE);
}

bool message_origin_of_redirect(struct bytes header, uint8_t origin_r[LMTP_OP_ID_SIZE])
{
	bool is_redirected = false;
	struct bytes name, value;

	while (mime_next_field(&header, &name, &value)) {
		if (bytes_equal_nocase_str(name, REDIRECT_FIELD))
			is_redirected = true;
		else if (bytes_equal_nocase_str(name, "Received") && message_was_stored(value))
			return is_redirected && read_recorded_origin(value, origin_r);
	}
	return false;
}

void message_origin_of_header(struct bytes header, uint8_t origin_r[LMTP_OP_ID_SIZE])
{
	struct buffer text = { 0 };

	add_fields_except(&text, header, is_field_of_attempt);
	digest_two_texts(buffer_bytes(&text), BYTES_NONE, origin_r);
	buffer_fini(&text);
}

void message_identity(struct bytes message, const uint8_t origin[LMTP_OP_ID_SIZE], uint8_t id_r[LMTP_OP_ID_SIZE])
{
	const struct bytes header = mime_header_of(message);
	struct buffer text = { 0 };

	buffer_add(&text, bytes_make(origin, LMTP_OP_ID_SIZE));
	add_fields_except(&text, header, is_field_of_hop);
	digest_two_texts(buffer_bytes(&text), bytes_from(message, header.n), id_r);
	buffer_fini(&text);
}
