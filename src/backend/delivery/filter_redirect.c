/* filter_redirect.c - the memories and job ids that keep a message from being redirected or filed twice. */
#include <openssl/sha.h>

#include "filter_private.h"
#include "new_message.h"
#include "redirect_key.h"

#define JOB_ID_SIZE 16

static struct bytes sha256_in(struct arena *a, struct bytes data)
{
	uint8_t *digest = arena_alloc(a, SHA256_DIGEST_LENGTH);

	(void)SHA256(data.p, data.n, digest);
	return bytes_make(digest, SHA256_DIGEST_LENGTH);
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

static struct bytes job_id_of(struct filter *f, struct bytes delivery, struct bytes key)
{
	const char *all = arena_printf(&f->scratch, "%.*s %.*s %.*s", BYTES_FMT(delivery), BYTES_FMT(key),
	                               BYTES_FMT(f->user));

	return filter_hex(&f->arena, bytes_sub(sha256_in(&f->scratch, bytes_of(all)), 0, JOB_ID_SIZE));
}

struct bytes filter_redirect_job_id(struct filter *f, struct bytes key)
{
	return job_id_of(f, filter_delivery_id(f), key);
}

struct bytes filter_filing_job_id(struct filter *f, struct bytes mailbox)
{
	if (f->delivery == NULL || f->delivery->op_id.n == 0)
		return BYTES_NONE;
	return job_id_of(f, filter_hex(&f->scratch, f->delivery->op_id), mailbox);
}
