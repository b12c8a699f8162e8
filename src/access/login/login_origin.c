/* login_origin.c - refuses privileged accounts that come from the wrong place.
 *
 * The decision uses only the name, and is made at the step that carries the secret, before anything has checked that
 * secret. A right password therefore gets the same answer as a wrong one, after the same time and with the same effect
 * on later attempts, and SCRAM never sends the server's signature. */
#include "login_origin.h"

#include "account_login.h"
#include "admin_role.h"
#include "login_door.h"
#include "login_private.h"
#include "network_list.h"
#include "policy.h"
#include "registry.h"
#include "unlisted_daemons.h"
#include "user_name.h"

static bool is_own_account(const struct config *c, const char *key, struct bytes name)
{
	return config_is_set(c, key) && user_name_same(c, bytes_of(config_string(c, key)), name);
}

/* A domain's administrator is a customer, whose networks the operator does not know. */
static bool has_cluster_rights(const struct login_service *s, struct bytes name)
{
	return (login_is_special(s, name) && !auth_only_administers_domain(s->config, name)) ||
	       is_own_account(s->config, "mupdate_authname", name) || is_own_account(s->config, "proxy_authname", name);
}

static bool needs_listed_network(const struct login_service *s, struct bytes name, bool is_console)
{
	return has_cluster_rights(s, name) || user_name_is_listed(s->config, "privileged_accounts", name) ||
	       (is_console && admin_role_is_held(s->config, name));
}

bool login_origin_allows(const struct login_service *s, struct bytes name, const char *peer, bool is_proxied,
                         bool is_console, struct fault *why)
{
	return !network_list_is_set(s->config, PRIVILEGED_NETWORKS) || !needs_listed_network(s, name, is_console) ||
	       network_list_has(s->config, PRIVILEGED_NETWORKS, peer, is_proxied) ||
	       fault_set(why, FAULT_CLIENT, "the address is not in privileged_networks");
}

/* Append the name that RESPONSE is meant to prove. SCRAM and LOGIN have sent it in an earlier step. */
static void find_claimed_name(const struct login *l, struct bytes response, struct buffer *name)
{
	if (bytes_has_word(BYTES_LIT("PLAIN EXTERNAL " SASL_TICKET), bytes_of(sasl_server_mechanism(l->sasl))))
		sasl_server_peek_authcid(l->sasl, response, name);
	else
		buffer_add(name, sasl_server_authcid(l->sasl));
}

/* Trusted webmail that acts for a user has named the user's address, but the password is its own. */
static bool is_webmail_for_user(const struct login *l, struct bytes name, struct bytes response)
{
	const struct config *c = l->service->config;
	struct buffer by = { 0 }, as = { 0 };
	bool is_for_user;

	if (!l->is_from_webmail || !auth_is_proxy(c, name) || auth_is_admin(c, name) ||
	    is_own_account(c, "proxy_authname", name))
		return false;
	buffer_add(&by, sasl_server_authcid(l->sasl));
	buffer_add(&as, sasl_server_authzid(l->sasl));
	if (by.n == 0)
		sasl_server_peek_names(l->sasl, response, &by, &as);
	is_for_user = !user_name_same(c, buffer_bytes(&by), buffer_bytes(&as));
	buffer_fini(&by);
	buffer_fini(&as);
	return is_for_user;
}

/* The mechanism reads RESPONSE only so that the log has the name. */
static enum login_result refuse_unchecked(struct login *l, struct bytes response, enum login_reason reason,
                                          const struct fault *why)
{
	struct buffer unsent = { 0 };

	if (sasl_server_authcid(l->sasl).n == 0)
		(void)sasl_server_step(l->sasl, true, response, &unsent, &(struct fault){ 0 });
	buffer_fini(&unsent);
	return why->kind == FAULT_CLIENT ? login_refuse(l, reason, why) : login_unavailable(l, why);
}

/* Strangers try such names at the users' ports all day, which is no matter for the status. */
static bool looks_like_daemon(const struct login *l, struct bytes name)
{
	return (l->class->daemons != LOGIN_NO_DAEMONS || l->class->is_for_delivery) &&
	       has_cluster_rights(l->service, name) && !auth_is_admin(l->service->config, name);
}

