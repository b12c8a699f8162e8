/* login.c - one client's exchange: held, stepped, asked about, answered.
 *
 * Phases: IDLE; HELD until the gate lets the attempt in and its name is canonical; EXCHANGE while the client has to
 * answer; CHECKING while somebody is asked; LOOKING_UP while names or groups are looked up for a client that has proved
 * itself; PENALTY while the refusal is held back. What can go wrong: the client goes at any moment (login_fini());
 * nobody can be asked (UNAVAILABLE, which is no failure of the client's); too many attempts of one address wait
 * (UNAVAILABLE, and the connection ends). */
#include "login.h"

#include <openssl/evp.h>
#include <openssl/hmac.h>
#include <stdlib.h>
#include <string.h>

#include "base64.h"
#include "clock.h"
#include "log.h"
#include "login_canonical.h"
#include "login_limits.h"
#include "login_private.h"
#include "names.h"
#include "net_address.h"
#include "policy.h"
#include "user_name.h"
#include "words.h"

#define GROUPS_PATIENCE_MS 3000
#define GROUPS_LOOK_MS 5

static const char *const reasons[REASON_COUNT] = {
	[REASON_CREDENTIALS] = "credentials",
	[REASON_TOKEN] = "token",
	[REASON_EXPIRED] = "expired",
	[REASON_SCOPE] = "scope",
	[REASON_AUTHORIZATION] = "authorization",
	[REASON_MALFORMED] = "malformed",
};

static enum login_result handle(struct login *l, enum sasl_result result, struct buffer *out, struct fault *why);

void identity_fini(struct identity *id)
{
	login_stay_end(&id->stay);
	free(id->user);
	free(id->authcid);
	*id = (struct identity){ 0 };
}

static void wipe(struct buffer *b)
{
	if (b->p != NULL)
		explicit_bzero(b->p, b->n);
	buffer_fini(b);
}

void login_init(struct login *l, const struct login_class *class, struct login_service *service, struct conn *conn,
                struct identity *identity, void *arg)
{
	l->class = class;
	l->service = service;
	l->conn = conn;
	l->identity = identity;
	l->arg = arg;
	l->address = (conn_is_proxied(conn) ? throttle_address_told : throttle_address_of)(service->throttle,
	                                                                                   conn_peer(conn));
	login_limits_begin(l);
}

/* The attempt is over, whatever came of it. */
static void end_attempt(struct login *l)
{
	login_check_drop(l);
	login_canonical_free(l);
	timer_free(&l->timer);
	sasl_server_free(&l->sasl);
	wipe(&l->response);
	buffer_fini(&l->challenge);
	buffer_fini(&l->exporter);
	buffer_fini(&l->end_point);
	buffer_fini(&l->unique);
	buffer_fini(&l->certificate);
	if (l->is_inside)
		throttle_leave(l->service->throttle, &l->address);
	l->is_inside = l->has_spoken_last = false;
	l->phase = LOGIN_IDLE;
}

void login_fini(struct login *l)
{
	end_attempt(l);
	timer_free(&l->deadline);
	buffer_fini(&l->success);
}

struct buffer login_take_success_data(struct login *l)
{
	const struct buffer data = l->success;

	l->success = (struct buffer){ 0 };
	return data;
}

bool login_is_spent(const struct login *l)
{
	return l->is_spent;
}

struct bytes login_challenge(const struct login *l)
{
	return buffer_bytes(&l->challenge);
}

/* ---- what is offered ---- */

static bool may_send_plain(const struct login *l)
{
	return auth_may_send_plain(l->service->config, conn_is_tls(l->conn), conn_is_loopback(l->conn));
}

bool login_takes_passwords(const struct login *l)
{
	return auth_takes_passwords(l->service->config, may_send_plain(l));
}

static bool certified_name(const struct login *l, struct buffer *to)
{
	return l->service->wants_certificates &&
	       conn_peer_name(l->conn, l->service->name_is_email ? CONN_NAME_EMAIL : CONN_NAME_CN, to);
}

void login_mechanisms(const struct login *l, struct buffer *to)
{
	struct buffer name = { 0 };
	const struct auth_means means = { .may_send_plain = may_send_plain(l),
		                          .has_binding = conn_ends_tls(l->conn),
		                          .has_certificate = certified_name(l, &name),
		                          .has_oauth = l->service->oauth != NULL && l->class->takes_tokens };

	auth_mechanisms(l->service->config, &means, to);
	buffer_fini(&name);
}

