/* filter_redirect.c - recognizes a message that has been redirected before by its content. A Message-ID alone would let
 * anybody who can guess it stop the forwarding of another message. */
#include <openssl/sha.h>

#include "filter_private.h"
#include "new_message.h"
#include "words.h"

/* Longer than the keys that scripts choose, so that no script can suppress the operator's redirects. */
#define REDIRECT_KEY_SIZE (SIEVE_KEY_SIZE + 4)

#define JOB_ID_SIZE 16

/* Fields that record the way of one copy. */
#define TRANSIT_FIELDS \
	"Received Return-Path Delivered-To Delivery-Date Envelope-To X-Envelope-To X-Original-To Original-Recipient " \
	"X-Received Received-SPF Authentication-Results"

static struct bytes sha256_in(struct arena *a, struct bytes data)
{
	uint8_t *digest = arena_alloc(a, SHA256_DIGEST_LENGTH);

	(void)SHA256(data.p, data.n, digest);
	return bytes_make(digest, SHA256_DIGEST_LENGTH);
}

static struct bytes redirect_key(struct arena *a, struct bytes recipient, struct bytes header, struct bytes body_digest)
{
	struct bytes name, value, digest;
	struct buffer all = { 0 };

	buffer_add_bytes32(&all, recipient);
	buffer_add(&all, body_digest);
	while (mime_next_field(&header, &name, &value)) {
		if (words_have(BYTES_LIT(TRANSIT_FIELDS), name))
			continue;
		buffer_add_bytes32(&all, name);
		buffer_add_bytes32(&all, value);
	}
	digest = sha256_in(a, buffer_bytes(&all));
	buffer_fini(&all);
	return filter_hex(a, bytes_sub(digest, 0, REDIRECT_KEY_SIZE));
}

struct bytes filter_redirect_key(struct arena *a, struct bytes recipient, struct bytes message)
{
	const struct bytes header = mime_header_of(message);

	return redirect_key(a, recipient, header, sha256_in(a, bytes_from(message, header.n)));
}

bool filter_redirect_memory(struct filter *f, const struct sieve_action *action, struct append_memory *m_r)
{
	const uint64_t seconds = config_number(f->backend->cfg, "sieve_redirect_memory_s");
	const struct bytes message = f->input.message, header = mime_header_of(message);

	/* Without a Message-ID, equal messages may be separate events, such as alarms. */
	if (f->delivery == NULL || seconds == 0 || bytes_trim(mime_field(header, "Message-ID")).n == 0)
		return false;
	if (f->delivery->body_digest.n == 0) {
		f->wants_pool = f->wants_pool || (!f->may_block && message.n > NEW_MESSAGE_MAX_ON_LOOP);
		if (f->wants_pool)
			return false;
		f->delivery->body_digest = sha256_in(f->kept, bytes_from(message, header.n));
	}
	*m_r = (struct append_memory){ .key = redirect_key(&f->arena, action->recipients[0], action->header,
		                                           f->delivery->body_digest),
		                       .until = f->input.now + (int64_t)seconds,
		                       .is_new = true,
		                       .may_repeat = true };
	return true;
}

struct bytes filter_redirect_job_id(struct filter *f, struct bytes key)
{
	const char *all = arena_printf(&f->scratch, "%.*s %.*s %.*s", BYTES_FMT(filter_delivery_id(f)), BYTES_FMT(key),
	                               BYTES_FMT(f->user));

	return filter_hex(&f->arena, bytes_sub(sha256_in(&f->scratch, bytes_of(all)), 0, JOB_ID_SIZE));
}
