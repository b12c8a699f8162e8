/* permit.c - a permit is valid if its holder, its credential and its user all are. A new rule about accounts or domains
 * belongs in judge_standing(), and one about a kind of credential in judge_credential(). */
#include "permit.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "account_ending.h"
#include "account_login.h"
#include "alloc.h"
#include "api_token.h"
#include "clock.h"
#include "device.h"
#include "domain.h"
#include "factors.h"
#include "login_secret.h"
#include "on_demand.h"
#include "policy.h"
#include "registry.h"
#include "runner.h"
#include "sealing.h"
#include "separation.h"
#include "ticket_key.h"
#include "user_name.h"

#define MAX_RECHECK_REQUESTS 10000
#define RECHECK_STEP_S 3600   /* so that repeated requests are equal, and wait as one item */
#define RECHECK_SLACK_S 86400 /* so that an account's record is written at most once a day */
#define ROLE_IS_WITHHELD 0x08

static const struct permit_verdict still_valid = { PERMIT_VALID, NULL },
				   not_known = { PERMIT_UNKNOWN, "the accounts cannot be read now" };
static const struct permit_verdict paused_with_domain = { PERMIT_PAUSED, "the domain is suspended" };

static struct permit_verdict revoked_because(const char *reason)
{
	return (struct permit_verdict){ PERMIT_REVOKED, reason };
}

bool permit_is_refused(struct permit_verdict v)
{
	return v.state == PERMIT_PAUSED || v.state == PERMIT_REVOKED;
}

/* ---- the present facts ---- */

/* The names with special rights in the configuration do not depend on the registry. */
static bool depends_on_account(const struct config *c, struct bytes name)
{
	return (!auth_is_privileged(c, name) && !user_name_is_listed(c, "submitservers", name)) ||
	       auth_only_administers_domain(c, name);
}

/* Returns A, or NULL if the party has no account. */
static struct account *account_of_party(const struct permit_context *c, const struct permit_party *party,
                                        struct account *a)
{
	const struct bytes name = bytes_of(party->name);

	if (party->account[0] != '\0')
		return account_by_id(c->registry, bytes_of(party->account), a) ? a : NULL;
	return depends_on_account(c->config, name) && account_by_name(c->registry, c->config, name, a) ? a : NULL;
}

/* A session's rights and mailbox names are chosen at its login, so it also ends when it gains a role. */
static uint8_t roles_of_party(const struct permit_context *c, const struct permit *p, const struct permit_party *party)
{
	const struct bytes name = bytes_of(party->name);
	const bool is_appointed = party->account[0] != '\0' && domain_has_admin(c->registry, c->config, name);
	const bool is_listed = auth_is_any_admin(c->config, name);
	const bool is_withheld = (is_listed || is_appointed) && p->kind == CREDENTIAL_APP_PASSWORD &&
	                         config_switch(c->config, "strict_logins");

	return (uint8_t)(is_listed | auth_is_proxy(c->config, name) << 1 | is_appointed << 2 |
	                 (is_withheld ? ROLE_IS_WITHHELD : 0));
}

bool permit_withholds_role(const struct permit *p)
{
	return p != NULL && (p->holder.roles & ROLE_IS_WITHHELD) != 0;
}

static uint64_t mark_for_permit(const struct permit *p, const struct account *a)
{
	if (p->kind == CREDENTIAL_API_TOKEN)
		return account_ending_mark(a, ENDS_TOKENS);
	return account_ending_mark(a, p->form == PERMIT_SUBSCRIPTION ? ENDS_SUBSCRIPTIONS : ENDS_SESSIONS);
}

uint64_t permit_file_secret(struct users *users, struct bytes login)
{
	struct users_key key;

	return users != NULL && users_lookup(users, login, &key) ? password_print_of_key(&key) : 0;
}

/* The registry's password or application password of a permit's holder. */
struct stored_password {
	struct bytes hash; /* empty: there is none */
	/* It follows from the time of the last change, so it reveals nothing and does not depend on the encryption. It
	 * is 0 for an application password that a frontend has received without that time. */
	uint64_t serial;
};

static struct stored_password password_of_permit(const struct permit_context *c, const struct permit *p,
                                                 const struct account *a)
{
	struct app_password found;

	if (a != NULL && p->kind != CREDENTIAL_APP_PASSWORD)
		return (struct stored_password){ bytes_of(account_login_hash(c->registry, a)),
			                         account_login_mark(c->registry, a) + 1 };
	for (size_t i = 0; a != NULL && account_app_password(c->registry, a, i, &found); i++) {
		if (strcmp(found.name, p->id) == 0)
			return (struct stored_password){ bytes_of(found.hash), found.created_us };
	}
	return (struct stored_password){ .serial = 1 };
}