static bool is_offered(const struct login *l, struct bytes mechanism)
{
	struct buffer words = { 0 };
	bool is;

	login_mechanisms(l, &words);
	is = words_have(buffer_bytes(&words), mechanism);
	buffer_fini(&words);
	return is;
}

/* ---- its end ---- */

static void tell(struct login *l, enum login_result result)
{
	if (result != LOGIN_WAITS)
		l->class->done(l->arg, result);
}

static void penalty_over(void *arg)
{
	struct login *l = arg;

	end_attempt(l);
	tell(l, LOGIN_REFUSED);
}

static void wait_for(struct login *l, enum login_phase phase, loop_fn *fn, uint64_t ms)
{
	l->phase = phase;
	timer_free(&l->timer);
	l->timer = timer_new(conn_loop(l->conn), fn, l);
	timer_start(l->timer, ms, 0);
}

static const char *mechanism_of(const struct login *l)
{
	return l->is_bare ? "password" : sasl_server_mechanism(l->sasl);
}

/* Who the client is, or says it is. */
static struct bytes said_name(const struct login *l)
{
	struct bytes name = sasl_server_authcid(l->sasl);

	if (name.n == 0)
		name = login_canonical_given(l);
	return name.n > 0 ? name : sasl_server_authzid(l->sasl);
}

/* Count it and log it. The log line is one that is read by programs: docs/authentication.md. */
static void note_failure(struct login *l, enum login_reason reason, const struct fault *why)
{
	struct login_service *s = l->service;
	/* A token that the issuer did sign is nobody's guess: a hundred of them run out in any large office. */
	bool is_genuine = reason == REASON_EXPIRED || reason == REASON_SCOPE;
	unsigned there = is_genuine ? 0 : throttle_failed(s->throttle, &l->address, clock_mono_ms(), l->what);

	l->is_counted = true;
	l->failures++;
	l->is_spent = l->failures >= s->max_failures;
	atomic_fetch_add(&s->refused[reason], 1);
	log_event(LOG_INFO, "login.attempt.refused", LOG_STR("protocol", l->class->protocol),
	          LOG_U64("conn", conn_id(l->conn)),
	          LOG_BYTES("address", net_address_host(bytes_of(conn_peer(l->conn)))), LOG_BYTES("user", said_name(l)),
	          LOG_STR("mechanism", mechanism_of(l)), LOG_STR("reason", reasons[reason]),
	          LOG_U64("failures", l->failures), LOG_U64("of_address", there), LOG_FAULT(why));
}

/* Hold the answer back. Whoever waits for his refusal is not inside any more: others of his address may be looked at.
 */
static enum login_result hold_back(struct login *l)
{
	uint64_t delay = throttle_delay_ms(l->service->throttle, l->failures);

	end_attempt(l);
	if (delay == 0)
		return LOGIN_REFUSED;
	wait_for(l, LOGIN_PENALTY, penalty_over, delay);
	return LOGIN_WAITS;
}

static enum login_result refuse(struct login *l, enum login_reason reason, const struct fault *why)
{
	if (!l->is_counted)
		note_failure(l, reason, why);
	return hold_back(l);
}

static enum login_result unavailable(struct login *l, const struct fault *why)
{
	atomic_fetch_add(&l->service->unavailable, 1);
	log_event(LOG_WARNING, "login.check.unavailable", LOG_STR("protocol", l->class->protocol),
	          LOG_U64("conn", conn_id(l->conn)), LOG_BYTES("user", said_name(l)),
	          LOG_STR("mechanism", mechanism_of(l)), LOG_FAULT(why));
	end_attempt(l);
	return LOGIN_UNAVAILABLE;
}

static bool is_token_mechanism(const struct login *l)
{
	return bytes_equal_str(bytes_of(sasl_server_mechanism(l->sasl)), "OAUTHBEARER") ||
	       bytes_equal_str(bytes_of(sasl_server_mechanism(l->sasl)), "XOAUTH2");
}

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
		LOG_STR("peer", conn_peer(l->conn)), LOG_STR("account", l->identity->authcid),
		LOG_STR("why",
	                "it does not use TLS: set tls_server_cert and tls_server_key here and tls_client_ca_file there, or "
	                "allowplaintext_daemons on a network that is trusted"));
	identity_fini(l->identity);
	end_attempt(l);
	return LOGIN_NEEDS_TLS;
}

