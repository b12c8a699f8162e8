/* reset_link.c - a link is { "digest", "expires", "user", "maker", "token" }. Each of the two parties is an object with
 * "account" and "mark", or with only the "name" of an administrator who has no account. */
#include "reset_link.h"

#include <stdio.h>

#include "account_ending.h"
#include "account_login.h"
#include "clock.h"
#include "domain.h"
#include "permit.h"
#include "policy.h"
#include "registry_secrets.h"
#include "url_token.h"

struct stored_link {
	struct registry_txn *registry;
	const struct config *config;
	const json_t *json;
};

static json_t *describe_link_party(const struct account *a, enum account_ending ending)
{
	return json_pack("{s:s s:I}", "account", a->id, "mark", (json_int_t)account_ending_mark(a, ending));
}

static json_t *describe_link_maker(struct registry_txn *t, const struct config *config, const struct reset_link *link)
{
	struct account a;

	if (auth_is_admin(config, bytes_of(link->maker)) || !login_account_find(t, config, bytes_of(link->maker), &a))
		return json_pack("{s:s}", "name", link->maker);
	if (json_get_text(a.record, "source")[0] != '\0') {
		json_t *recheck = registry_edit(t, RECHECK_RECORDS, bytes_of(a.id));

		if (json_get_number(recheck, "until") < link->expires_s)
			registry_set_number(recheck, "until", link->expires_s);
	}
	return describe_link_party(&a, link->token != NULL ? ENDS_TOKENS : ENDS_SESSIONS);
}

/* The user's roles count, because the maker may have no power over an administrator. The operator has, and their
 * configuration may lack `admins`. */
static void add_party_facts(const struct stored_link *l, const char *role, struct buffer *to)
{
	const json_t *party = json_object_get(l->json, role);
	const struct bytes id = json_get_bytes(party, "account");
	struct bytes name = json_get_bytes(party, "name");
	struct account a;

	if (id.n > 0 && account_by_id(l->registry, id, &a)) {
		name = bytes_of(a.name);
		buffer_add_bytes32(to, bytes_of(account_login_hash(l->registry, &a)));
		buffer_add_u64le(to, account_login_mark(l->registry, &a));
		buffer_add_bytes32(to, json_get_bytes(a.record, "source"));
		buffer_add_u8(to, domain_has_admin(l->registry, l->config, name));
	}
	buffer_add_bytes32(to, name);
	buffer_add_u8(to, json_object_get(l->json, "maker") != NULL && auth_is_any_admin(l->config, name));
}

static void add_link_facts(const struct stored_link *l, struct buffer *to)
{
	add_party_facts(l, "user", to);
	add_party_facts(l, "maker", to);
}

bool reset_link_create(struct registry_txn *t, const struct config *config, const struct account *a,
                       struct reset_link *link, struct fault *why)
{
	struct buffer facts = { 0 }, digest = { 0 };
	char random[ACCOUNT_ID_LENGTH + 1];
	json_t *json;

	if (json_get_text(a->record, "source")[0] != '\0')
		return fault_set(why, FAULT_CLIENT, "the password of %s is kept in LDAP or SQL; change it there",
		                 a->name);
	if (!account_check_enabled(a, why))
		return false;
	account_new_id(random);
	(void)snprintf(link->secret, sizeof(link->secret), "%s%s", a->id, random);
	json = json_pack("{s:I s:o s:o* s:s*}", "expires", (json_int_t)link->expires_s, "user",
	                 describe_link_party(a, ENDS_SESSIONS), "maker",
	                 link->maker != NULL ? describe_link_maker(t, config, link) : NULL, "token", link->token);
	add_link_facts(&(struct stored_link){ t, config, json }, &facts);
	url_token_write(bytes_of(link->secret), buffer_bytes(&facts), &digest);
	registry_set_text(json, "digest", buffer_bytes(&digest));
	(void)json_object_set_new(registry_edit(t, LOGIN_RECORDS, bytes_of(a->id)), "reset", json);
	buffer_fini(&facts);
	buffer_fini(&digest);
	return true;
}