static uint64_t password_secret(const struct permit_context *c, const struct permit *p, struct bytes hash)
{
	if (hash.n > 0)
		return password_print_of_hash(hash);
	return p->kind == CREDENTIAL_APP_PASSWORD ? 0 : permit_file_secret(c->users, bytes_of(p->login));
}

/* Administrators also log in while the registry cannot be read. */
bool permit_needs_serial(const struct permit_context *c)
{
	return config_words(c->config, "login_secret").n > 0 &&
	       (sealing_is_in_use(c->registry) ||
	        (config_switch(c->config, "restrict_backends") && !registry_is_certain(c->registry, REGISTRY_TO_READ)));
}

/* ---- issuing ---- */

void permit_set_account(struct permit_party *party, struct bytes id)
{
	(void)snprintf(party->account, sizeof(party->account), "%.*s", BYTES_FMT(id));
}

static void bind_party(const struct permit *p, struct permit_party *party, const struct account *a)
{
	permit_set_account(party, bytes_of(a->id));
	party->mark = mark_for_permit(p, a);
}

/* Returns as account_of_party() does. */
static struct account *record_party(const struct permit_context *c, const struct permit *p, struct permit_party *party,
                                    struct account *a)
{
	a = account_of_party(c, party, a);
	if (a != NULL)
		bind_party(p, party, a);
	party->roles = roles_of_party(c, p, party);
	party->suspensions = (uint32_t)domain_suspensions(c->registry, bytes_of(party->name));
	return a;
}

struct permit *permit_copy(const struct permit *p)
{
	const char *const texts[] = { p->id, p->login, p->holder.name, p->user.name };
	size_t size = sizeof(*p);
	struct permit *copy;
	char *at;

	for (size_t i = 0; i < sizeof(texts) / sizeof(texts[0]); i++)
		size += bytes_of(texts[i]).n + 1;
	copy = must_alloc(size);
	*copy = *p;
	at = (char *)(copy + 1);
	for (size_t i = 0; i < sizeof(texts) / sizeof(texts[0]); i++) {
		const char **const fields[] = { &copy->id, &copy->login, &copy->holder.name, &copy->user.name };

		if (texts[i] != NULL) {
			*fields[i] = at;
			at = stpcpy(at, texts[i]) + 1;
		}
	}
	return copy;
}

struct permit *permit_issue(const struct permit_context *c, const struct permit *login)
{
	struct permit *p = permit_copy(login);
	struct account found;
	const struct account *a = record_party(c, p, &p->holder, &found);
	const struct stored_password stored = password_of_permit(c, p, a);

	p->secret = password_secret(c, p, stored.hash);
	p->serial = stored.serial;
	p->sends_serial = permit_needs_serial(c);
	if (p->user.name != NULL)
		(void)record_party(c, p, &p->user, &found);
	return p;
}

/* ---- judging ---- */

const char permit_disabled_reason[] = "the account is disabled";

/* Whether the owner of A may log in now. The frontends ask LDAP or SQL themselves about all but subscriptions. */
static struct permit_verdict judge_standing(const struct permit_context *c, const struct permit *p,
                                            const struct account *a)
{
	if (json_get_flag(a->record, "disabled"))
		return revoked_because(permit_disabled_reason);
	if (!account_check_enabled(a, NULL))
		return (struct permit_verdict){ PERMIT_PAUSED, "the account's logins are suspended" };
	if (p->form == PERMIT_SUBSCRIPTION && json_get_flag(a->record, "source_disabled") &&
	    !json_get_flag(a->record, "source_gone") && account_login_hash(c->registry, a)[0] == '\0')
		return (struct permit_verdict){ PERMIT_PAUSED, "the user's entry has expired" };
	return still_valid;
}

/* Tokens, subscriptions and feeds follow a rename. A feed has no mark, so it returns with its account. */
static struct permit_verdict judge_history(const struct permit_context *c, const struct permit *p,
                                           const struct permit_party *party, const struct account *a)
{
	struct account named;

	if (a->state == ACCOUNT_DELETED)
		return revoked_because("the account was deleted");
	if (p->form == PERMIT_SESSION &&
	    !(account_by_name(c->registry, c->config, bytes_of(party->name), &named) && strcmp(named.id, a->id) == 0))
		return revoked_because("the account was renamed");
	if (p->form != PERMIT_FEED && mark_for_permit(p, a) > party->mark)
		return revoked_because(json_get_flag(a->record, "disabled") ? permit_disabled_reason
		                                                            : "the account's access was ended");
	return still_valid;
}

