/* login_accept.c - a client has proved who it is: whether it may log in, and as whom. */
#include <stdlib.h>
#include <sys/param.h>

#include "alloc.h"
#include "clock.h"
#include "fair_load.h"
#include "log.h"
#include "login_admins.h"
#include "login_canonical.h"
#include "login_cluster.h"
#include "login_device.h"
#include "login_door.h"
#include "login_factor.h"
#include "login_fetch.h"
#include "login_guess.h"
#include "login_limits.h"
#include "login_origin.h"
#include "login_outcome.h"
#include "login_permit.h"
#include "login_private.h"
#include "login_source.h"
#include "names.h"
#include "net_address.h"
#include "policy.h"
#include "user_name.h"

#define GROUPS_PATIENCE_MS 3000
#define GROUPS_LOOK_MS 5

/* Whether the client, whose identity is set, is another host's daemon that speaks in the clear and may not. */
static bool is_daemon_in_clear(const struct login *l)
{
	bool is_daemon = l->class->daemons == LOGIN_DAEMONS_ARE_ALL ||
	                 (l->class->daemons == LOGIN_DAEMONS_ARE_PROXIES && l->identity->is_proxy);

	return is_daemon && !auth_may_link(l->service->config, conn_is_tls(l->conn), conn_is_loopback(l->conn));
}

/* It is no failure of the address: the account is right, the configuration is not. */
static enum login_result refuse_in_clear(struct login *l)
{
	log_event(
		LOG_ERROR, "login.daemon.in_clear", LOG_STR("protocol", l->class->protocol),
		LOG_STR("peer", login_peer(l)), LOG_STR("account", l->identity->authcid),
		LOG_STR("why",
	                "it does not use TLS: set tls_server_cert and tls_server_key here and tls_client_ca_file there, or "
	                "allowplaintext_daemons on a network that is trusted"));
	identity_fini(l->identity);
	login_end_attempt(l);
	return LOGIN_NEEDS_TLS;
}

/* Whether AUTHCID may act as AUTHZID on this port. */
static bool may_be(const struct login *l, struct bytes authcid, struct bytes authzid, struct fault *why)
{
	const struct config *cfg = l->service->config;
	const struct names names = names_of(cfg, authzid, false);

	if (auth_needs_tickets(cfg, authcid) && !login_admit_frontend(l, authcid, authzid, why))
		return false;
	if (l->class->takes_any_authzid)
		return true;
	if (!l->proof.is_ticket && !login_may_act_as(cfg, authcid, authzid))
		return fault_set(why, FAULT_CLIENT, "may not act as %.*s", BYTES_FMT(authzid));
	/* A backend has to believe its frontends, which have looked at the administrator's own password. Who speaks for
	 * users elsewhere, such as webmail, is no administrator. The frontends' own account runs the API's commands. */
	if (l->class->daemons == LOGIN_NO_DAEMONS && !user_name_same(cfg, authcid, authzid) &&
	    !auth_is_admin(cfg, authcid) && login_is_any_admin(cfg, authzid) &&
	    !user_name_same(cfg, authcid, bytes_of(config_string(cfg, "proxy_authname"))))
		return fault_set(why, FAULT_CLIENT, "may not act as the administrator %.*s", BYTES_FMT(authzid));
	if (!l->class->has_mailboxes)
		return true;
	if (auth_only_delivers(cfg, authcid) || auth_only_delivers(cfg, authzid))
		return fault_set(why, FAULT_CLIENT, "one of lmtp_admins may only deliver mail");
	if (!auth_is_privileged(cfg, authcid) && names_is_encoded(authcid))
		return fault_set(why, FAULT_CLIENT, "the user's name is another user's in modified UTF-7");
	return auth_is_privileged(cfg, authzid) || names_check_new_user(&names, authzid, why);
}

