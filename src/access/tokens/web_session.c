/* web_session.c - a cookie is BEGAN.USER.SIGNATURE, the last two in base64. After a login with more than a password,
 * .KIND.ID follows, with the id in base64. Earlier releases refuse such a cookie. */
#include "web_session.h"

#include <openssl/crypto.h>
#include <openssl/hmac.h>
#include <stdio.h>

#include "account_ending.h"
#include "account_login.h"
#include "base64.h"
#include "clock.h"
#include "domain.h"
#include "permit.h"
#include "registry_secrets.h"
#include "user_name.h"

#define MAX_STORED_LOGOUTS 20 /* of one user; an older one also ends the sessions that began before it */

/* It is 0 as long as the cluster has daemons of earlier releases, which sign without it. */
static uint64_t generation_of_cookies(struct registry_txn *t, struct bytes user)
{
	return domain_suspensions(t, user) + json_get_number(registry_peek(t, LOGOUT_RECORDS, user), "generation");
}

uint64_t web_session_epoch(struct registry_txn *t, const struct config *config, struct bytes user)
{
	struct buffer name = { 0 };
	struct account a;

	if (login_account_find(t, config, user, &a))
		return domain_suspensions(t, bytes_of(a.name)) + account_ending_mark(&a, ENDS_SESSIONS);
	user_name_canonical(config, user_name_short(config, user), &name);
	return generation_of_cookies(t, bytes_of(registry_adopt(t, &name)));
}

/* Append everything about USER whose change must end their sessions. */
static void add_credentials(const struct web_session_context *c, struct bytes user, struct buffer *to)
{
	const uint64_t generation = generation_of_cookies(c->registry, user);
	struct bytes hash = BYTES_NONE;
	struct account account;
	struct users_key key;

	if (login_account_find(c->registry, c->config, user, &account)) {
		hash = bytes_of(registry_plain(c->registry, account_login_hash(c->registry, &account)));
		buffer_addf(to, "%s %d ", account.id, account_check_enabled(&account, NULL));
	}
	if (hash.n == 0 && users_lookup(c->users, user, &key))
		hash = bytes_make(key.server, sizeof(key.server));
	buffer_add(to, hash);
	if (generation > 0)
		buffer_add_u64le(to, generation);
}

/* The key is the password that all frontends share. It can act as any user, so it is at least as valuable as a cookie.
 */
static void add_signature(const struct web_session_context *c, const struct web_login *login, struct bytes user,
                          struct buffer *to)
{
	const struct bytes key = bytes_of(config_string(c->config, "proxy_password"));
	const json_t *site = registry_peek(c->registry, SITE_RECORDS, BYTES_LIT(SITE_ID_RECORD));
	uint8_t mac[EVP_MAX_MD_SIZE];
	struct buffer text = { 0 };
	unsigned size = 0;

	if (login->kind != CREDENTIAL_PASSWORD) {
		buffer_add_bytes32(&text, bytes_of(credential_name(login->kind)));
		buffer_add_bytes32(&text, bytes_of(login->id));
		buffer_add_u64le(&text, web_session_epoch(c->registry, c->config, user));
	}
	buffer_add_bytes32(&text, bytes_of(c->purpose));
	buffer_add_bytes32(&text, bytes_of(json_get_text(site, "id")));
	buffer_add_u64le(&text, login->began_us);
	buffer_add_bytes32(&text, user);
	add_credentials(c, user, &text);
	if (key.n == 0 || HMAC(EVP_sha256(), key.p, (int)key.n, text.p, text.n, mac, &size) == NULL)
		size = 0;
	base64_encode(to, bytes_make(mac, size));
	buffer_fini(&text);
}

/* The latest time at which all of USER's cookies were ended. */
static uint64_t end_of_cookies(const struct web_session_context *c, struct bytes user)
{
	uint64_t us = json_get_number(registry_peek(c->registry, LOGOUT_RECORDS, user), "before");
	struct account a;

	if (!login_account_find(c->registry, c->config, user, &a))
		return us;
	if (account_login_mark(c->registry, &a) > us)
		us = account_login_mark(c->registry, &a);
	return account_ending_mark(&a, ENDS_SESSIONS) > us ? account_ending_mark(&a, ENDS_SESSIONS) : us;
}

static bool has_logged_out(const struct web_session_context *c, struct bytes user, uint64_t began_us)
{
	const json_t *ended = json_object_get(registry_peek(c->registry, LOGOUT_RECORDS, user), "ended");

	for (size_t i = 0; i < json_array_size(ended); i++) {
		if ((uint64_t)json_integer_value(json_array_get(ended, i)) == began_us)
			return true;
	}
	return began_us <= end_of_cookies(c, user);
}

