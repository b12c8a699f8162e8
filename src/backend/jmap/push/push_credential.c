/* push_credential.c - ties a subscription to the credentials that created it (RFC 8620 section 7.2), and to the VAPID
 * key that was advertised then (RFC 9749 section 5).
 *
 * Only the passwords of the registry and of users_file are known here. Any other password counts as one credential, as
 * do all OAuth tokens, and these last as long as the account's access does. Members can have different lines in
 * users_file for one password, so a subscription remembers the line of each member that has been its master. */
#include <openssl/sha.h>
#include <string.h>

#include "account_ending.h"
#include "account_login.h"
#include "base64.h"
#include "password_hash.h"
#include "permit.h"
#include "push_private.h"
#include "registry.h"
#include "sealing.h"
#include "separation.h"
#include "users.h"
#include "web_push.h"

#define CREDENTIAL_DIGEST_SIZE 15
#define MAX_CREDENTIAL_HOLDERS 16
#define HELD_BY_REGISTRY "registry"

static const char *digest_of_credential(struct call *c, struct bytes facts)
{
	uint8_t digest[SHA256_DIGEST_LENGTH] = { 0 };
	struct buffer text = { 0 };

	(void)SHA256(facts.p, facts.n, digest);
	base64url_encode(&text, bytes_make(digest, CREDENTIAL_DIGEST_SIZE));
	return arena_adopt_str(&c->task.arena, &text);
}

/* Returns whether HASH is encrypted. */
static bool read_password_serial(struct registry_txn *t, struct bytes hash, uint64_t changed_us,
                                 struct push_credential *to)
{
	to->serial = hash.n > 0 ? changed_us + 1 : 0;
	if (is_sealed_text(hash))
		to->sealed_since = json_get_number(sealing_record(t), "since") + 1;
	return to->sealed_since != 0;
}

/* False: it does not exist. */
static bool read_app_secret(struct call *c, struct registry_txn *t, const struct account *a, const char *name,
                            struct push_credential *to)
{
	struct app_password p;

	for (size_t i = 0; account_app_password(t, a, i, &p); i++) {
		if (strcmp(p.name, name) != 0)
			continue;
		if (!read_password_serial(t, bytes_of(p.hash), p.created_us, to))
			to->secret = digest_of_credential(c, bytes_of(p.hash));
		return true;
	}
	return false;
}

/* A line of users_file keeps its digest when it is imported into the registry. */
static void read_login_secret(struct call *c, struct bytes hash, struct push_credential *to)
{
	const struct config *config = c->backend->cfg;
	struct users_key key;

	to->lacks_lines = hash.n == 0 && config_switch(config, "restrict_backends");
	if (to->lacks_lines)
		return;
	if (hash.n == 0)
		to->holder = arena_printf(&c->task.arena, "%.*s/%.*s",
		                          BYTES_FMT(bytes_of(config_string(config, "servername"))),
		                          BYTES_FMT(bytes_of(config_string(config, "member"))));
	if (hash.n > 0 ? password_hash_scram_key(hash, &key)
	               : users_lookup(c->backend->users, bytes_of(c->head.user), &key))
		to->secret = digest_of_credential(c, bytes_make(key.stored, sizeof(key.stored)));
	else if (hash.n > 0)
		to->secret = digest_of_credential(c, hash);
}

/* One verdict serves all subscriptions of a credential, so push_credential_check() compares their marks. */
static enum permit_state judge_push_credential(struct call *c, struct registry_txn *t, const struct account *a,
                                               const char *name)
{
	struct permit p = { .form = PERMIT_SUBSCRIPTION,
		            .kind = name[0] == '\0' ? CREDENTIAL_PASSWORD : CREDENTIAL_OAUTH_TOKEN,
		            .id = "",
		            .holder = { .name = a->name, .mark = UINT64_MAX } };

	if (bytes_starts(bytes_of(name), BYTES_LIT(CALL_APP_CREDENTIAL))) {
		p.kind = CREDENTIAL_APP_PASSWORD;
		p.id = name + strlen(CALL_APP_CREDENTIAL);
	}
	permit_set_account(&p.holder, bytes_of(a->id));
	return permit_judge(&(struct permit_context){ t, c->backend->cfg, NULL }, &p).state;
}

