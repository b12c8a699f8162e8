/* api_token.c - a secret is "roost_", the token's id, and 128 random bits. Nobody can guess that, so one SHA-256
 * protects it well enough. */
#include "api_token.h"

#include <openssl/crypto.h>
#include <openssl/sha.h>
#include <stdlib.h>
#include <string.h>

#include "account_ending.h"
#include "account_login.h"
#include "admin_role.h"
#include "alloc.h"
#include "base64.h"
#include "clock.h"
#include "domain.h"
#include "domain_limits.h"
#include "permit.h"
#include "user_name.h"
#include "utf8.h"
#include "words.h"

#define SECRET_PREFIX "roost_"

bool api_scopes_check(const char *scopes, struct fault *why)
{
	struct bytes rest = bytes_of(scopes), word;

	while (words_next(&rest, &word)) {
		const struct bytes subject = bytes_sub(word, 0, bytes_find(word, ':'));
		const struct bytes access = bytes_from(word, subject.n);

		if (!bytes_has_word(BYTES_LIT("all " API_SCOPES), subject) ||
		    !bytes_has_word(BYTES_LIT(":read :write"), access))
			return fault_set(
				why, FAULT_CLIENT,
				"\"%.*s\" is not a scope; write SUBJECT:read or SUBJECT:write, where SUBJECT is "
				"one of: all " API_SCOPES,
				BYTES_FMT(bytes_sub(word, 0, 40)));
	}
	return bytes_trim(bytes_of(scopes)).n > 0 || fault_set(why, FAULT_CLIENT, "a token needs at least one scope");
}

bool api_scopes_allow(const char *scopes, const char *subject, bool is_change)
{
	struct bytes rest = bytes_of(scopes), word;

	while (words_next(&rest, &word)) {
		const struct bytes granted = bytes_sub(word, 0, bytes_find(word, ':'));

		if ((bytes_equal_str(granted, "all") || bytes_equal_str(granted, subject)) &&
		    (!is_change || bytes_ends(word, BYTES_LIT(":write"))))
			return true;
	}
	return false;
}

char *api_token_new_secret(void)
{
	char id[ACCOUNT_ID_LENGTH + 1], random[ACCOUNT_ID_LENGTH + 1];

	account_new_id(id);
	account_new_id(random);
	return must_printf(SECRET_PREFIX "%.*s%s", API_TOKEN_ID_LENGTH, id, random);
}

struct bytes api_token_id(struct bytes secret)
{
	const struct bytes prefix = BYTES_LIT(SECRET_PREFIX);

	if (!bytes_starts(secret, prefix) || secret.n != prefix.n + API_TOKEN_ID_LENGTH + ACCOUNT_ID_LENGTH)
		return BYTES_NONE;
	return bytes_sub(secret, prefix.n, API_TOKEN_ID_LENGTH);
}

static struct bytes token_digest(struct registry_txn *t, struct bytes secret)
{
	uint8_t digest[SHA256_DIGEST_LENGTH];
	struct buffer text = { 0 };

	base64_encode(&text, bytes_make(SHA256(secret.p, secret.n, digest), sizeof(digest)));
	return bytes_of(registry_adopt(t, &text));
}

struct owned_tokens {
	const char *owner;
	size_t count;
};

static bool count_owned_token(void *arg, struct bytes id, const json_t *record)
{
	struct owned_tokens *owned = arg;

	owned->count += strcmp(json_get_text(record, "owner"), owned->owner) == 0;
	return true;
}

bool api_token_check_domain(const struct config *config, const char *domain, struct fault *why)
{
	char *user = must_printf("user@%s", domain);
	const bool is_separate = user_name_domain(config, bytes_of(user)).n > 0;

	free(user);
	return is_separate || fault_set(why, FAULT_CLIENT,
	                                "a token can be limited only to a virtual domain other than the default one");
}

static bool check_new_token(struct registry_txn *t, const struct config *config, const struct api_token *token,
                            struct fault *why)
{
	struct owned_tokens owned = { .owner = token->owner };
	const struct bytes name = bytes_of(token->name);