/* Whether AUTHCID may act as AUTHZID on this port. */
static bool may_be(const struct login *l, struct bytes authcid, struct bytes authzid, struct fault *why)
{
	const struct config *cfg = l->service->config;
	const struct names names = names_of(cfg, authzid, false);

	if (l->class->takes_any_authzid)
		return true;
	if (!auth_may_act_as(cfg, authcid, authzid))
		return fault_set(why, FAULT_CLIENT, "may not act as %.*s", BYTES_FMT(authzid));
	/* A backend has to believe its frontends, which have looked at the administrator's own password. Who speaks for
	 * users elsewhere, such as webmail, is no administrator. */
	if (l->class->daemons == LOGIN_NO_DAEMONS && auth_is_any_admin(cfg, authzid) && !auth_is_admin(cfg, authcid) &&
	    !user_name_same(cfg, authcid, authzid))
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
		wait_for(l, LOGIN_LOOKING_UP, look_for_groups, GROUPS_LOOK_MS);
		return;
	}
	end_attempt(l);
	tell(l, LOGIN_OK);
}

/* Somebody's rights depend on his groups, which are asked for when he comes for the first time: he waits for them, but
 * not for long. */
static enum login_result let_in(struct login *l)
{
	struct bytes user = bytes_of(l->identity->user);

	if (l->class->takes_any_authzid || login_is_privileged(l->service, user) || has_known_groups(l)) {
		end_attempt(l);
		return LOGIN_OK;
	}
	l->groups_until_ms = clock_mono_ms() + GROUPS_PATIENCE_MS;
	wait_for(l, LOGIN_LOOKING_UP, look_for_groups, GROUPS_LOOK_MS);
	return LOGIN_WAITS;
}

/* AUTHCID has proved itself: may it be AUTHZID? */
static enum login_result accept_as(struct login *l, struct bytes authcid, struct bytes authzid)
{
	const struct config *cfg = l->service->config;
	struct identity *id = l->identity;
	struct fault why = { 0 };

	if (is_token_mechanism(l) && login_is_privileged(l->service, authcid)) {
		(void)fault_set(&why, FAULT_CLIENT, "an administrator or a daemon, for whom no token is taken");
		return refuse(l, REASON_AUTHORIZATION, &why);
	}
	/* A separate account admin@DEFAULTDOMAIN, with its own password, must not get the rights of the account admin.
	 */
	if (auth_is_listed_in_other_form(cfg, authcid) && users_has_both_forms(l->service->users, authcid)) {
		(void)fault_set(&why, FAULT_CLIENT,
		                "users_file has this name with and without defaultdomain, and the other account has "
		                "special rights: rename one of them");
		return refuse(l, REASON_AUTHORIZATION, &why);
	}
	authcid = user_name_short(cfg, authcid);
	if (!l->class->takes_any_authzid)
		authzid = user_name_short(cfg, authzid);
	if (!may_be(l, authcid, authzid, &why))
		return refuse(l, REASON_AUTHORIZATION, &why);
	identity_fini(id);
	id->user = stored_name(l, authzid);
	id->authcid = bytes_to_str(authcid);
	id->is_admin = auth_is_admin(cfg, authzid);
	id->is_proxy = auth_is_proxy(cfg, authcid);
	if (is_daemon_in_clear(l))
		return refuse_in_clear(l);
	if (l->class->may != NULL && !l->class->may(l->arg, &why)) {
		identity_fini(id);
		return refuse(l, REASON_AUTHORIZATION, &why);
	}
	if (!login_limits_accept(l)) {
		identity_fini(id);
		end_attempt(l);
		return LOGIN_TOO_MANY;
	}
	if (id->is_proxy) {
		conn_mark_daemon(l->conn);
		throttle_trust(l->service->throttle, &l->address, clock_mono_ms());
	}
	atomic_fetch_add(&l->service->accepted, 1);
	id->stay = login_stay_begin(l);
	return let_in(l);
}

static void accept_again(void *arg);

/* The exchange is over and right. */
static enum login_result accept(struct login *l)
{
	struct buffer by = { 0 }, as = { 0 };
	struct fault why = { 0 };
	enum login_result result = LOGIN_WAITS;