static const json_t *link_of_account(struct registry_txn *t, const struct account *a)
{
	return json_object_get(registry_get(t, LOGIN_RECORDS, bytes_of(a->id)), "reset");
}

bool reset_link_remove(struct registry_txn *t, const struct account *a)
{
	return link_of_account(t, a) != NULL &&
	       json_object_del(registry_edit(t, LOGIN_RECORDS, bytes_of(a->id)), "reset") == 0;
}

/* TOKEN may be empty. Like a feed, the link then rests on a secret of its own, and needs no second factor. */
static bool link_party_has_permit(const struct stored_link *l, const char *role, const char *token)
{
	const json_t *party = json_object_get(l->json, role);
	struct permit p = { .form = token[0] != '\0' ? PERMIT_TOKEN : PERMIT_COOKIE,
		            .kind = token[0] != '\0' ? CREDENTIAL_API_TOKEN : CREDENTIAL_FEED_SECRET,
		            .id = token,
		            .holder = { .name = json_get_text(party, "name"),
		                        .mark = json_get_number(party, "mark") } };

	permit_set_account(&p.holder, bytes_of(json_get_text(party, "account")));
	return party == NULL ||
	       permit_judge(&(struct permit_context){ l->registry, l->config, NULL }, &p).state == PERMIT_VALID;
}

static bool link_has_secret(const struct stored_link *l, struct bytes secret)
{
	struct buffer facts = { 0 };
	bool is_same;

	add_link_facts(l, &facts);
	is_same = url_token_is_right(secret, buffer_bytes(&facts),
	                             bytes_of(registry_plain(l->registry, json_get_text(l->json, "digest"))));
	buffer_fini(&facts);
	return is_same;
}

static bool link_has_permits(const struct stored_link *l)
{
	return link_party_has_permit(l, "user", "") &&
	       link_party_has_permit(l, "maker", json_get_text(l->json, "token"));
}

bool reset_link_verify(struct registry_txn *t, const struct config *config, struct bytes secret,
                       struct account *account_r, struct fault *why)
{
	struct stored_link l = { t, config, NULL };
	uint8_t decoded[RESET_LINK_SECRET_LENGTH / 2];
	bool is_genuine;

	if (secret.n != RESET_LINK_SECRET_LENGTH || !bytes_read_hex(secret, decoded, sizeof(decoded)))
		return fault_set(why, FAULT_CLIENT, "this link is incomplete; copy all of it into the browser");
	if (account_by_id(t, bytes_sub(secret, 0, ACCOUNT_ID_LENGTH), account_r))
		l.json = link_of_account(t, account_r);
	is_genuine = l.json != NULL && link_has_secret(&l, secret);
	if (is_genuine && !domain_check_active(t, bytes_of(account_r->name), NULL))
		return fault_set(why, FAULT_CLIENT, "this link cannot be used while your domain is suspended");
	if (is_genuine && link_has_permits(&l))
		return (uint64_t)clock_wall_s() < json_get_number(l.json, "expires") ||
		       fault_set(why, FAULT_CLIENT, "this link has expired; ask your administrator for a new one");
	if (!registry_is_certain(t, REGISTRY_TO_REFUSE))
		return fault_set(why, FAULT_TRANSIENT, "the link cannot be checked now; try again later");
	return fault_set(why, FAULT_CLIENT,
	                 "this link was already used or withdrawn; ask your administrator for a new one");
}

bool reset_link_use(struct registry_txn *t, const struct config *config, struct bytes secret, struct bytes hash,
                    struct fault *why)
{
	struct account a;

	if (!reset_link_verify(t, config, secret, &a, why))
		return false;
	(void)reset_link_remove(t, &a);
	account_set_login(t, &a, hash);
	account_end_access(t, &a, ENDS_SESSIONS);
	return true;
}