static enum push_validity read_push_credential(struct call *c, struct registry_txn *t, const char *name,
                                               struct push_credential *to)
{
	const char *key = json_get_text(registry_peek(t, SITE_RECORDS, BYTES_LIT(WEB_PUSH_SITE_RECORD)), "public");
	const struct bytes app = BYTES_LIT(CALL_APP_CREDENTIAL);
	enum permit_state state;
	struct bytes hash;
	struct account a;

	/* During a rename, the INBOX and the account have different names for a moment. */
	if (key[0] == '\0' || !account_by_name(t, c->backend->cfg, bytes_of(c->head.user), &a))
		return PUSH_DOUBTFUL;
	state = judge_push_credential(c, t, &a, name);
	if (state != PERMIT_VALID)
		return state == PERMIT_REVOKED ? PUSH_REVOKED : PUSH_DOUBTFUL;
	to->mark = account_ending_mark(&a, ENDS_SUBSCRIPTIONS);
	to->digest = digest_of_credential(c, bytes_of(arena_printf(&c->task.arena, "%s %s %s", a.id, key, name)));
	if (bytes_starts(bytes_of(name), app))
		return read_app_secret(c, t, &a, name + app.n, to) ? PUSH_VALID : PUSH_REVOKED;
	hash = bytes_of(account_login_hash(t, &a));
	if (name[0] == '\0' && !read_password_serial(t, hash, account_login_mark(t, &a), to))
		read_login_secret(c, hash, to);
	return PUSH_VALID;
}

struct push_credential push_credential_read(struct call *c, const char *name)
{
	struct registry_txn *t = registry_read();
	struct push_credential result = { .holder = HELD_BY_REGISTRY };

	result.validity = read_push_credential(c, t, name, &result);
	if (!registry_is_certain(t, REGISTRY_TO_READ))
		result.validity = PUSH_DOUBTFUL;
	result.is_current = registry_is_certain(t, REGISTRY_TO_DESTROY);
	registry_end(&t);
	return result;
}

enum push_validity push_credential_check(const struct push_credential *credential, const json_t *subscription)
{
	json_t *secrets = json_object_get(subscription, "secrets"), *secret;
	const bool knows_holder = json_object_get(secrets, credential->holder) != NULL;
	const char *holder;

	if (credential->validity != PUSH_VALID)
		return credential->validity;
	if (strcmp(credential->digest, json_get_text(subscription, "digest")) != 0 ||
	    credential->mark > json_get_number(subscription, "mark"))
		return PUSH_REVOKED;
	if (json_get_number(subscription, "serial") != 0)
		return json_get_number(subscription, "serial") == credential->serial ? PUSH_VALID : PUSH_REVOKED;
	/* The subscription is from before the encryption, so the password must be too. */
	if (credential->sealed_since != 0)
		return credential->serial <= credential->sealed_since ? PUSH_VALID : PUSH_REVOKED;
	if (credential->secret == NULL)
		return knows_holder ? PUSH_DOUBTFUL : PUSH_VALID;
	json_object_foreach (secrets, holder, secret) {
		if (bytes_equal_str(jmap_bytes(secret), credential->secret))
			return PUSH_VALID;
	}
	return knows_holder || strcmp(credential->holder, HELD_BY_REGISTRY) == 0 ? PUSH_REVOKED : PUSH_VALID;
}

void push_credential_request_rechecks(struct call *c, const json_t *subscription)
{
	struct registry_txn *t = registry_read();
	struct account a;

	if (account_by_name(t, c->backend->cfg, bytes_of(c->head.user), &a))
		permit_request_rechecks(t, &a, json_get_number(subscription, "expires"));
	registry_end(&t);
}

bool push_credential_remember(const struct push_credential *credential, json_t *subscription)
{
	const json_t *secrets = json_object_get(subscription, "secrets");

	if ((credential->sealed_since != 0 || credential->lacks_lines) &&
	    (secrets != NULL || json_get_number(subscription, "serial") != credential->serial)) {
		(void)json_object_del(subscription, "secrets"); /* they would allow guesses */
		registry_set_number(subscription, "serial", credential->serial);
		return true;
	}
	if (credential->secret == NULL || json_object_get(secrets, credential->holder) != NULL)
		return false;
	if (!json_is_object(secrets) || json_object_size(secrets) >= MAX_CREDENTIAL_HOLDERS)
		(void)json_object_set_new(subscription, "secrets", json_object());
	return json_object_set_new(json_object_get(subscription, "secrets"), credential->holder,
	                           json_string(credential->secret)) == 0;
}