	switch (login_canonical_after_proof(l, is_token_mechanism(l), &by, &as, &why)) {
	case CANONICAL_WAITS:
		wait_for(l, LOGIN_LOOKING_UP, accept_again, login_canonical_poll_ms(l));
		break;
	case CANONICAL_UNAVAILABLE:
		result = unavailable(l, &why);
		break;
	case CANONICAL_REFUSED:
		result = refuse(l, REASON_AUTHORIZATION, &why);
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
	tell(arg, accept(arg));
}

/* ---- its steps ---- */

/* What stands for the name and the secret of Q, so that trying the same again is told from trying another. */
static uint64_t print_of(const struct login *l, const struct sasl_question *q)
{
	uint8_t mac[EVP_MAX_MD_SIZE];
	struct buffer both = { 0 };
	unsigned n = sizeof(mac);
	uint64_t print;

	buffer_add(&both, q->name);
	buffer_add_u8(&both, '\0');
	buffer_add(&both, q->secret);
	if (HMAC(EVP_sha256(), l->service->secret, sizeof(l->service->secret), both.p, both.n, mac, &n) == NULL)
		abort();
	wipe(&both);
	memcpy(&print, mac, sizeof(print));
	return print | 1; /* never 0 */
}

static enum login_result verdict(struct login *l, enum check_result result, struct bytes name, struct fault *why)
{
	struct buffer out = { 0 };
	struct fault own = { 0 };
	enum login_result answer;

	switch (result) {
	case CHECK_WAITS:
		l->phase = LOGIN_CHECKING;
		return LOGIN_WAITS;
	case CHECK_UNAVAILABLE:
		return unavailable(l, why);
	default:
		break;
	}
	/* A refused token is explained to the client before the exchange fails: it is counted whether or not that hears
	 * it out. */
	if (result != CHECK_RIGHT && is_token_mechanism(l))
		note_failure(l,
		             result == CHECK_EXPIRED ? REASON_EXPIRED
		             : result == CHECK_SCOPE ? REASON_SCOPE
		                                     : REASON_TOKEN,
		             why);
	answer = handle(l,
	                sasl_server_verdict(l->sasl,
	                                    result == CHECK_RIGHT   ? SASL_RIGHT
	                                    : result == CHECK_SCOPE ? SASL_WRONG_SCOPE
	                                                            : SASL_WRONG,
	                                    name, &out, &own),
	                &out, &own);
	buffer_fini(&out);
	return answer;
}

static enum login_result ask(struct login *l)
{
	struct sasl_question q;
	struct buffer name = { 0 };
	struct fault why = { 0 };
	enum check_result checked;
	enum login_result answer;

	sasl_server_question(l->sasl, &q);
	l->what = print_of(l, &q);
	checked = login_check(l, &q, &name, &why);
	answer = verdict(l, checked, buffer_bytes(&name), &why);
	buffer_fini(&name);
	return answer;
}

void login_checked(struct login *l, enum check_result result, struct bytes name, struct fault *why)
{
	tell(l, verdict(l, result, name, why));
}

static enum login_result handle(struct login *l, enum sasl_result result, struct buffer *out, struct fault *why)
{
	switch (result) {
	case SASL_ASK:
		return ask(l);
	case SASL_FAIL:
		return refuse(l,
		              strstr(why->what, "malformed") != NULL || is_token_mechanism(l) ? REASON_MALFORMED
		                                                                              : REASON_CREDENTIALS,
		              why);
	case SASL_OK:
		if (out->n > 0 && !l->class->has_success_data)
			break;
		base64_encode(&l->success, buffer_bytes(out));
		return accept(l);
	case SASL_MORE:
		break;
	}
	l->has_spoken_last = result == SASL_OK;
	l->phase = LOGIN_EXCHANGE;
	buffer_clear(&l->challenge);
	base64_encode(&l->challenge, buffer_bytes(out));
	return LOGIN_CONTINUE;
}

static enum login_result step_mechanism(struct login *l, bool has_response, struct bytes response)
{
	struct buffer out = { 0 };
	struct fault why = { 0 };
	enum sasl_result result = sasl_server_step(l->sasl, has_response, response, &out, &why);
	enum login_result answer = handle(l, result, &out, &why);

	buffer_fini(&out);
	return answer;
}

static void hold_over(void *arg);

/* The name is made canonical first, so that the credentials that are checked are those of the account that it opens. */
static enum login_result step(struct login *l, bool has_response, struct bytes response)
{
	struct fault why = { 0 };

	switch (has_response ? login_canonical_before_step(l, response, &why) : CANONICAL_DONE) {
	case CANONICAL_WAITS:
		l->has_response = true;
		buffer_add(&l->response, response);
		wait_for(l, LOGIN_HELD, hold_over, login_canonical_poll_ms(l));
		return LOGIN_WAITS;
	case CANONICAL_UNAVAILABLE:
		return unavailable(l, &why);
	default:
		return step_mechanism(l, has_response, response);
	}
}

static void hold_over(void *arg)
{
	struct login *l = arg;
	struct buffer response = l->response;
	enum login_result result;

	l->response = (struct buffer){ 0 };
	result = step(l, l->has_response, buffer_bytes(&response));
	wipe(&response);
	tell(l, result);
}

/* The mechanism is chosen: let it in, now or later. */
static enum login_result enter(struct login *l, bool has_response, struct bytes response)
{
	uint64_t wait_ms;

