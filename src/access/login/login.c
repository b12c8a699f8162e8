/* login.c - one client's exchange: held, stepped, asked about, answered.
 * login_accept.c and login_refuse.c end it.
 *
 * Phases: IDLE; HELD until the gate lets the attempt in and its name is canonical; EXCHANGE while the client has to
 * answer; CHECKING while somebody is asked; LOOKING_UP while names or groups are looked up for a client that has proved
 * itself; PENALTY while the refusal is held back. What can go wrong: the client goes at any moment (login_fini());
 * nobody can be asked (UNAVAILABLE, which is no failure of the client's); too many attempts of one address wait
 * (UNAVAILABLE, and the connection ends). */
#include "login.h"

#include <stdlib.h>
#include <string.h>

#include "alloc.h"
#include "base64.h"
#include "login_canonical.h"
#include "login_device.h"
#include "login_factor.h"
#include "login_fetch.h"
#include "login_guess.h"
#include "login_limits.h"
#include "login_origin.h"
#include "login_outcome.h"
#include "login_private.h"
#include "login_sign_on.h"
#include "login_source.h"
#include "login_turn.h"
#include "permit_watch.h"
#include "policy.h"
#include "registry.h"
#include "secret_digest.h"
#include "ticket_store.h"
#include "words.h"

static enum login_result handle(struct login *l, enum sasl_result result, struct buffer *out, struct fault *why);

void identity_fini(struct identity *id)
{
	login_stay_end(&id->stay);
	free(id->user);
	free(id->authcid);
	free(id->account);
	free(id->permit);
	*id = (struct identity){ 0 };
}

void login_wipe(struct buffer *b)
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
	login_limits_begin(l);
}

/* The attempt is over, whatever came of it. */
void login_end_attempt(struct login *l)
{
	login_outcome_free(l);
	login_check_drop(l);
	login_canonical_free(l);
	login_source_free(l);
	timer_free(&l->timer);
	sasl_server_free(&l->sasl);
	login_wipe(&l->response);
	buffer_fini(&l->challenge);
	for (size_t i = 0; l->tls_facts != NULL && i < TLS_FACTS; i++)
		buffer_fini(&l->tls_facts[i]);
	free(l->tls_facts);
	l->tls_facts = NULL;
	login_forward_end(l, false);
	(void)login_turn_end(l, GATE_UNCHECKED);
	l->has_spoken_last = l->waits_for_owner = l->is_guess = l->has_passed_ceiling = l->is_no_device = false;
	l->proof = (struct login_proof){ 0 };
	l->fetch = (struct on_demand_wait){ 0 };
	l->sign_on_problem = NULL;
	l->phase = LOGIN_IDLE;
}

void login_fini(struct login *l)
{
	/* A right password is usually answered from a cache, so a guesser need not wait for the slower refusal. */
	if (l->phase == LOGIN_CHECKING)
		(void)login_turn_end(l, GATE_ABANDONED);
	login_end_attempt(l);
	login_forward_end(l, true);
	ticket_store_hold(&l->ticket, 0);
	timer_free(&l->deadline);
	permit_watch_stop(&l->watch);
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
	if (l->relayed != NULL)
		return auth_may_send_plain(l->service->config, l->relayed->at.is_tls, l->relayed->at.is_loopback);
	return auth_may_send_plain(l->service->config, conn_is_tls(l->conn), conn_is_loopback(l->conn));
}

bool login_takes_passwords(const struct login *l)
{
	return auth_takes_passwords(l->service->config, may_send_plain(l));
}

static bool certified_name(const struct login *l, struct buffer *to)
{
	if (!l->service->wants_certificates)
		return false;
	if (l->relayed == NULL)
		return conn_peer_name(l->conn, l->service->name_is_email ? CONN_NAME_EMAIL : CONN_NAME_CN, to);
	buffer_add(to, l->relayed->tls_facts[TLS_FACT_CERTIFIED_NAME]);
	return to->n > 0;
}