const struct permit_party *permit_person(const struct config *c, const struct permit *p)
{
	const struct bytes holder = bytes_of(p->holder.name);

	return p->user.name != NULL && auth_is_proxy(c, holder) && !auth_is_any_admin(c, holder) ? &p->user
	                                                                                         : &p->holder;
}

/* A suspension also applies to users without an account. It ends sessions, and pauses all other permits. */
static struct permit_verdict judge_domain(const struct permit_context *c, const struct permit *p,
                                          const struct permit_party *party, const struct account *a)
{
	const struct bytes name = bytes_of(a != NULL ? a->name : party->name);
	const uint64_t suspensions = domain_suspensions(c->registry, name);

	if (suspensions == 0 || !depends_on_account(c->config, name))
		return still_valid;
	if (p->form == PERMIT_SESSION && suspensions > party->suspensions)
		return revoked_because("the domain was suspended");
	return domain_check_active(c->registry, name, NULL) ? still_valid : paused_with_domain;
}

/* A is NULL if the party's account was not found. */
static struct permit_verdict judge_party(const struct permit_context *c, const struct permit *p,
                                         struct permit_party *party, const struct account *a)
{
	struct permit_verdict v = still_valid;

	/* A deleted account leaves a tombstone, so this copy has lost the record. */
	if (a == NULL && party->account[0] != '\0')
		return not_known;
	if (a != NULL && p->form == PERMIT_SESSION && party->account[0] == '\0')
		bind_party(p, party, a);
	if (a != NULL)
		v = judge_history(c, p, party, a);
	if (v.state == PERMIT_VALID && p->form == PERMIT_SESSION && !p->is_foreign &&
	    roles_of_party(c, p, party) != party->roles)
		return revoked_because("an administrator's role has changed");
	if (v.state == PERMIT_VALID && party == permit_person(c->config, p))
		v = judge_domain(c, p, party, a);
	return v.state == PERMIT_VALID && a != NULL && party == permit_person(c->config, p) ? judge_standing(c, p, a)
	                                                                                    : v;
}

static struct permit_verdict judge_token(struct registry_txn *t, const json_t *record)
{
	const uint64_t expires = json_get_number(record, "expires");

	if (record == NULL)
		return revoked_because("the token was revoked");
	if (domain_state_of(domain_find(t, json_get_bytes(record, "domain"))) != DOMAIN_ACTIVE)
		return paused_with_domain;
	return expires != 0 && expires <= (uint64_t)clock_wall_s() ? revoked_because("the token has expired")
	                                                           : still_valid;
}

/* Commands and daemons use their password alone. A cookie's mark is the time of its login. */
static struct permit_verdict judge_factor(const struct permit_context *c, const struct permit *p)
{
	const struct bytes name = bytes_of(p->holder.name);
	const bool is_cookie = p->form == PERMIT_COOKIE, has_factor = p->kind == CREDENTIAL_SECOND_FACTOR;
	const uint64_t session_us = p->ticket_us != 0 ? p->ticket_us : UINT64_MAX;
	struct factor_owner owner;

	if (!is_cookie && !has_factor && !depends_on_account(c->config, name) && !auth_is_strict_admin(c->config, name))
		return still_valid;
	owner = factor_owner_of(c->registry, c->config, name);
	if (factors_allow_session(&owner, has_factor ? p->id : "", is_cookie ? p->holder.mark : session_us))
		return still_valid;
	return revoked_because(has_factor ? "the second factor was removed" : "the account needs a second factor");
}

/* A permit from before the encryption has no serial. */
static bool has_same_serial(const struct permit *p, uint64_t serial)
{
	return p->serial != 0 ? p->serial == serial : p->issued_us == 0 || serial <= p->issued_us;
}

/* A blinded secret that matches is restored, so that the next ticket gets the present word of `login_secret`. */
static bool has_same_secret(const struct permit_context *c, struct permit *p, uint64_t secret)
{
	if (!p->is_blinded)
		return p->is_masked ? !password_masks_differ(p->secret, secret) : p->secret == secret;
	if (!login_secret_has_blinded(c->config, secret, p->secret))
		return false;
	p->secret = secret;
	p->is_blinded = false;
	return true;
}

static bool has_same_password(const struct permit_context *c, struct permit *p, const struct account *a)
{
	const struct stored_password stored = password_of_permit(c, p, a);
	bool is_same;

	if (stored.hash.n == 0 && p->is_foreign)
		return p->kind != CREDENTIAL_APP_PASSWORD;
	if (is_sealed_text(stored.hash) || (stored.hash.n > 0 && p->is_blinded))
		is_same = p->secret != 0 && has_same_serial(p, stored.serial);
	else
		is_same = has_same_secret(c, p, password_secret(c, p, stored.hash));
	if (is_same && p->serial == 0 && registry_is_certain(c->registry, REGISTRY_TO_ADMIT))
		p->serial = stored.serial;
	return is_same;
}

