/* push_credential.c - ties a subscription to the credentials that created it (RFC 8620 section 7.2), and to the VAPID
 * key that was advertised then (RFC 9749 section 5).
 *
 * Only the passwords of the registry and of users_file are known here. Any other password counts as one credential, as
 * do all OAuth tokens, and these last as long as the account is enabled. */
#include <openssl/sha.h>
#include <string.h>

#include "account_login.h"
#include "base64.h"
#include "push_private.h"
#include "registry.h"
#include "users.h"
#include "web_push.h"

#define CREDENTIAL_DIGEST_SIZE 15

/* False: it does not exist. */
static bool add_app_password_hash(struct registry_txn *t, const struct account *a, const char *name, struct buffer *to)
{
	struct app_password p;

	for (size_t i = 0; account_app_password(t, a, i, &p); i++) {
		if (strcmp(p.name, name) == 0) {
			buffer_add_str(to, p.hash);
			return true;
		}
	}
	return false;
}

/* False: the credential is not valid. */
static bool add_credential_facts(struct jmap_call *c, struct registry_txn *t, const char *credential, struct buffer *to)
{
	const struct bytes app = BYTES_LIT(JMAP_APP_CREDENTIAL);
	struct users_key key;
	struct account a;

	if (!account_by_name(t, c->backend->cfg, bytes_of(c->head.user), &a) || !account_check_enabled(&a, NULL))
		return false;
	buffer_addf(to, "%s %s %s\n", a.id,
	            registry_text(registry_peek(t, SITE_RECORDS, BYTES_LIT(WEB_PUSH_SITE_RECORD)), "public"),
	            credential);
	if (bytes_starts(bytes_of(credential), app))
		return add_app_password_hash(t, &a, credential + app.n, to);
	if (credential[0] != '\0')
		return true;
	if (account_login_hash(t, &a)[0] != '\0')
		buffer_add_str(to, account_login_hash(t, &a));
	else if (users_lookup(c->backend->users, bytes_of(c->head.user), &key))
		buffer_add(to, bytes_make(key.stored, sizeof(key.stored)));
	return true;
}

const char *push_credential_digest(struct jmap_call *c, const char *credential)
{
	struct registry_txn *t = registry_read();
	uint8_t digest[SHA256_DIGEST_LENGTH];
	struct buffer facts = { 0 }, text = { 0 };
	const char *result = NULL;

	if (add_credential_facts(c, t, credential, &facts) && SHA256(facts.p, facts.n, digest) != NULL)
		base64url_encode(&text, bytes_make(digest, CREDENTIAL_DIGEST_SIZE));
	if (registry_is_complete() && !registry_has_failed(t, NULL))
		result = arena_str(&c->task.arena, buffer_bytes(&text));
	else
		(void)jmap_fail(c, "serverUnavailable", "The server cannot read its copy of the accounts now.");
	registry_end(&t);
	buffer_fini(&facts);
	buffer_fini(&text);
	return result;
}