void login_mechanisms(const struct login *l, struct buffer *to)
{
	struct buffer name = { 0 };
	const struct auth_means means = { .may_send_plain = may_send_plain(l),
		                          .has_binding = l->relayed != NULL ? l->relayed->ends_tls
		                                                            : conn_ends_tls(l->conn),
		                          .has_certificate = certified_name(l, &name),
		                          .has_oauth = l->service->offers_tokens && l->class->takes_tokens };

	auth_mechanisms(l->service->config, &means, to);
	buffer_fini(&name);
}

static bool is_offered(const struct login *l, struct bytes mechanism)
{
	struct buffer words = { 0 };
	bool is;

	if (bytes_equal_str(mechanism, SASL_TICKET))
		return l->class->daemons == LOGIN_DAEMONS_ARE_PROXIES;
	login_mechanisms(l, &words);
	is = words_have(buffer_bytes(&words), mechanism);
	buffer_fini(&words);
	return is;
}

/* ---- the state of an attempt ---- */

void login_report(struct login *l, enum login_result result)
{
	if (result != LOGIN_WAITS)
		l->class->done(l->arg, result);
}

void login_wait(struct login *l, enum login_phase phase, loop_fn *fn, uint64_t ms)
{
	l->phase = phase;
	timer_free(&l->timer);
	l->timer = timer_new(conn_loop(l->conn), fn, l);
	timer_start(l->timer, ms, 0);
}

const char *login_mechanism_name(const struct login *l)
{
	if (l->sign_on_problem != NULL)
		return "single-sign-on";
	if (l->sasl == NULL)
		return "forwarded";
	return l->is_bare ? "password" : sasl_server_mechanism(l->sasl);
}

bool login_uses_token(const struct login *l)
{
	return bytes_equal_str(bytes_of(sasl_server_mechanism(l->sasl)), "OAUTHBEARER") ||
	       bytes_equal_str(bytes_of(sasl_server_mechanism(l->sasl)), "XOAUTH2");
}

/* ---- its steps ---- */

/* What stands for the name and the secret of Q, so that trying the same again is told from trying another. */
static uint64_t print_of(const struct login *l, const struct sasl_question *q)
{
	uint8_t digest[SECRET_DIGEST_SIZE];
	uint64_t print;

	secret_digest(l->service->secret, q->name, q->secret, digest);
	memcpy(&print, digest, sizeof(print));
	return print | 1; /* never 0 */
}

static enum login_result verdict(struct login *l, enum check_result result, struct bytes name, struct fault *why)
{
	struct buffer out = { 0 };
	struct fault own = { 0 };
	enum login_result answer;