	if (name.n == 0 || name.n > API_TOKEN_MAX_NAME || !utf8_is_printable(name))
		return fault_set(why, FAULT_CLIENT, "a token's name must be 1 to %d bytes of text", API_TOKEN_MAX_NAME);
	if (token->domain != NULL && !domain_exists(t, bytes_of(token->domain)))
		return fault_set(why, FAULT_CLIENT, "there is no domain %s", token->domain);
	if (token->domain != NULL && !domain_check_open(t, bytes_of(token->domain), why))
		return false;
	registry_list(t, TOKEN_RECORDS, BYTES_NONE, BYTES_NONE, count_owned_token, &owned);
	if (owned.count >= API_MAX_TOKENS_PER_OWNER)
		return fault_set(why, FAULT_LIMIT, "%s already has %d tokens; revoke one first", token->owner,
		                 API_MAX_TOKENS_PER_OWNER);
	return (token->domain == NULL || api_token_check_domain(config, token->domain, why)) &&
	       api_scopes_check(token->scopes, why);
}

bool api_token_create(struct registry_txn *t, const struct config *config, const struct api_token *token,
                      const char *secret, struct fault *why)
{
	const struct bytes owner = bytes_of(token->owner);
	struct account account;
	json_t *record;

	if (!check_new_token(t, config, token, why))
		return false;
	record = registry_create(t, TOKEN_RECORDS, api_token_id(bytes_of(secret)));
	registry_set_text(record, "name", bytes_of(token->name));
	registry_set_text(record, "owner", owner);
	if (account_by_name(t, config, owner, &account) &&
	    (user_name_domain(config, owner).n > 0 || account_is_admin(&account)))
		registry_set_text(record, "account", bytes_of(account.id));
	if (account_by_name(t, config, owner, &account))
		(void)json_object_set_new(record, "mark",
		                          json_integer((json_int_t)account_ending_mark(&account, ENDS_TOKENS)));
	registry_set_text(record, "scopes", bytes_of(token->scopes));
	registry_set_text(record, "domain", bytes_of(token->domain));
	registry_set_text(record, "digest", token_digest(t, bytes_of(secret)));
	registry_set_number(record, "created", (uint64_t)clock_wall_s());
	registry_set_number(record, "expires", (uint64_t)token->expires);
	return true;
}

const char *api_token_owner(struct registry_txn *t, const json_t *record)
{
	const struct bytes id = bytes_of(json_get_text(record, "account"));
	struct account account;

	if (id.n == 0)
		return registry_copy(t, bytes_of(json_get_text(record, "owner")));
	if (!account_by_id(t, id, &account) || account.state == ACCOUNT_DELETED ||
	    !account_check_enabled(&account, NULL))
		return NULL;
	return account.name;
}

/* Earlier releases store no mark. */
static uint64_t mark_of_token(const json_t *record)
{
	return json_object_get(record, "mark") != NULL ? json_get_number(record, "mark")
	                                               : json_get_number(record, "created") * 1000000;
}

uint64_t api_token_expiry(struct registry_txn *t, const json_t *record)
{
	const struct bytes id = json_get_bytes(record, "account");
	const uint64_t expires = json_get_number(record, "expires");
	const struct account a = { .record = id.n > 0 ? registry_peek(t, ACCOUNT_RECORDS, id) : NULL };
	const uint64_t mark = account_ending_mark(&a, ENDS_TOKENS);

	return mark > mark_of_token(record) && (expires == 0 || mark / 1000000 < expires) ? mark / 1000000 : expires;
}

static struct permit_verdict judge_stored_token(struct registry_txn *t, const struct config *config, struct bytes id,
                                                const json_t *record)
{
	struct permit p = { .form = PERMIT_TOKEN,
		            .kind = CREDENTIAL_API_TOKEN,
		            .id = registry_copy(t, id),
		            .holder = { .name = json_get_text(record, "owner"), .mark = mark_of_token(record) } };

	permit_set_account(&p.holder, bytes_of(json_get_text(record, "account")));
	return permit_judge(&(struct permit_context){ t, config, NULL }, &p);
}

const char *api_token_verify(struct registry_txn *t, const struct config *config, struct bytes secret,
                             struct fault *why)
{
	const struct bytes id = api_token_id(secret), digest = token_digest(t, secret);
	const json_t *record = id.n > 0 ? registry_peek(t, TOKEN_RECORDS, id) : NULL;
	const struct bytes stored = bytes_of(json_get_text(record, "digest"));
	struct permit_verdict v = { PERMIT_REVOKED, "the token is unknown or has been revoked" };

	if (stored.n == digest.n && CRYPTO_memcmp(stored.p, digest.p, digest.n) == 0)
		v = judge_stored_token(t, config, id, record);
	if (v.state == PERMIT_VALID)
		return api_token_owner(t, record);
	(void)fault_set(why, FAULT_CLIENT, "%s", v.reason);
	return NULL;
}
