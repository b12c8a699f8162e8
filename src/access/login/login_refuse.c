/* login_refuse.c - an attempt that fails: it is counted and logged, and its answer is delayed. */
#include <string.h>

#include "audit_event.h"
#include "clock.h"
#include "log.h"
#include "login_canonical.h"
#include "login_factor.h"
#include "login_outcome.h"
#include "login_private.h"
#include "login_turn.h"
#include "net_address.h"

const char *const login_reasons[REASON_COUNT] = {
	[REASON_CREDENTIALS] = "credentials",
	[REASON_TOKEN] = "token",
	[REASON_EXPIRED] = "expired",
	[REASON_SCOPE] = "scope",
	[REASON_AUTHORIZATION] = "authorization",
	[REASON_NETWORK] = "network",
	[REASON_MALFORMED] = "malformed",
};

/* For the audit log. A fault's text could quote what the client has sent. */
static const char *const reason_texts[REASON_COUNT] = {
	[REASON_CREDENTIALS] = "wrong name or password",
	[REASON_TOKEN] = "the token is invalid",
	[REASON_EXPIRED] = "the token has expired",
	[REASON_SCOPE] = "the token lacks a scope",
	[REASON_AUTHORIZATION] = "this login is not allowed; the daemon's log has the reason",
	[REASON_NETWORK] = "the address is not in privileged_networks",
	[REASON_MALFORMED] = "the client's message is invalid",
};

static void penalty_over(void *arg)
{
	struct login *l = arg;

	login_end_attempt(l);
	login_report(l, LOGIN_REFUSED);
}

/* Who the client is, or says it is. */
static struct bytes said_name(const struct login *l)
{
	struct bytes name;

	if (l->sasl == NULL)
		return login_forward_name(l);
	name = sasl_server_authcid(l->sasl);

	if (name.n == 0)
		name = login_canonical_given(l);
	return name.n > 0 ? name : sasl_server_authzid(l->sasl);
}

/* A password that needs a second factor fails like a wrong one, but the log should give the real reason. */
static bool lacks_second_factor(const struct login *l, struct fault *why)
{
	return l->proof.factor[0] == '\0' && !login_factor_admit(l, said_name(l), why) && why->kind == FAULT_CLIENT;
}

static void audit_refusal(const struct login *l, const char *text)
{
	audit_event(&(struct audit_event){ .operation = "logIn",
	                                   .summary = "Log in",
	                                   .caller = said_name(l),
	                                   .address = bytes_of(login_peer(l)),
	                                   .protocol = bytes_of(l->class->protocol),
	                                   .error = bytes_of(text),
	                                   .is_failed_login = true });
}

/* Returns whether the attempt was a guess. A password that lacks its second factor is not even checked. For a stranger
 * it still counts, or the missing pause would reveal the account. */
static bool count_guess(struct login *l, bool lacks_factor)
{
	if (l->turn == NULL)
		return !login_is_repeated(l) && l->proof.app_password[0] == '\0' &&
		       (l->sasl == NULL || !login_uses_token(l));
	return login_turn_end(l, lacks_factor && login_turn_is_of_known_user(l) ? GATE_UNCHECKED : GATE_WRONG) &&
	       !lacks_factor;
}

/* The filter for fail2ban (docs/authentication.md) expects the address directly after the connection, so it does not
 * match a line that has "guess=no" between them. */
static void log_refusal(const struct login *l, enum login_reason reason, bool is_guess, const struct fault *why)
{
	struct log_field fields[] = {
		LOG_STR("protocol", l->class->protocol),
		LOG_U64("conn", login_conn_id(l)),
		LOG_STR("guess", "no"),
		LOG_BYTES("address", net_address_host(bytes_of(login_peer(l)))),
		LOG_BYTES("user", said_name(l)),
		LOG_STR("mechanism", login_mechanism_name(l)),
		LOG_STR("reason", login_reasons[reason]),
		LOG_U64("failures", l->failures),
		LOG_U64("of_address", throttle_guesses(l->service->throttle, &l->address, clock_mono_ms())),
		LOG_FAULT(why),
		{ .key = NULL },
	};

	if (is_guess)
		memmove(&fields[2], &fields[3], sizeof(fields) - 3 * sizeof(*fields));
	log_fields(LOG_INFO, "login.attempt.refused", fields);
}

void login_note_failure(struct login *l, enum login_reason reason, const struct fault *why)
{
	struct login_service *s = l->service;
	struct fault factor_fault;
	const bool lacks_factor = reason == REASON_CREDENTIALS && lacks_second_factor(l, &factor_fault);
	const bool is_guess = count_guess(l, lacks_factor);

	l->is_counted = true;
	l->accepted = 0;
	l->failures++;
	l->is_spent = l->failures >= s->max_failures;
	atomic_fetch_add(&s->refused[reason], 1);
	log_refusal(l, reason, is_guess, lacks_factor ? &factor_fault : why);
	audit_refusal(l, lacks_factor ? factor_fault.what : reason_texts[reason]);
}

enum login_result login_hold_back(struct login *l)
{
	uint64_t delay = throttle_delay_ms(l->service->throttle, l->failures);

	login_end_attempt(l);
	if (delay == 0)
		return LOGIN_REFUSED;
	login_wait(l, LOGIN_PENALTY, penalty_over, delay);
	return LOGIN_WAITS;
}

enum login_result login_refuse(struct login *l, enum login_reason reason, const struct fault *why)
{
	if (!l->is_counted)
		login_note_failure(l, reason, why);
	return login_hold_back(l);
}

enum login_result login_turn_away(struct login *l, const char *limit)
{
	atomic_fetch_add(&l->service->turned_away, 1);
	log_event(LOG_INFO, "login.attempt.turned_away", LOG_STR("protocol", l->class->protocol),
	          LOG_U64("conn", login_conn_id(l)), LOG_BYTES("address", net_address_host(bytes_of(login_peer(l)))),
	          LOG_STR("limit", limit), LOG_BYTES("user", said_name(l)));
	if (login_turn_is_of_known_user(l) || l->is_guess)
		audit_refusal(l,
		              "not checked, because of too many wrong passwords from this address or for this account");
	l->is_spent = true;
	l->cause = CAUSE_USER_LIMIT;
	login_end_attempt(l);
	return LOGIN_UNAVAILABLE;
}

enum login_result login_unavailable(struct login *l, const struct fault *why)
{
	atomic_fetch_add(&l->service->unavailable, 1);
	l->cause = fault_cause(why);
	login_outcome_note(l, why->what);
	log_event(LOG_WARNING, "login.check.unavailable", LOG_STR("protocol", l->class->protocol),
	          LOG_U64("conn", login_conn_id(l)), LOG_BYTES("user", said_name(l)),
	          LOG_STR("mechanism", login_mechanism_name(l)), LOG_FAULT(why));
	login_end_attempt(l);
	return LOGIN_UNAVAILABLE;
}