	if (result != CHECK_WAITS && result != CHECK_RIGHT && l->sign_on_problem != NULL)
		*l->sign_on_problem = *why;
	switch (result) {
	case CHECK_WAITS:
		l->phase = LOGIN_CHECKING;
		return LOGIN_WAITS;
	case CHECK_UNAVAILABLE:
		return login_unavailable(l, why);
	default:
		break;
	}
	/* A refused token is explained to the client before the exchange fails: it is counted whether or not that hears
	 * it out. */
	if (result != CHECK_RIGHT && login_uses_token(l))
		login_note_failure(l,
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

static void ask_in_turn(void *arg)
{
	login_check_again(arg);
}

static enum login_result ask(struct login *l)
{
	struct sasl_question q;
	struct buffer name = { 0 };
	struct fault why = { 0 };
	uint64_t wait_ms = 0;
	enum check_result checked;
	enum login_result answer;

	sasl_server_question(l->sasl, &q);
	if (login_has_ticket(l, &q))
		return verdict(l, login_check_ticket(l, &q, &why), BYTES_NONE, &why);
	l->what = print_of(l, &q);
	if (q.kind == SASL_PASSWORD && !login_guess_admit(l, q.secret, &wait_ms))
		return LOGIN_UNAVAILABLE;
	if (wait_ms > 0) {
		login_wait(l, LOGIN_HELD, ask_in_turn, wait_ms);
		return LOGIN_WAITS;
	}
	l->registry = registry_read();
	checked = login_device_check(l, &q, &why);
	if (checked == CHECK_UNKNOWN)
		checked = login_factor_check(l, &q, &name, &why);
	answer = verdict(l, checked, buffer_bytes(&name), &why);
	registry_end(&l->registry);
	buffer_fini(&name);
	return answer;
}

void login_check_again(struct login *l)
{
	login_report(l, ask(l));
}

void login_checked(struct login *l, enum check_result result, struct bytes name, struct fault *why)
{
	if (result == CHECK_WRONG && login_is_of_device(l)) {
		login_device_give_up(l);
		login_check_again(l);
		return;
	}
	login_report(l, verdict(l, result, name, why));
}

static enum login_result handle(struct login *l, enum sasl_result result, struct buffer *out, struct fault *why)
{
	switch (result) {
	case SASL_ASK:
		return ask(l);
	case SASL_FAIL:
		return login_refuse(l,
		                    why->code == SASL_MALFORMED || login_uses_token(l) ? REASON_MALFORMED
		                                                                       : REASON_CREDENTIALS,
		                    why);
	case SASL_OK:
		if (out->n > 0 && !l->class->has_success_data)
			break;
		base64_encode(&l->success, buffer_bytes(out));
		return login_accept(l);
	case SASL_MORE:
		break;
	}
	(void)login_turn_end(l, GATE_UNCHECKED); /* the address must not wait for this client */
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
	enum login_result answer;

	if (l->proof.is_undecided) {
		(void)fault_set(&why, FAULT_TRANSIENT, "the cluster's logins are not available here");
		answer = login_unavailable(l, &why);
	} else {
		answer = handle(l, result, &out, &why);
	}
	buffer_fini(&out);
	return answer;
}

static void hold_over(void *arg);

static bool must_wait_for_owner(struct login *l, struct bytes response)
{
	struct buffer authcid = { 0 }, authzid = { 0 };

	if (l->class->must_wait == NULL || sasl_server_authcid(l->sasl).n > 0)
		return false;
	sasl_server_peek_names(l->sasl, response, &authcid, &authzid);
	l->waits_for_owner = authcid.n > 0 &&
	                     l->class->must_wait(l->arg, buffer_bytes(&authcid), buffer_bytes(&authzid));
	buffer_fini(&authcid);
	buffer_fini(&authzid);
	return l->waits_for_owner;
}

/* The canonical name may be that of another account. */
static enum canonical_result prepare_step(struct login *l, struct bytes response, uint64_t *delay_ms_r,
                                          struct fault *why)
{
	enum canonical_result result = login_fetch_before_step(l, response, why);

	if (result == CANONICAL_DONE && (result = login_canonical_before_step(l, response, why)) == CANONICAL_WAITS) {
		*delay_ms_r = login_canonical_poll_ms(l);
		return result;
	}
	if (result == CANONICAL_DONE && l->canonical != NULL)
		result = login_fetch_before_step(l, response, why);
	*delay_ms_r = l->fetch.delay_ms;
	return result;
}

static bool awaits_scram_proof(const struct login *l)
{
	return sasl_server_authcid(l->sasl).n > 0 &&
	       bytes_starts(bytes_of(sasl_server_mechanism(l->sasl)), BYTES_LIT("SCRAM-"));
}

static enum login_result hold_response(struct login *l, bool has_response, struct bytes response, uint64_t ms)
{
	l->has_response = has_response;
	buffer_add(&l->response, response);
	login_wait(l, LOGIN_HELD, hold_over, ms);
	return LOGIN_WAITS;
}

/* The network is checked first, so that clients outside it cannot slow an administrator's logins. */
static enum login_result step_if_admitted(struct login *l, bool has_response, struct bytes response)
{
	uint64_t wait_ms = 0;
	enum login_result result;

	if (has_response && !login_origin_admits(l, response, hold_over, &result))
		return result;
	if (awaits_scram_proof(l) && !login_guess_admit(l, BYTES_NONE, &wait_ms))
		return LOGIN_UNAVAILABLE;
	if (wait_ms > 0)
		return hold_response(l, has_response, response, wait_ms);
	return step_mechanism(l, has_response, response);
}

/* The name is made canonical first, so that the credentials that are checked are those of the account that it opens. */
static enum login_result step(struct login *l, bool has_response, struct bytes response)
{
	struct fault why = { 0 };
	uint64_t delay_ms = 0;

	login_outcome_begin(l);
	if (has_response && must_wait_for_owner(l, response)) {
		l->has_response = true;
		buffer_add(&l->response, response);
		l->phase = LOGIN_HELD;
		return LOGIN_WAITS;
	}
	switch (has_response ? prepare_step(l, response, &delay_ms, &why) : CANONICAL_DONE) {
	case CANONICAL_WAITS:
		return hold_response(l, true, response, delay_ms);
	case CANONICAL_UNAVAILABLE:
		return login_unavailable(l, &why);
	default:
		return step_if_admitted(l, has_response, response);
	}
}

static void hold_over(void *arg)
{
	struct login *l = arg;
	struct buffer response = l->response;
	enum login_result result;

	l->response = (struct buffer){ 0 };
	result = step(l, l->has_response, buffer_bytes(&response));
	login_wipe(&response);
	login_report(l, result);
}

bool login_resume(struct login *l)
{
	if (!l->waits_for_owner)
		return false;
	l->waits_for_owner = false;
	hold_over(l);
	return true;
}

static enum login_result enter(struct login *l, bool has_response, struct bytes response)
{
	l->what = 0;
	l->is_counted = false;
	return step(l, has_response, response);
}

/* What the names that daemons send stand for is the session's business. */
static void let_spell(struct login *l, struct sasl_options *o)
{
	o->spell = l->class->takes_any_authzid ? NULL : login_canonical_spell;
	o->find_key = login_factor_find_key;
	o->arg = l;
}

static void gather_tls_facts(struct login *l)
{
	static const enum conn_binding bindings[] = { [TLS_FACT_EXPORTER] = CONN_BIND_EXPORTER,
		                                      [TLS_FACT_END_POINT] = CONN_BIND_END_POINT,
		                                      [TLS_FACT_UNIQUE] = CONN_BIND_UNIQUE };

	l->tls_facts = must_calloc(TLS_FACTS, sizeof(*l->tls_facts));
	for (size_t i = 0; i < sizeof(bindings) / sizeof(bindings[0]); i++) {
		if (l->relayed != NULL)
			buffer_add(&l->tls_facts[i], l->relayed->tls_facts[i]);
		else
			(void)conn_binding(l->conn, bindings[i], &l->tls_facts[i]);
	}
	(void)certified_name(l, &l->tls_facts[TLS_FACT_CERTIFIED_NAME]);
}

static struct sasl_options options_of(struct login *l)
{
	const struct buffer *facts = l->tls_facts;
	const struct sasl_bindings b = { buffer_bytes(&facts[TLS_FACT_EXPORTER]),
		                         buffer_bytes(&facts[TLS_FACT_END_POINT]),
		                         buffer_bytes(&facts[TLS_FACT_UNIQUE]) };

	return (struct sasl_options){ .users = l->service->users,
		                      .asks_passwords = true,
		                      .bindings = b,
		                      .offers_plus = b.exporter.n + b.end_point.n + b.unique.n > 0 &&
		                                     is_offered(l, BYTES_LIT("SCRAM-SHA-256-PLUS")),
		                      .certificate = buffer_bytes(&facts[TLS_FACT_CERTIFIED_NAME]),
		                      .oauth_error = l->service->oauth_error };
}

enum login_result login_start(struct login *l, struct bytes mechanism, bool has_initial, struct bytes initial)
{
	struct buffer plain = { 0 };
	enum login_result result = LOGIN_MALFORMED;
	struct sasl_options o;

	login_end_attempt(l);
	buffer_fini(&l->success);
	if (!is_offered(l, mechanism))
		return auth_sends_secret(mechanism) && !may_send_plain(l) ? LOGIN_NEEDS_TLS : LOGIN_UNKNOWN;
	gather_tls_facts(l);
	if (login_channel_is_used())
		return login_forward(l, (struct login_message){ .kind = WIRE_MECHANISM,
		                                                .flags = has_initial ? WIRE_HAS_DATA : 0,
		                                                .name = mechanism,
		                                                .data = initial });
	o = options_of(l);
	let_spell(l, &o);
	l->is_bare = false;
	l->sasl = sasl_server_new(&o, mechanism);
	if (l->sasl == NULL) {
		login_end_attempt(l);
		return LOGIN_UNKNOWN;
	}
	if (!has_initial || bytes_equal_str(initial, "=") || base64_decode(&plain, initial))
		result = enter(l, has_initial, buffer_bytes(&plain));
	else
		login_end_attempt(l);
	login_wipe(&plain);
	return result;
}

enum login_result login_password(struct login *l, struct bytes name, struct bytes password)
{
	struct sasl_options o = { .users = l->service->users, .asks_passwords = true };
	struct buffer message = { 0 };
	enum login_result result;

	login_end_attempt(l);
	if (!login_takes_passwords(l))
		return may_send_plain(l) ? LOGIN_UNKNOWN : LOGIN_NEEDS_TLS;
	if (login_channel_is_used())
		return login_forward(l,
		                     (struct login_message){ .kind = WIRE_PASSWORD, .name = name, .data = password });
	let_spell(l, &o);
	l->is_bare = true;
	l->sasl = sasl_server_new(&o, BYTES_LIT("PLAIN"));
	buffer_add_u8(&message, '\0');
	buffer_add(&message, name);
	buffer_add_u8(&message, '\0');
	buffer_add(&message, password);
	result = enter(l, true, buffer_bytes(&message));
	login_wipe(&message);
	return result;
}

static void note_request_credentials(struct login *l, struct bytes name, struct bytes secret)
{
	l->given = print_of(l, &(struct sasl_question){ .name = name, .secret = secret });
}

enum login_result login_password_of_request(struct login *l, struct bytes name, struct bytes password)
{
	note_request_credentials(l, name, password);
	return login_password(l, name, password);
}

static void add_bearer_message(struct bytes token, struct buffer *to)
{
	buffer_add_str(to, "n,,\1auth=Bearer ");
	buffer_add(to, token);
	buffer_add_str(to, "\1\1");
}

enum login_result login_sign_on(struct login *l, struct bytes proof, struct fault *problem_r)
{
	struct sasl_options o = { .users = l->service->users };
	struct buffer message = { 0 };
	enum login_result result;

	login_end_attempt(l);
	let_spell(l, &o);
	l->given = 0;
	l->is_bare = false;
	l->sign_on_problem = problem_r;
	l->sasl = sasl_server_new(&o, BYTES_LIT("OAUTHBEARER"));
	add_bearer_message(proof, &message);
	result = enter(l, true, buffer_bytes(&message));
	login_wipe(&message);
	return result;
}

enum login_result login_token_of_request(struct login *l, struct bytes token)
{
	struct buffer message = { 0 }, base64 = { 0 };
	enum login_result result;

	note_request_credentials(l, BYTES_NONE, token);
	add_bearer_message(token, &message);
	base64_encode(&base64, buffer_bytes(&message));
	result = login_start(l, BYTES_LIT("OAUTHBEARER"), true, buffer_bytes(&base64));
	login_wipe(&message);
	login_wipe(&base64);
	return result;
}

void login_set_class(struct login *l, const struct login_class *class)
{
	if (l->class != class)
		l->accepted = 0;
	l->class = class;
}

bool login_is_repeated(const struct login *l)
{
	return l->given != 0 && l->given == l->accepted;
}

enum login_result login_line(struct login *l, struct bytes line)
{
	struct buffer plain = { 0 };
	enum login_result result;

	if (login_channel_is_used())
		return login_forward(l, (struct login_message){ .kind = WIRE_RESPONSE, .data = line });
	if (l->is_counted)
		return login_hold_back(l); /* only the exchange of a refused token continues after it was counted */
	if (bytes_equal_str(line, "*")) {
		login_end_attempt(l);
		return LOGIN_ABORTED;
	}
	if (!base64_decode(&plain, line)) {
		login_end_attempt(l);
		login_wipe(&plain);
		return LOGIN_MALFORMED;
	}
	result = l->has_spoken_last ? login_accept(l) : step(l, true, buffer_bytes(&plain));
	login_wipe(&plain);
	return result;
}
