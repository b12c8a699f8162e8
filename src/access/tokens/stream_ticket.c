/* stream_ticket.c - the form of a ticket: a random salt, and the sealed permit. Each salt yields its own key. */
#include "stream_ticket.h"

#include <stdlib.h>

#include "base64.h"
#include "clock.h"
#include "keyring.h"
#include "separation.h"
#include "ticket_store.h"
#include "url_token.h"

static unsigned stream_ticket_lifetime_s(enum stream_ticket_kind kind)
{
	static const unsigned seconds[] = {
		[STREAM_TICKET_REQUESTED] = 60, [STREAM_TICKET_IN_SESSION] = 600, [STREAM_TICKET_IN_EVENT] = 86400
	};

	return seconds[kind];
}

static uint64_t stream_ticket_end_s(enum stream_ticket_kind kind, const struct permit *p)
{
	const uint64_t end_s = p->ticket_us / 1000000 + stream_ticket_lifetime_s(kind);

	return p->token_ends_s != 0 && p->token_ends_s < end_s ? p->token_ends_s : end_s;
}

/* The lifetime also limits how far the issuer's clock may be ahead. */
static bool is_stream_ticket_current(enum stream_ticket_kind kind, const struct permit *p)
{
	const uint64_t now_s = (uint64_t)clock_wall_s();

	return now_s < stream_ticket_end_s(kind, p) && p->ticket_us / 1000000 <= now_s + stream_ticket_lifetime_s(kind);
}

/* False: the frontend has no secret. */
static bool derive_ticket_key(const struct config *config, enum stream_ticket_kind kind, struct bytes salt,
                              struct seal_key *key_r)
{
	const struct bytes secret = bytes_of(config_string(config, "proxy_password"));
	struct buffer purpose = { 0 }, digits = { 0 };

	if (secret.n == 0)
		return false;
	buffer_addf(&purpose, "stream ticket %d ", (int)kind);
	buffer_add(&purpose, salt);
	url_token_write(secret, buffer_bytes(&purpose), &digits);
	(void)bytes_read_hex(buffer_bytes(&digits), key_r->secret, sizeof(key_r->secret));
	buffer_fini(&purpose);
	buffer_fini(&digits);
	return true;
}

/* With a login process, the frontend that receives a stream's ticket also needs the login's ticket for the backends. */
static void add_ticket_content(const struct config *config, const struct permit *p, struct buffer *to)
{
	if (has_login_process(config)) {
		ticket_store_get(p->stored_ticket, to);
		buffer_add_u8(to, ' ');
	}
	permit_write(p, to);
}

static struct permit *read_ticket_content(const struct config *config, struct bytes content,
                                          enum stream_ticket_kind kind)
{
	const struct bytes for_backends = has_login_process(config) ? bytes_cut(&content, ' ') : BYTES_NONE;
	struct permit *p = permit_read(content);

	if (p == NULL || !is_stream_ticket_current(kind, p)) {
		free(p);
		return NULL;
	}
	p->is_masked = has_login_process(config);
	if (for_backends.n > 0)
		p->stored_ticket = ticket_store_add(p, "jmap", for_backends, false);
	return p;
}

uint64_t stream_ticket_write(const struct permit_context *c, enum stream_ticket_kind kind, const struct permit *p,
                             struct buffer *to)
{
	struct buffer content = { 0 }, sealed = { 0 };
	uint8_t random[URL_KEY_SIZE];
	struct permit bound = *p;
	struct seal_key key;
	struct account a;

	if (!url_key_make(random))
		abort();
	(void)permit_judge(c, &bound); /* binds it to an account that the login has created */
	if (bound.ticket_us == 0)
		bound.ticket_us = (uint64_t)clock_wall_us();
	if (account_by_id(c->registry, bytes_of(bound.holder.account), &a))
		permit_request_rechecks(c->registry, &a, stream_ticket_end_s(kind, &bound));
	add_ticket_content(c->config, &bound, &content);
	buffer_add(&sealed, bytes_make(random, SEAL_SALT_SIZE));
	if (derive_ticket_key(c->config, kind, buffer_bytes(&sealed), &key))
		seal_block(&key, 0, buffer_bytes(&content), &sealed);
	base64url_encode(to, buffer_bytes(&sealed));
	buffer_fini(&content);
	buffer_fini(&sealed);
	return stream_ticket_end_s(kind, &bound);
}

struct permit *stream_ticket_read(const struct config *config, enum stream_ticket_kind kind, struct bytes ticket)
{
	struct buffer content = { 0 }, sealed = { 0 };
	struct permit *p = NULL;
	struct seal_key key;

	if (base64url_decode(&sealed, ticket) && sealed.n > SEAL_SALT_SIZE &&
	    derive_ticket_key(config, kind, bytes_make(sealed.p, SEAL_SALT_SIZE), &key) &&
	    unseal_block(&key, 0, bytes_from(buffer_bytes(&sealed), SEAL_SALT_SIZE), &content))
		p = read_ticket_content(config, buffer_bytes(&content), kind);
	buffer_fini(&content);
	buffer_fini(&sealed);
	return p;
}