	l->what = 0;
	l->is_counted = false;
	if (!throttle_enter(l->service->throttle, &l->address, clock_mono_ms(), &wait_ms)) {
		atomic_fetch_add(&l->service->turned_away, 1);
		log_event(LOG_INFO, "login.attempt.turned_away", LOG_STR("protocol", l->class->protocol),
		          LOG_U64("conn", conn_id(l->conn)),
		          LOG_BYTES("address", net_address_host(bytes_of(conn_peer(l->conn)))));
		l->is_spent = true;
		end_attempt(l);
		return LOGIN_UNAVAILABLE;
	}
	l->is_inside = true;
	if (wait_ms == 0)
		return step(l, has_response, response);
	l->has_response = has_response;
	buffer_add(&l->response, response);
	wait_for(l, LOGIN_HELD, hold_over, wait_ms);
	return LOGIN_WAITS;
}

/* What the names that daemons send stand for is the session's business. */
static void let_spell(struct login *l, struct sasl_options *o)
{
	o->spell = l->class->takes_any_authzid ? NULL : login_canonical_spell;
	o->spell_arg = l;
}

static struct sasl_options options_of(struct login *l)
{
	bool has_binding = conn_binding(l->conn, CONN_BIND_EXPORTER, &l->exporter);

	has_binding = conn_binding(l->conn, CONN_BIND_END_POINT, &l->end_point) || has_binding;
	has_binding = conn_binding(l->conn, CONN_BIND_UNIQUE, &l->unique) || has_binding;
	(void)certified_name(l, &l->certificate);
	return (struct sasl_options){ .users = l->service->users,
		                      .asks_passwords = true,
		                      .bindings = { buffer_bytes(&l->exporter), buffer_bytes(&l->end_point),
		                                    buffer_bytes(&l->unique) },
		                      .offers_plus = has_binding && is_offered(l, BYTES_LIT("SCRAM-SHA-256-PLUS")),
		                      .certificate = buffer_bytes(&l->certificate),
		                      .oauth_error = l->service->oauth_error };
}

enum login_result login_start(struct login *l, struct bytes mechanism, bool has_initial, struct bytes initial)
{
	struct buffer plain = { 0 };
	enum login_result result = LOGIN_MALFORMED;
	struct sasl_options o;

	end_attempt(l);
	buffer_fini(&l->success);
	if (!is_offered(l, mechanism))
		return auth_sends_secret(mechanism) && !may_send_plain(l) ? LOGIN_NEEDS_TLS : LOGIN_UNKNOWN;
	o = options_of(l);
	let_spell(l, &o);
	l->is_bare = false;
	l->sasl = sasl_server_new(&o, mechanism);
	if (l->sasl == NULL) {
		end_attempt(l);
		return LOGIN_UNKNOWN;
	}
	if (!has_initial || bytes_equal_str(initial, "=") || base64_decode(&plain, initial))
		result = enter(l, has_initial, buffer_bytes(&plain));
	else
		end_attempt(l);
	wipe(&plain);
	return result;
}

enum login_result login_password(struct login *l, struct bytes name, struct bytes password)
{
	struct sasl_options o = { .users = l->service->users, .asks_passwords = true };
	struct buffer message = { 0 };
	enum login_result result;

	end_attempt(l);
	if (!login_takes_passwords(l))
		return may_send_plain(l) ? LOGIN_UNKNOWN : LOGIN_NEEDS_TLS;
	let_spell(l, &o);
	l->is_bare = true;
	l->sasl = sasl_server_new(&o, BYTES_LIT("PLAIN"));
	buffer_add_u8(&message, '\0');
	buffer_add(&message, name);
	buffer_add_u8(&message, '\0');
	buffer_add(&message, password);
	result = enter(l, true, buffer_bytes(&message));
	wipe(&message);
	return result;
}

enum login_result login_line(struct login *l, struct bytes line)
{
	struct buffer plain = { 0 };
	enum login_result result;

	if (l->is_counted)
		return hold_back(l); /* of a refused token, which is all that goes on after it was counted */
	if (bytes_equal_str(line, "*")) {
		end_attempt(l);
		return LOGIN_ABORTED;
	}
	if (!base64_decode(&plain, line)) {
		end_attempt(l);
		wipe(&plain);
		return LOGIN_MALFORMED;
	}
	result = l->has_spoken_last ? accept(l) : step(l, true, buffer_bytes(&plain));
	wipe(&plain);
	return result;
}
