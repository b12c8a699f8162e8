/* stream_ticket.c - the form of a ticket: a random salt, and the sealed permit. Each salt yields its own key. */
#include "stream_ticket.h"

#include <stdlib.h>

#include "base64.h"
#include "clock.h"
#include "cursor.h"
#include "keyring.h"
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

static void add_ticket_text(struct buffer *to, const char *text)
{
	buffer_add(to, bytes_of(text));
	buffer_add_u8(to, 0);
}

static bool read_ticket_text(struct cursor *c, const char **text_r)
{
	struct bytes text;

	*text_r = (const char *)c->p;
	return cursor_bytes(c, bytes_find(cursor_rest(c), 0) + 1, &text);
}

static void add_ticket_party(struct buffer *to, const struct permit_party *party)
{
	add_ticket_text(to, party->name);
	add_ticket_text(to, party->account);
	buffer_add_varint(to, party->mark);
	buffer_add_u8(to, party->roles);
	buffer_add_u32le(to, party->suspensions);
}

static bool read_ticket_party(struct cursor *c, struct permit_party *party)
{
	const char *account;

	if (!read_ticket_text(c, &party->name) || !read_ticket_text(c, &account))
		return false;
	permit_set_account(party, bytes_of(account));
	return cursor_varint(c, &party->mark) && cursor_u8(c, &party->roles) && cursor_u32le(c, &party->suspensions);
}

static void add_ticket_content(struct buffer *to, const struct permit *p)
{
	buffer_add_varint(to, p->ticket_us);
	buffer_add_varint(to, p->token_ends_s);
	add_ticket_text(to, credential_name(p->kind));
	add_ticket_text(to, p->id);
	add_ticket_text(to, p->login);
	buffer_add_u64le(to, p->secret);
	add_ticket_party(to, &p->holder);
	if (p->user.name != NULL)
		add_ticket_party(to, &p->user);
}

static struct permit *read_ticket_content(struct bytes content, enum stream_ticket_kind kind)
{
	struct cursor c = cursor_of(content);
	struct permit p = { .form = PERMIT_SESSION };
	const char *credential;

	if (!cursor_varint(&c, &p.ticket_us) || !cursor_varint(&c, &p.token_ends_s) ||
	    !is_stream_ticket_current(kind, &p) || !read_ticket_text(&c, &credential) ||
	    !credential_by_name(bytes_of(credential), &p.kind) || !read_ticket_text(&c, &p.id) ||
	    !read_ticket_text(&c, &p.login) || !cursor_u64le(&c, &p.secret) || !read_ticket_party(&c, &p.holder))
		return NULL;
	return cursor_at_end(&c) || read_ticket_party(&c, &p.user) ? permit_copy(&p) : NULL;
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
	add_ticket_content(&content, &bound);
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
		p = read_ticket_content(buffer_bytes(&content), kind);
	buffer_fini(&content);
	buffer_fini(&sealed);
	return p;
}
