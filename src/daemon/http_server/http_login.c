/* http_login.c - checks the passwords of requests, one at a time on each connection.
 *
 * Every request is checked in full, so a changed password or a disabled account fails immediately. That is cheap,
 * because the sources of passwords cache which password matches which hash. Credentials that the connection has
 * already proved bypass the throttle and the log. */
#include <stdlib.h>
#include <string.h>

#include "alloc.h"
#include "http_private.h"

struct http_attempt {
	struct list in_queue;
	struct http_exchange *exchange; /* NULL: it has ended during the check */
	struct buffer secret;           /* the name, then the password */
	size_t name_length;
	bool wants_challenge;
	http_login_fn *fn;
	void *arg;
};

struct http_logins {
	struct http_connection *connection;
	struct login login;
	struct identity identity;
	struct list queue;
	struct http_attempt *current; /* is being checked */
	bool is_running;              /* run_attempts() */
};

static void free_attempt(struct http_attempt *a)
{
	if (a->secret.n > 0)
		explicit_bzero(a->secret.p, a->secret.n);
	buffer_fini(&a->secret);
	free(a);
}

static void refuse_login(struct http_logins *l, const struct http_attempt *a, enum login_result result)
{
	struct http_exchange *x = a->exchange;

	switch (result) {
	case LOGIN_NEEDS_TLS:
		http_exchange_fail(x, 403, "Passwords are accepted only over HTTPS.");
		return;
	case LOGIN_UNKNOWN:
		http_exchange_fail(x, 403, "Logins with a password are turned off (sasl_mech_list).");
		return;
	case LOGIN_TOO_MANY:
		http_exchange_fail(x, 429, "This user has too many connections (limit: max_connections_per_user).");
		return;
	case LOGIN_UNAVAILABLE:
		if (login_is_spent(&l->login))
			http_exchange_fail(x, 429, "Too many logins from this address have failed. Try again later.");
		else
			http_exchange_fail(x, 503, "The password cannot be checked now. Try again later.");
		return;
	default:
		if (a->wants_challenge)
			http_add_field(x, "WWW-Authenticate", BYTES_LIT("Basic realm=\"Roost\", charset=\"UTF-8\""));
		http_exchange_fail(x, 401, "The name or the password is wrong.");
	}
}

static void finish_attempt(struct http_logins *l, enum login_result result)
{
	struct http_attempt *a = l->current;

	l->current = NULL;
	if (login_is_spent(&l->login))
		http_connection_retire(l->connection);
	if (a->exchange != NULL) {
		a->exchange->attempt = NULL;
		if (result == LOGIN_OK)
			a->fn(a->exchange, &l->identity, a->arg);
		else
			refuse_login(l, a, result);
	}
	identity_fini(&l->identity);
	free_attempt(a);
}

static enum login_result check_attempt(struct http_logins *l, const struct http_attempt *a)
{
	const struct bytes secret = buffer_bytes(&a->secret);

	if (login_is_spent(&l->login))
		return LOGIN_UNAVAILABLE;
	return login_password_of_request(&l->login, bytes_sub(secret, 0, a->name_length),
	                                 bytes_from(secret, a->name_length));
}

static void run_attempts(struct http_logins *l)
{
	if (l->is_running)
		return;
	l->is_running = true;
	while (l->current == NULL && !list_is_empty(&l->queue)) {
		enum login_result result;

		l->current = LIST_OBJECT(list_shift(&l->queue), struct http_attempt, in_queue);
		result = check_attempt(l, l->current);
		if (result != LOGIN_WAITS)
			finish_attempt(l, result);
	}
	l->is_running = false;
}

static void on_attempt_done(void *arg, enum login_result result)
{
	struct http_logins *l = arg;

	l->is_running = true;
	finish_attempt(l, result);
	l->is_running = false;
	run_attempts(l);
}

/* An application password is valid for the protocols that it names, and it cannot name "http". */
static const struct login_class http_login_class = { .protocol = "http",
	                                             .done = on_attempt_done,
	                                             .has_mailboxes = true };

static struct http_logins *logins_of(struct http_connection *h)
{
	if (h->logins == NULL) {
		h->logins = must_calloc(1, sizeof(*h->logins));
		h->logins->connection = h;
		list_init(&h->logins->queue);
		login_init(&h->logins->login, &http_login_class, h->service->login_service, h->conn,
		           &h->logins->identity, h->logins);
	}
	return h->logins;
}

void http_login(struct http_exchange *x, struct bytes name, struct bytes password, bool wants_challenge,
                http_login_fn *fn, void *arg)
{
	struct http_logins *l = logins_of(x->connection);
	struct http_attempt *a = must_alloc(sizeof(*a));

	/* No other protocol can carry longer credentials. Empty ones fail as any wrong password does. */
	if (name.n + password.n > LOGIN_LINE_MAX)
		name = password = BYTES_NONE;
	*a = (struct http_attempt){
		.exchange = x, .name_length = name.n, .wants_challenge = wants_challenge, .fn = fn, .arg = arg
	};
	buffer_add(&a->secret, name);
	buffer_add(&a->secret, password);
	x->attempt = a;
	list_push(&l->queue, &a->in_queue);
	run_attempts(l);
}

/* A check that has begun runs to its end, so that resetting a stream does not escape the delay after a failure. */
void http_login_cancel(struct http_exchange *x)
{
	struct http_attempt *a = x->attempt;

	if (a == NULL)
		return;
	x->attempt = NULL;
	a->exchange = NULL;
	if (a != x->connection->logins->current) {
		list_remove(&a->in_queue);
		free_attempt(a);
	}
}

void http_logins_free(struct http_connection *h)
{
	struct http_logins *l = h->logins;

	if (l == NULL)
		return;
	login_fini(&l->login);
	identity_fini(&l->identity);
	if (l->current != NULL)
		free_attempt(l->current);
	free(l);
	h->logins = NULL;
}
