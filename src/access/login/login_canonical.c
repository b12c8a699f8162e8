/* login_canonical.c - the rules for names from LDAP. The lookups and their cache are in the groups layer. */
#include "login_canonical.h"

#include <openssl/crypto.h>
#include <stdlib.h>

#include "alloc.h"
#include "chars.h"
#include "clock.h"
#include "login_admins.h"
#include "login_cluster.h"
#include "login_private.h"
#include "names.h"
#include "policy.h"
#include "user_name.h"

#define MAX_POLL_MS 100

enum name_use {
	NAME_FOR_PASSWORD, /* the password of the canonical name is checked afterwards */
	NAME_PROVEN,       /* by a token or a certificate, or given by a client that has logged in */
	NAME_OF_ANYBODY,   /* the same, and LDAP need not know it */
};

struct login_canonical {
	struct buffer given, name; /* the authentication id; NAME is empty unless LDAP has replaced it */
	enum canonical_result result;
	struct fault why;
	uint64_t waits_since_ms; /* 0: no lookup is pending */
};

static bool looks_names_up(const struct login *l)
{
	return l->class->has_mailboxes && groups_have_canonical_names(l->service->groups);
}

static bool is_in_users_file(const struct login_service *s, struct bytes name)
{
	struct users_key key;
	const bool is_in = users_lookup(s->users, name, &key);

	OPENSSL_cleanse(&key, sizeof(key));
	return is_in;
}

static bool is_local_account(const struct login_service *s, struct bytes name)
{
	return is_in_users_file(s, name) || login_cluster_has_password(s, name);
}

static bool is_usable_name(struct bytes name)
{
	return !chars_have_control(name) && name.n <= USERS_NAME_MAX && !user_name_is_acl_keyword(name);
}

/* The wait is long enough for one server to time out and the next one to answer. */
static enum canonical_result keep_waiting(const struct login_service *s, uint64_t waited_ms, struct fault *why)
{
	if (waited_ms < config_number(s->config, "ldap_timeout") * 1000 + s->timeout_ms)
		return CANONICAL_WAITS;
	(void)fault_set(why, FAULT_TRANSIENT, "cannot look the name up in LDAP: no answer in time");
	(void)fault_set_cause(why, CAUSE_LOOKUP);
	return CANONICAL_UNAVAILABLE;
}

static bool check_found_name(const struct login_service *s, struct bytes name, struct fault *why)
{
	if (!is_usable_name(name))
		return fault_set(why, FAULT_CLIENT, "the value of ldap_user_attribute cannot be a user's name");
	/* Users can often edit their own entries. */
	return !login_is_special(s, name) ||
	       fault_set(why, FAULT_CLIENT, "%.*s has special rights, and must log in by that name", BYTES_FMT(name));
}

/* NAME_R is empty unless GIVEN is to be replaced. */
static enum canonical_result look_name_up(const struct login_service *s, struct bytes given, enum name_use use,
                                          uint64_t waited_ms, struct buffer *name_r, struct fault *why)
{
	const struct config *c = s->config;

	if (login_is_special(s, given))
		return CANONICAL_DONE;
	switch (groups_canonical_name(s->groups, user_name_short(c, given), use != NAME_FOR_PASSWORD, name_r, why)) {
	case GROUPS_NAME_PENDING:
		return keep_waiting(s, waited_ms, why);
	case GROUPS_NAME_UNAVAILABLE:
		(void)fault_context(why, "cannot look the name up in LDAP");
		(void)fault_set_cause(why, CAUSE_LOOKUP);
		return CANONICAL_UNAVAILABLE;
	case GROUPS_NAME_FOUND:
		if (check_found_name(s, buffer_bytes(name_r), why))
			return CANONICAL_DONE;
		break;
	case GROUPS_NAME_NONE:
		if (use == NAME_OF_ANYBODY || is_local_account(s, given))
			return CANONICAL_DONE;
		(void)fault_set(why, FAULT_CLIENT, "ldap_filter finds no entry with ldap_user_attribute for %.*s",
		                BYTES_FMT(given));
		break;
	case GROUPS_NAME_AMBIGUOUS:
		(void)fault_set(why, FAULT_CLIENT, "LDAP has several entries or canonical names for %.*s",
		                BYTES_FMT(given));
		break;
	}
	buffer_clear(name_r);
	return CANONICAL_REFUSED;
}

enum canonical_result login_canonical_user(const struct login_service *s, struct bytes given, uint64_t waited_ms,
                                           struct buffer *name_r, struct fault *why)
{
	return groups_have_canonical_names(s->groups) ? look_name_up(s, given, NAME_OF_ANYBODY, waited_ms, name_r, why)
	                                              : CANONICAL_DONE;
}

static enum canonical_result resolve_name(struct login *l, struct bytes given, enum name_use use, struct buffer *name_r,
                                          struct fault *why)
{
	const uint64_t now = clock_mono_ms();
	const uint64_t since_ms = l->canonical->waits_since_ms != 0 ? l->canonical->waits_since_ms : now;
	const enum canonical_result result = look_name_up(l->service, given, use, now - since_ms, name_r, why);

	l->canonical->waits_since_ms = result == CANONICAL_WAITS ? since_ms : 0;
	return result;
}

/* GIVEN counts at the first call only. */
static enum canonical_result resolve_authcid(struct login *l, struct bytes given, enum name_use use, struct fault *why)
{
	struct login_canonical *c = l->canonical;