static struct permit_verdict judge_device(struct registry_txn *t, const struct permit *p)
{
	struct device d;

	if (!device_by_identity(t, bytes_of(p->holder.name), &d))
		return revoked_because("the device was removed");
	if (strcmp(d.password_id, p->id) != 0)
		return revoked_because("the password was changed or removed");
	return still_valid;
}

/* A is the holder's account, or NULL. A cookie's signature and a subscription's digest cover their password. */
static struct permit_verdict judge_credential(const struct permit_context *c, struct permit *p, const struct account *a)
{
	switch (p->kind) {
	case CREDENTIAL_PASSWORD:
	case CREDENTIAL_FILE_PASSWORD:
	case CREDENTIAL_SOURCE_PASSWORD:
	case CREDENTIAL_SASLAUTHD_PASSWORD:
	case CREDENTIAL_SECOND_FACTOR:
		if (p->form == PERMIT_SESSION && !has_same_password(c, p, a))
			return revoked_because("the password was changed or removed");
		return p->precedes_factor ? still_valid : judge_factor(c, p);
	case CREDENTIAL_APP_PASSWORD:
		if (p->form == PERMIT_SESSION && !has_same_password(c, p, a))
			return revoked_because("the application password was revoked");
		break;
	case CREDENTIAL_API_TOKEN:
		return judge_token(c->registry, registry_peek(c->registry, TOKEN_RECORDS, bytes_of(p->id)));
	case CREDENTIAL_DEVICE_PASSWORD:
		return judge_device(c->registry, p);
	case CREDENTIAL_SINGLE_SIGN_ON:
	case CREDENTIAL_OAUTH_TOKEN: /* the issuer reports no revocation */
	case CREDENTIAL_CERTIFICATE: /* only the connection has it (permit_watch.c) */
	case CREDENTIAL_FEED_SECRET: /* only the calendar's server has it */
	case CREDENTIAL_KINDS:
		break;
	}
	return still_valid;
}

struct permit_verdict permit_judge(const struct permit_context *c, struct permit *p)
{
	const uint64_t mark = on_demand_mark();
	struct account found;
	const struct account *a = account_of_party(c, &p->holder, &found);
	struct permit_verdict v = judge_party(c, p, &p->holder, a);

	if (v.state == PERMIT_VALID)
		v = judge_credential(c, p, a);
	if (v.state == PERMIT_VALID && p->user.name != NULL)
		v = judge_party(c, p, &p->user, account_of_party(c, &p->user, &found));
	/* A subscription is destroyed only by a current copy, which its server checks. */
	if (on_demand_mark() != mark ||
	    !registry_is_certain(c->registry, p->form == PERMIT_SUBSCRIPTION ? REGISTRY_TO_READ : REGISTRY_TO_ADMIT))
		return not_known;
	return v;
}

/* ---- rechecks in LDAP and SQL ---- */

struct recheck_request {
	char account[ACCOUNT_ID_LENGTH + 1];
	uint64_t until_s;
};

static void store_recheck_request(struct registry_txn *t, const void *item)
{
	const struct recheck_request *r = item;
	const struct bytes id = bytes_of(r->account);
	struct account a;

	if (account_by_id(t, id, &a) && a.state != ACCOUNT_DELETED &&
	    json_get_number(registry_get(t, RECHECK_RECORDS, id), "until") < r->until_s)
		registry_set_number(registry_edit(t, RECHECK_RECORDS, id), "until", r->until_s + RECHECK_SLACK_S);
}

struct runner_job recheck_requests_job = {
	.name = "recheck-requests",
	.processes = RUNS_IN_BACKEND | RUNS_IN_FRONTEND | RUNS_IN_LOGIN,
	.write_item = store_recheck_request,
	.max_items = MAX_RECHECK_REQUESTS,
	.keeps_retry_pause = true,
};

void permit_request_rechecks(struct registry_txn *t, const struct account *a, uint64_t until_s)
{
	struct recheck_request r;

	if (json_get_text(a->record, "source")[0] == '\0' ||
	    json_get_number(registry_peek(t, RECHECK_RECORDS, bytes_of(a->id)), "until") >= until_s)
		return;
	memset(&r, 0, sizeof(r)); /* items are compared as bytes */
	r.until_s = (until_s / RECHECK_STEP_S + 1) * RECHECK_STEP_S;
	(void)snprintf(r.account, sizeof(r.account), "%s", a->id);
	runner_add_item(&recheck_requests_job, bytes_make(&r, sizeof(r)));
}