/* The name under which AUTHZID has his mailboxes; the caller frees it. */
static char *stored_name(const struct login *l, struct bytes authzid)
{
	struct names n = names_of(l->service->config, authzid, false);
	struct buffer stored = { 0 };
	char *name;

	if (!l->class->has_mailboxes || names_is_mutf7(authzid) || auth_is_privileged(n.config, authzid))
		return bytes_to_str(authzid);
	n.source = l->service->mailboxes;
	names_stored_user(&n, authzid, &stored);
	name = bytes_to_str(buffer_bytes(&stored));
	buffer_fini(&stored);
	return name;
}

static bool has_known_groups(const struct login *l)
{
	struct buffer login = { 0 };
	bool has = groups_are_known(l->service->groups, names_decode_user(bytes_of(l->identity->user), &login));

	buffer_fini(&login);
	return has;
}

static void look_for_groups(void *arg)
{
	struct login *l = arg;

	if (!has_known_groups(l) && clock_mono_ms() < l->groups_until_ms) {
		login_wait(l, LOGIN_LOOKING_UP, look_for_groups, GROUPS_LOOK_MS);
		return;
	}
	login_end_attempt(l);
	if (login_permit_was_revoked(l->service, l->identity->permit)) {
		identity_fini(l->identity);
		login_report(l, LOGIN_REFUSED);
		return;
	}
	login_report(l, LOGIN_OK);
}

/* Somebody's rights depend on his groups, which are asked for when he comes for the first time: he waits for them, but
 * not for long. */
static enum login_result let_in(struct login *l)
{
	struct bytes user = bytes_of(l->identity->user);

	if (l->class->takes_any_authzid || login_is_privileged(l->service, user) || has_known_groups(l)) {
		login_end_attempt(l);
		return LOGIN_OK;
	}
	l->groups_until_ms = clock_mono_ms() + GROUPS_PATIENCE_MS;
	login_wait(l, LOGIN_LOOKING_UP, look_for_groups, GROUPS_LOOK_MS);
	return LOGIN_WAITS;
}

/* The patience for the groups begins at the end of the delay. */
static void yield_to_other_domains(void *arg)
{
	struct login *l = arg;
	const uint64_t now = clock_mono_ms(), due = l->groups_until_ms - GROUPS_PATIENCE_MS;
	const uint64_t others_ms = fair_load_others_wait_ms(fair_domain_of(fair_key(bytes_of(l->identity->authcid))));

	if (now < due && others_ms > 0)
		login_wait(l, LOGIN_LOOKING_UP, yield_to_other_domains, MIN(due - now, others_ms));
	else
		look_for_groups(l);
}

/* At a frontend, the users of a domain that logs in too often are delayed while another domain waits. */
static enum login_result let_in_at_fair_pace(struct login *l)
{
	const struct bytes name = bytes_of(l->identity->authcid);
	const bool is_paced = l->class->has_mailboxes && l->class->daemons == LOGIN_NO_DAEMONS &&
	                      !login_is_privileged(l->service, name);
	const uint64_t delay_ms = is_paced ? fair_load_pace_login(fair_domain_of(fair_key(name))) : 0;

	if (delay_ms == 0)
		return let_in(l);
	login_end_attempt(l);
	l->groups_until_ms = clock_mono_ms() + delay_ms + GROUPS_PATIENCE_MS;
	login_wait(l, LOGIN_LOOKING_UP, yield_to_other_domains, 0);
	return LOGIN_WAITS;
}

static const char *source_name(const struct login *l)
{
	if (login_uses_token(l))
		return "oauth";
	return l->proof.source != NULL ? l->proof.source : "certificate";
}

/* Privileged accounts are logged only where they read mail as clients do, which is at a frontend. */
static void log_login(const struct login *l)
{
	const struct identity *id = l->identity;

	if (!l->service->logs_logins || (login_is_privileged(l->service, bytes_of(id->authcid)) &&
	                                 (!l->class->has_mailboxes || l->class->daemons != LOGIN_NO_DAEMONS)))
		return;
	log_set_deferred(true);
	log_event(LOG_INFO, "login.attempt.accepted", LOG_STR("protocol", l->class->protocol),
	          LOG_U64("conn", login_conn_id(l)), LOG_BYTES("address", net_address_host(bytes_of(login_peer(l)))),
	          LOG_STR("user", id->user), LOG_STR("mechanism", login_mechanism_name(l)),
	          LOG_STR("source", source_name(l)), LOG_STR("app_password", l->proof.app_password),
	          LOG_STR("admin", user_name_same(l->service->config, bytes_of(id->user), bytes_of(id->authcid))
	                                   ? ""
	                                   : id->authcid));
	log_set_deferred(false);
}