static bool admits_from_network(struct login *l, struct bytes name, struct bytes response, loop_fn *retry,
                                enum login_result *result_r)
{
	const struct login_service *s = l->service;
	const bool is_console = l->class->audience == LOGIN_FOR_CONSOLE;
	struct fault why;

	if (!needs_listed_network(s, name, is_console) || is_webmail_for_user(l, name, response))
		return true;
	if (network_list_is_pending(s->config, PRIVILEGED_NETWORKS, login_peer(l), login_is_proxied(l))) {
		l->has_response = true;
		buffer_add(&l->response, response);
		login_wait(l, LOGIN_HELD, retry, NETWORK_LIST_POLL_MS);
		*result_r = LOGIN_WAITS;
		return false;
	}
	if (login_origin_allows(s, name, login_peer(l), login_is_proxied(l), is_console, &why))
		return true;
	if (looks_like_daemon(l, name))
		unlisted_daemon_note(l->conn, name);
	*result_r = refuse_unchecked(l, response, REASON_NETWORK, &why);
	return false;
}

static bool check_privileged_inbox(const struct config *c, struct bytes name, struct fault *why)
{
	struct registry_txn *t = registry_read();
	struct account a;
	const bool has_inbox = login_account_find(t, c, name, &a) && a.state != ACCOUNT_EMPTY;
	const bool is_certain = has_inbox || registry_is_certain(t, REGISTRY_TO_REFUSE);

	registry_end(&t);
	if (!is_certain)
		return fault_set(why, FAULT_TRANSIENT, "this daemon's copy of the accounts is behind");
	return has_inbox || fault_set(why, FAULT_CLIENT, "this privileged account has no INBOX");
}

static bool is_at_users_http_port(const struct login *l)
{
	return l->class->audience == LOGIN_FOR_ACCOUNT_PAGE || l->class->audience == LOGIN_FOR_INBOX_OWNERS;
}

/* These accounts would be refused after the login, which would confirm their password. */
static bool admits_at_port(struct login *l, struct bytes name, struct bytes response, enum login_result *result_r)
{
	const struct config *c = l->service->config;
	struct fault why;

	if (!login_door_admits_name(l, name, &why)) {
		*result_r = refuse_unchecked(l, response, REASON_AUTHORIZATION, &why);
		return false;
	}
	if (!is_at_users_http_port(l) || !auth_is_privileged(c, name) || auth_only_administers_domain(c, name))
		return true;
	if (l->class->audience == LOGIN_FOR_ACCOUNT_PAGE)
		(void)fault_set(&why, FAULT_CLIENT, "this port is for users; administrators use api_listen");
	else if (check_privileged_inbox(c, name, &why))
		return true;
	*result_r = refuse_unchecked(l, response, REASON_AUTHORIZATION, &why);
	return false;
}

bool login_origin_admits(struct login *l, struct bytes response, loop_fn *retry, enum login_result *result_r)
{
	const bool has_networks = network_list_is_set(l->service->config, PRIVILEGED_NETWORKS);
	struct buffer name = { 0 };
	bool admits;

	if (!has_networks && !is_at_users_http_port(l) && !config_switch(l->service->config, "strict_logins") &&
	    !config_switch(l->service->config, "restrict_backends"))
		return true;
	find_claimed_name(l, response, &name);
	admits = name.n == 0 ||
	         ((!has_networks || admits_from_network(l, buffer_bytes(&name), response, retry, result_r)) &&
	          admits_at_port(l, buffer_bytes(&name), response, result_r));
	buffer_fini(&name);
	return admits;
}

bool login_origin_confirm(const struct login *l, struct bytes authcid, struct fault *why)
{
	return login_origin_allows(l->service, authcid, login_peer(l), login_is_proxied(l),
	                           l->class->audience == LOGIN_FOR_CONSOLE, why) ||
	       is_webmail_for_user(l, authcid, BYTES_NONE);
}
