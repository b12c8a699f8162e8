/* fe_factor.c - a check runs to its end even if the client leaves, so every guess is counted. */
#include "fe_factor.h"

#include <stdlib.h>
#include <string.h>

#include "alloc.h"
#include "audit_event.h"
#include "factor_check.h"
#include "log.h"
#include "login_guess.h"
#include "login_permit.h"
#include "net_address.h"
#include "permit.h"
#include "registry.h"

struct factor_step {
	struct factor_check check; /* first, so that it can be cast to its step */
	struct http_exchange *x;   /* NULL once the client has left */
	struct loop *loop;
	struct login_service *logins;
	char *user, *peer;
	struct permit *permit; /* of the password */
	json_t *body;
	fe_factor_fn *fn;
	void *arg;
};

static void free_factor_step(struct factor_step *s)
{
	json_decref(s->body);
	free(s->user);
	free(s->peer);
	free(s->permit);
	free(s->arg);
	free(s);
}

static void detach_factor_step(void *arg)
{
	((struct factor_step *)arg)->x = NULL;
}

static void ask_for_factor(const struct factor_step *s, const char *detail)
{
	struct registry_txn *t = registry_read();
	const struct factor_owner o = factor_owner_of(t, s->check.config, bytes_of(s->user));
	json_t *problem = json_pack("{s:s s:s s:i s:s s:o}", "type", "about:blank", "title", "Unauthorized", "status",
	                            401, "detail", detail, "second_factor", factor_check_request(&o));
	char *text = json_dumps(problem, JSON_COMPACT);

	registry_end(&t);
	http_respond(s->x, 401, "application/problem+json", bytes_of(text));
	json_decref(problem);
	free(text);
}

static void record_factor_check(const struct factor_step *s)
{
	const struct bytes address = net_address_host(bytes_of(s->peer));

	if (s->check.id[0] != '\0') {
		log_event(LOG_INFO, "login.factor.accepted", LOG_BYTES("address", address), LOG_STR("user", s->user),
		          LOG_STR("factor", s->check.id));
		return;
	}
	log_event(LOG_INFO, "login.factor.refused", LOG_BYTES("address", address), LOG_STR("user", s->user),
	          LOG_FAULT(&s->check.why));
	audit_event(&(struct audit_event){ .operation = "checkFactor",
	                                   .summary = "Log in with a second factor",
	                                   .caller = bytes_of(s->user),
	                                   .address = bytes_of(s->peer),
	                                   .error = bytes_of(s->check.why.what) });
}

static void accept_factor_step(const struct factor_step *s, const struct web_login *login)
{
	login_guess_accept_form(s->logins, json_get_bytes(s->body, "name"), s->peer, !http_request_of(s->x)->is_local);
	s->fn(s->x, s->user, login, s->arg);
}

static void answer_factor_step(const struct factor_step *s)
{
	struct web_login login = { .kind = CREDENTIAL_SECOND_FACTOR };
	const struct fault *why = &s->check.why;

	memcpy(login.id, s->check.id, sizeof(s->check.id));
	http_on_abort(s->x, NULL, NULL);
	if (login_permit_was_revoked(s->logins, s->permit))
		http_respond_problem(s->x, 401, "the account has changed during the login; log in again");
	else if (login.id[0] != '\0')
		accept_factor_step(s, &login);
	else if (why->kind == FAULT_CLIENT)
		ask_for_factor(s, why->what);
	else
		http_respond_problem(s->x, why->kind == FAULT_LIMIT ? 429 : 503, "%s", why->what);
}

static void finish_factor_step(void *arg)
{
	struct factor_step *s = arg;

	record_factor_check(s);
	if (s->x != NULL)
		answer_factor_step(s);
	loop_release(s->loop);
	free_factor_step(s);
}

static void on_factor_checked(struct factor_check *check)
{
	struct factor_step *s = (struct factor_step *)check;

	loop_post(s->loop, finish_factor_step, s);
}

/* Returns false if the user has a factor, and has sent a proof that must be checked. */
static bool settle_without_proof(const struct factor_step *s)
{
	static const struct web_login plain = { .kind = CREDENTIAL_PASSWORD },
				      enrolling = { .kind = CREDENTIAL_SECOND_FACTOR, .id = FACTOR_ENROLLING };
	struct registry_txn *t = registry_read();
	const struct factor_owner o = factor_owner_of(t, s->check.config, bytes_of(s->user));
	const bool has_factor = factors_of(&o) != NULL, is_needed = factors_are_needed(&o);
	const bool is_known = registry_is_certain(t, REGISTRY_TO_READ);

	registry_end(&t);
	if (!is_known)
		http_respond_problem(s->x, 503, "this frontend has not loaded the second factors yet");
	else if (!has_factor)
		accept_factor_step(s, is_needed ? &enrolling : &plain);
	else if (json_get_value(s->body, "passkey") == NULL && json_get_bytes(s->body, "code").n == 0)
		ask_for_factor(s, "this account needs its second factor");
	else
		return false;
	return true;
}

void fe_factor_check(const struct config *config, struct login_service *logins, struct http_exchange *x,
                     const struct identity *who, fe_factor_fn *fn, void *arg)
{
	const struct http_request *r = http_request_of(x);
	struct factor_step *s = must_alloc(sizeof(*s));

	*s = (struct factor_step){ .x = x,
		                   .loop = http_loop(x),
		                   .logins = logins,
		                   .user = must_strdup(who->user),
		                   .permit = who->permit != NULL ? permit_copy(who->permit) : NULL,
		                   .peer = must_strdup(r->peer),
		                   .body = json_loadb((const char *)r->body.p, r->body.n, 0, NULL),
		                   .fn = fn,
		                   .arg = arg };
	s->check =
		(struct factor_check){ .config = config, .user = s->user, .proof = s->body, .done = on_factor_checked };
	http_on_abort(x, NULL, NULL);
	if (settle_without_proof(s)) {
		free_factor_step(s);
		return;
	}
	http_on_abort(x, detach_factor_step, s);
	loop_hold(s->loop);
	factor_check_start(&s->check);
}