	if (c == NULL) {
		c = l->canonical = must_calloc(1, sizeof(*c));
		c->result = CANONICAL_WAITS;
		buffer_add(&c->given, given);
	}
	if (c->result == CANONICAL_WAITS)
		c->result = resolve_name(l, buffer_bytes(&c->given), use, &c->name, &c->why);
	*why = c->why;
	return c->result;
}

enum canonical_result login_canonical_before_step(struct login *l, struct bytes response, struct fault *why)
{
	const bool is_certified = bytes_equal_str(bytes_of(sasl_server_mechanism(l->sasl)), "EXTERNAL");
	enum canonical_result result = CANONICAL_DONE;
	struct buffer given = { 0 };

	if (!looks_names_up(l) || sasl_server_authcid(l->sasl).n > 0)
		return CANONICAL_DONE;
	if (l->canonical == NULL)
		sasl_server_peek_authcid(l->sasl, response, &given);
	if (l->canonical != NULL || given.n > 0)
		result = resolve_authcid(l, buffer_bytes(&given), is_certified ? NAME_PROVEN : NAME_FOR_PASSWORD, why);
	buffer_fini(&given);
	return result == CANONICAL_REFUSED ? CANONICAL_DONE : result;
}

/* Replace an international domain in NAME with its ASCII form if the password is kept under that. Other sources of
 * logins get the name as it was given. */
static void spell_login_domain(const struct login_service *s, const struct names *n, struct buffer *name)
{
	struct buffer ascii = { 0 };

	if (bytes_is_ascii(user_name_domain(s->config, buffer_bytes(name))))
		return;
	buffer_add(&ascii, buffer_bytes(name));
	names_spell_domain(n, &ascii);
	if (login_cluster_has_password(s, buffer_bytes(&ascii)) ||
	    (is_in_users_file(s, buffer_bytes(&ascii)) && !is_in_users_file(s, buffer_bytes(name)))) {
		buffer_clear(name);
		buffer_add(name, buffer_bytes(&ascii));
	}
	buffer_fini(&ascii);
}

void login_canonical_spell(void *arg, struct bytes name, struct buffer *to)
{
	const struct login *l = arg;
	const struct login_canonical *c = l->canonical;
	struct buffer login = { 0 };
	struct names n;

	if (c != NULL && c->name.n > 0 && user_name_same(l->service->config, name, buffer_bytes(&c->given)))
		name = buffer_bytes(&c->name);
	n = names_of(l->service->config, name, false);
	n.source = l->service->mailboxes;
	buffer_add(&login, name);
	spell_login_domain(l->service, &n, &login);
	names_spell_user(&n, buffer_bytes(&login), to);
	buffer_fini(&login);
}

static void replace_name(struct login *l, struct buffer *name, const struct buffer *with)
{
	if (with->n == 0)
		return;
	buffer_clear(name);
	login_canonical_spell(l, buffer_bytes(with), name);
}

static enum canonical_result replace_names(struct login *l, struct buffer *authcid, struct buffer *authzid,
                                           struct fault *why)
{
	const struct config *c = l->service->config;
	enum canonical_result result = resolve_authcid(l, buffer_bytes(authcid), NAME_PROVEN, why);
	struct buffer name = { 0 };

	if (result != CANONICAL_DONE)
		return result;
	replace_name(l, authcid, &l->canonical->name);
	if (user_name_same(c, buffer_bytes(authzid), login_canonical_given(l)))
		replace_name(l, authzid, authcid);
	/* A frontend has looked its user up already. A second lookup might give another answer. */
	if (user_name_same(c, buffer_bytes(authzid), buffer_bytes(authcid)) ||
	    (l->class->daemons != LOGIN_NO_DAEMONS && auth_is_daemon(c, buffer_bytes(authcid))))
		return CANONICAL_DONE;
	result = resolve_name(l, buffer_bytes(authzid),
	                      login_is_any_admin(c, buffer_bytes(authcid)) ? NAME_OF_ANYBODY : NAME_PROVEN, &name, why);
	replace_name(l, authzid, &name);
	buffer_fini(&name);
	return result;
}

enum canonical_result login_canonical_after_proof(struct login *l, bool is_token, struct buffer *authcid,
                                                  struct buffer *authzid, struct fault *why)
{
	const struct bytes given = sasl_server_authzid(l->sasl);

	buffer_add(authcid, sasl_server_authcid(l->sasl));
	if (is_token)
		login_canonical_spell(l, oauth_user_of(l->service->oauth, given), authzid);
	else
		buffer_add(authzid, given);
	if (!looks_names_up(l))
		return CANONICAL_DONE;
	/* LDAP gets any other name with oauth_username_domain: it may know the address, but not its local part. */
	if (!user_name_same(l->service->config, buffer_bytes(authzid), buffer_bytes(authcid))) {
		buffer_clear(authzid);
		buffer_add(authzid, given);
	}
	return replace_names(l, authcid, authzid, why);
}

uint64_t login_canonical_poll_ms(const struct login *l)
{
	const uint64_t ms = 1 + (clock_mono_ms() - l->canonical->waits_since_ms) / 4;

	return ms < MAX_POLL_MS ? ms : MAX_POLL_MS;
}

struct bytes login_canonical_given(const struct login *l)
{
	return l->canonical == NULL ? BYTES_NONE : buffer_bytes(&l->canonical->given);
}

void login_canonical_free(struct login *l)
{
	if (l->canonical == NULL)
		return;
	buffer_fini(&l->canonical->given);
	buffer_fini(&l->canonical->name);
	free(l->canonical);
	l->canonical = NULL;
}