/* Set the identity's names and permit. The permit is issued first, so a concurrent change either refuses the login or
 * revokes it. */
static bool admit_identity(struct login *l, struct bytes authcid, struct bytes authzid, struct fault *why)
{
	struct identity *id = l->identity;
	char *holder = bytes_equal(authcid, authzid) ? NULL : stored_name(l, authcid);

	identity_fini(id);
	id->user = stored_name(l, authzid);
	id->authcid = bytes_to_str(authcid);
	id->permit = login_permit_issue(l, id->authcid, holder != NULL ? holder : id->user, id->user);
	free(holder);
	if (login_permit_is_current(l, why) && login_cluster_admit(l, authcid, authzid, why))
		return true;
	identity_fini(id);
	return why->kind == FAULT_TRANSIENT ? fault_set_cause(why, CAUSE_DIRECTORY) : false;
}

static void note_accepted_login(struct login *l)
{
	if (l->identity->is_proxy) {
		conn_mark_daemon(l->conn);
		if (!l->is_from_webmail) /* otherwise the address is a user's */
			throttle_trust(l->service->throttle, &l->address, clock_mono_ms());
	}
	l->accepted = l->given;
	if (l->forward != NULL)
		return;
	atomic_fetch_add(&l->service->accepted, 1);
	log_login(l);
}

/* The session is the frontend's, which applies its limits. */
static enum login_result accept_relayed(struct login *l)
{
	if (!login_is_repeated(l))
		note_accepted_login(l);
	login_end_attempt(l);
	return LOGIN_OK;
}

enum login_result login_begin_session(struct login *l)
{
	struct identity *id = l->identity;
	struct fault why = { 0 };

	if (l->class->may != NULL && !l->class->may(l->arg, &why)) {
		identity_fini(id);
		return login_refuse(l, REASON_AUTHORIZATION, &why);
	}
	login_outcome_note(l, NULL);
	if (l->forward == NULL)
		login_guess_accept(l);
	if (l->relayed != NULL)
		return accept_relayed(l);
	if (login_is_repeated(l))
		return let_in(l);
	if (!login_limits_accept(l)) {
		identity_fini(id);
		l->cause = CAUSE_USER_LIMIT;
		login_end_attempt(l);
		return LOGIN_TOO_MANY;
	}
	note_accepted_login(l);
	id->stay = login_stay_begin(l);
	login_permit_watch(l);
	return let_in_at_fair_pace(l);
}

/* AUTHCID has proved itself: may it be AUTHZID? */
static enum login_result accept_as(struct login *l, struct bytes authcid, struct bytes authzid)
{
	const struct config *cfg = l->service->config;
	struct identity *id = l->identity;
	struct fault why = { 0 };