void web_session_begin(const struct web_session_context *c, const char *user, const struct web_login *login,
                       struct buffer *cookie)
{
	const uint64_t now_us = (uint64_t)clock_wall_us();
	const uint64_t before_us = end_of_cookies(c, bytes_of(user));
	struct web_login begun = *login;
	struct account a;

	if (login_account_find(c->registry, c->config, bytes_of(user), &a))
		permit_request_rechecks(c->registry, &a,
		                        now_us / 1000000 + config_number(c->config, "http_session_timeout_s"));
	begun.began_us = now_us > before_us ? now_us : before_us + 1; /* clocks differ between hosts */
	while (has_logged_out(c, bytes_of(user), begun.began_us))
		begun.began_us++;
	buffer_add_u64(cookie, begun.began_us);
	buffer_add_u8(cookie, '.');
	base64_encode(cookie, bytes_of(user));
	buffer_add_u8(cookie, '.');
	add_signature(c, &begun, bytes_of(user), cookie);
	if (login->kind != CREDENTIAL_PASSWORD) {
		buffer_addf(cookie, ".%s.", credential_name(login->kind));
		base64_encode(cookie, bytes_of(login->id));
	}
}

static bool is_cookie_refused(const struct web_session_context *c, struct bytes user, const struct web_login *login)
{
	struct permit p = { .form = PERMIT_COOKIE,
		            .kind = login->kind,
		            .id = login->id,
		            .holder = { .name = registry_copy(c->registry, user), .mark = login->began_us } };

	return has_logged_out(c, user, login->began_us) ||
	       permit_judge(&(struct permit_context){ c->registry, c->config, NULL }, &p).state != PERMIT_VALID;
}

static bool has_valid_signature(const struct web_session_context *c, const struct web_login *login, struct bytes user,
                                struct bytes signature)
{
	struct buffer expected = { 0 };
	bool is_valid;

	add_signature(c, login, user, &expected);
	is_valid = expected.n > 0 && expected.n == signature.n &&
	           CRYPTO_memcmp(expected.p, signature.p, expected.n) == 0;
	buffer_fini(&expected);
	return is_valid;
}

/* TEXT is KIND.ID. */
static bool parse_cookie_credential(struct bytes text, struct web_login *login_r)
{
	const struct bytes kind = bytes_cut(&text, '.');
	struct buffer id = { 0 };
	const bool ok = credential_by_name(kind, &login_r->kind) && login_r->kind != CREDENTIAL_PASSWORD &&
	                base64_decode(&id, text) && id.n <= CREDENTIAL_ID_MAX;

	if (ok && id.n > 0)
		(void)snprintf(login_r->id, sizeof(login_r->id), "%.*s", BYTES_FMT(buffer_bytes(&id)));
	buffer_fini(&id);
	return ok;
}

bool web_session_verify(const struct web_session_context *c, struct bytes cookie, struct buffer *user_r,
                        struct web_login *login_r)
{
	const struct bytes began = bytes_cut(&cookie, '.');
	const struct bytes user = bytes_cut(&cookie, '.');
	const struct bytes signature = bytes_cut(&cookie, '.');
	const uint64_t lifetime_us = config_number(c->config, "http_session_timeout_s") * 1000000;

	*login_r = (struct web_login){ 0 };
	return bytes_to_u64(began, INT64_MAX, &login_r->began_us) &&
	       login_r->began_us + lifetime_us > (uint64_t)clock_wall_us() && user.n <= 2 * USERS_NAME_MAX &&
	       base64_decode(user_r, user) && (cookie.n == 0 || parse_cookie_credential(cookie, login_r)) &&
	       has_valid_signature(c, login_r, buffer_bytes(user_r), signature) &&
	       !is_cookie_refused(c, buffer_bytes(user_r), login_r);
}

static void end_sessions_until(json_t *record, uint64_t us)
{
	if (us > json_get_number(record, "before"))
		registry_set_number(record, "before", us);
}

void web_session_end(struct registry_txn *t, const char *user, uint64_t began_us)
{
	json_t *record = registry_edit(t, LOGOUT_RECORDS, bytes_of(user)), *ended = json_object_get(record, "ended");

	if (ended == NULL)
		(void)json_object_set_new(record, "ended", ended = json_array());
	(void)json_array_append_new(ended, json_integer((json_int_t)began_us));
	if (json_array_size(ended) > MAX_STORED_LOGOUTS) {
		end_sessions_until(record, (uint64_t)json_integer_value(json_array_get(ended, 0)));
		(void)json_array_remove(ended, 0);
	}
}

void web_session_end_all(struct registry_txn *t, const char *user)
{
	end_sessions_until(registry_edit(t, LOGOUT_RECORDS, bytes_of(user)), (uint64_t)clock_wall_us());
}

void web_session_raise_generation(struct registry_txn *t, const char *user)
{
	account_raise_mark(registry_edit(t, LOGOUT_RECORDS, bytes_of(user)), "generation");
}