	if (login_uses_token(l) && login_is_privileged(l->service, authcid)) {
		(void)fault_set(&why, FAULT_CLIENT, "an administrator or a daemon, for whom no token is taken");
		return login_refuse(l, REASON_AUTHORIZATION, &why);
	}
	/* A separate account admin@DEFAULTDOMAIN, with its own password, must not get the rights of the account admin.
	 */
	if (auth_is_listed_in_other_form(cfg, authcid) && users_has_both_forms(l->service->users, authcid)) {
		(void)fault_set(&why, FAULT_CLIENT,
		                "users_file has this name with and without defaultdomain, and the other account has "
		                "special rights: rename one of them");
		return login_refuse(l, REASON_AUTHORIZATION, &why);
	}
	authcid = user_name_short(cfg, authcid);
	if (!login_factor_admit(l, authcid, &why))
		return why.kind == FAULT_CLIENT ? login_refuse(l, REASON_CREDENTIALS, &why)
		                                : login_unavailable(l, &why);
	if (!l->class->takes_any_authzid)
		authzid = user_name_short(cfg, authzid);
	/* A password has been checked by now, so it must slow its address as a wrong one does. */
	if (!login_origin_confirm(l, authcid, &why))
		return login_refuse(l, login_uses_token(l) ? REASON_NETWORK : REASON_AUTHORIZATION, &why);
	if (!login_door_admits_proof(l, authcid, authzid, &why) || !may_be(l, authcid, authzid, &why))
		return login_refuse(l, REASON_AUTHORIZATION, &why);
	if (!admit_identity(l, authcid, authzid, &why))
		return why.kind == FAULT_CLIENT ? login_refuse(l, REASON_AUTHORIZATION, &why)
		                                : login_unavailable(l, &why);
	if (l->class->has_mailboxes && l->class->daemons == LOGIN_NO_DAEMONS)
		id->account = login_cluster_account(l, authzid);
	id->is_admin = auth_is_admin(cfg, authzid);
	id->is_proxy = auth_is_proxy(cfg, authcid) || auth_needs_tickets(cfg, authcid);
	id->is_restricted = l->proof.only_creates_inbox || auth_needs_tickets(cfg, bytes_of(id->user));
	id->lacks_role = l->proof.withholds_role;
	id->suits_jmap = (login_uses_token(l) || (l->proof.source != NULL && auth_takes_passwords(cfg, true))) &&
	                 !l->proof.excludes_jmap && !auth_is_privileged(cfg, authcid) &&
	                 user_name_same(cfg, authcid, authzid);
	return is_daemon_in_clear(l) ? refuse_in_clear(l) : login_begin_session(l);
}

static void accept_again(void *arg);

static enum canonical_result fetch_users(struct login *l, struct bytes authcid, struct bytes authzid, struct fault *why)
{
	const enum canonical_result result = login_fetch_users(l, authcid, authzid, why);

	if (result == CANONICAL_WAITS)
		login_wait(l, LOGIN_LOOKING_UP, accept_again, l->fetch.delay_ms);
	return result;
}

/* After CANONICAL_WAITS, login_accept() is called again. */
static enum canonical_result find_names(struct login *l, struct buffer *by, struct buffer *as, struct fault *why)
{
	enum canonical_result result = fetch_users(l, sasl_server_authcid(l->sasl), BYTES_NONE, why);

	if (result != CANONICAL_DONE)
		return result;
	result = login_canonical_after_proof(l, login_uses_token(l), by, as, why);
	if (result == CANONICAL_WAITS)
		login_wait(l, LOGIN_LOOKING_UP, accept_again, login_canonical_poll_ms(l));
	else if (result == CANONICAL_DONE)
		result = login_source_after_proof(l, by, as, why);
	return result == CANONICAL_DONE ? fetch_users(l, buffer_bytes(by), buffer_bytes(as), why) : result;
}

/* The exchange is over and right. */
enum login_result login_accept(struct login *l)
{
	struct buffer by = { 0 }, as = { 0 };
	struct fault why = { 0 };
	enum login_result result = LOGIN_WAITS;

	if (login_is_of_device(l))
		return login_device_accept(l);
	switch (find_names(l, &by, &as, &why)) {
	case CANONICAL_WAITS:
		break;
	case CANONICAL_UNAVAILABLE:
		result = login_unavailable(l, &why);
		break;
	case CANONICAL_REFUSED:
		result = login_refuse(l, REASON_AUTHORIZATION, &why);
		break;
	case CANONICAL_DONE:
		result = accept_as(l, buffer_bytes(&by), buffer_bytes(&as));
		break;
	}
	buffer_fini(&by);
	buffer_fini(&as);
	return result;
}

static void accept_again(void *arg)
{
	login_report(arg, login_accept(arg));
}
