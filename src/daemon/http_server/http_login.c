/* http_login.c - checks the passwords of requests, one at a time on each connection.
 *
 * Every request is checked in full, so a changed password or a disabled account fails immediately. That is cheap,
 * because the sources of passwords cache which password matches which hash. Credentials that the connection has
 * already proved bypass the throttle and the log. */
#include <stdlib.h>
#include <string.h>

#include "alloc.h"
#include "http_private.h"
#include "http_url.h"
#include "login_sign_on.h"
#include "login_wire.h"

#define BASIC_CHALLENGE "Basic realm=\"Roost\", charset=\"UTF-8\""

struct http_attempt {
	struct list in_queue;
	struct http_exchange *exchange; /* NULL: it has ended during the check */
	struct buffer secret;           /* the name, then the password */
	size_t name_length;
	bool wants_challenge, is_for_mail, is_form;
	enum http_mail_protocol protocol; /* with IS_FOR_MAIL */
	bool is_token;                    /* SECRET is an OAuth token */
	struct fault *sign_on_problem;    /* owned; NULL unless SECRET is a proof of login_sign_on.h */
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
	free(a->sign_on_problem);
	free(a);
}

static void add_bearer_challenge(struct http_exchange *x, bool has_bad_token)
{
	struct buffer challenge = { 0 }, url = { 0 };

	buffer_addf(&challenge, "Bearer realm=\"Roost\"%s", has_bad_token ? ", error=\"invalid_token\"" : "");
	x->connection->service->add_metadata_url(x->connection->arg, x, &url);
	if (url.n > 0) {
		buffer_add_str(&challenge, ", resource_metadata=");
		buffer_add_quoted(&challenge, buffer_bytes(&url));
	}
	http_add_field(x, "WWW-Authenticate", buffer_bytes(&challenge));
	buffer_fini(&challenge);
	buffer_fini(&url);
}

void http_add_mail_challenges(struct http_exchange *x, bool has_bad_token)
{
	if (!has_bad_token)
		http_add_field(x, "WWW-Authenticate", BYTES_LIT(BASIC_CHALLENGE));
	add_bearer_challenge(x, has_bad_token);
}

static void refuse_credentials(const struct http_attempt *a, const char *detail)
{
	if (a->exchange->url_credentials.n > 0)
		add_bearer_challenge(a->exchange, true); /* a Basic challenge would open the browser's dialog */
	else if (a->is_for_mail)
		http_add_mail_challenges(a->exchange, a->is_token);
	else if (a->wants_challenge)
		http_add_field(a->exchange, "WWW-Authenticate", BYTES_LIT(BASIC_CHALLENGE));
	http_exchange_fail(a->exchange, 401, detail);
}

static void refuse_sign_on(const struct http_attempt *a, bool is_final)
{
	const char *of_account =
		is_final ? "your account cannot use single sign-on here; the server's log has the reason"
			 : "your account cannot be checked now; try again later";
	char *detail = must_printf("The login has failed: %s.",
	                           a->sign_on_problem->kind != FAULT_NONE ? a->sign_on_problem->what : of_account);

	http_exchange_fail(a->exchange, is_final ? 401 : 503, detail);
	free(detail);
}

static void refuse_login(struct http_logins *l, const struct http_attempt *a, enum login_result result)
{
	struct http_exchange *x = a->exchange;

	if (a->sign_on_problem != NULL &&
	    (result == LOGIN_REFUSED || (result == LOGIN_UNAVAILABLE && !login_is_spent(&l->login)))) {
		refuse_sign_on(a, result == LOGIN_REFUSED);
		return;
	}
	switch (result) {
	case LOGIN_NEEDS_TLS:
		http_exchange_fail(x, 403, "Passwords are accepted only over HTTPS.");
		return;
	case LOGIN_UNKNOWN:
		if (a->is_token)
			refuse_credentials(a, "This server accepts no OAuth tokens.");
		else
			http_exchange_fail(x, 403, "Logins with a password are turned off (sasl_mech_list).");
		return;
	case LOGIN_TOO_MANY:
		http_exchange_fail(x, 429, "This user has too many connections (limit: max_connections_per_user).");
		return;
	case LOGIN_UNAVAILABLE:
		if (login_is_spent(&l->login))
			http_exchange_fail(
				x, 429,
				"Too many logins from this address or for this account have failed. Try again later.");
		else
			http_exchange_fail(x, 503, "The password cannot be checked now. Try again later.");
		return;
	default:
		refuse_credentials(a, a->is_token ? "The token is not valid." : "The name or the password is wrong.");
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

static void on_attempt_done(void *arg, enum login_result result);

/* An application password is valid for the protocols that it names, and it cannot name "http". */
static const struct login_class http_login_class = {
	.protocol = "http", .done = on_attempt_done, .has_mailboxes = true, .audience = LOGIN_FOR_ACCOUNT_PAGE
};
static const struct login_class console_login_class = {
	.protocol = "http", .done = on_attempt_done, .has_mailboxes = true, .audience = LOGIN_FOR_CONSOLE
};
static const struct login_class form_login_class = { .protocol = "http",
	                                             .done = on_attempt_done,
	                                             .has_mailboxes = true,
	                                             .asks_for_factor = true,
	                                             .audience = LOGIN_FOR_ACCOUNT_PAGE };
static const struct login_class console_form_login_class = { .protocol = "http",
	                                                     .done = on_attempt_done,
	                                                     .has_mailboxes = true,
	                                                     .asks_for_factor = true,
	                                                     .audience = LOGIN_FOR_CONSOLE };
static const struct login_class mail_login_classes[HTTP_MAIL_PROTOCOLS] = {
	[HTTP_JMAP] = { .protocol = "jmap",
	                .done = on_attempt_done,
	                .takes_tokens = true,
	                .has_mailboxes = true,
	                .audience = LOGIN_FOR_INBOX_OWNERS },
	[HTTP_DAV] = { .protocol = "dav",
	               .done = on_attempt_done,
	               .takes_tokens = true,
	               .has_mailboxes = true,
	               .audience = LOGIN_FOR_INBOX_OWNERS },
};

static const struct login_class *api_login_class(const struct http_connection *h, bool is_form)
{
	if (h->service->is_console != NULL && h->service->is_console(h->arg))
		return is_form ? &console_form_login_class : &console_login_class;
	return is_form ? &form_login_class : &http_login_class;
}

/* After a bad token, OAUTHBEARER sends a challenge and fails with the client's next line. */
static enum login_result end_exchange(struct http_logins *l, enum login_result result)
{
	return result == LOGIN_CONTINUE ? login_line(&l->login, BYTES_LIT("AQ==")) : result;
}

static enum login_result check_attempt(struct http_logins *l, const struct http_attempt *a)
{
	const struct bytes secret = buffer_bytes(&a->secret);

	if (login_is_spent(&l->login))
		return LOGIN_UNAVAILABLE;
	login_set_class(&l->login,
	                a->is_for_mail ? &mail_login_classes[a->protocol] : api_login_class(l->connection, a->is_form));
	if (a->is_token)
		return end_exchange(l, login_token_of_request(&l->login, secret));
	if (a->sign_on_problem != NULL)
		return end_exchange(l, login_sign_on(&l->login, secret, a->sign_on_problem));
	return login_password_of_request(&l->login, bytes_sub(secret, 0, a->name_length),
	                                 bytes_from(secret, a->name_length));
}

static void run_attempts(struct http_logins *l)
{
	if (l->is_running)
		return;
	l->is_running = true;
	while (l->current == NULL && !list_is_empty(&l->queue)) {
		struct http_attempt *next = LIST_OBJECT(l->queue.next, struct http_attempt, in_queue);
		enum login_result result;

		if (!http_serve_client(next->exchange)) {
			http_exchange_fail(next->exchange, 429, HTTP_ADDRESS_IS_FULL); /* which cancels the attempt */
			continue;
		}
		list_remove(&next->in_queue);
		l->current = next;
		result = check_attempt(l, next);
		if (result != LOGIN_WAITS)
			finish_attempt(l, result);
	}
	l->is_running = false;
}

static void on_attempt_done(void *arg, enum login_result result)
{
	struct http_logins *l = arg;

	result = end_exchange(l, result);
	if (result == LOGIN_WAITS)
		return;
	l->is_running = true;
	finish_attempt(l, result);
	l->is_running = false;
	run_attempts(l);
}

static void begin_logins(struct http_logins *l)
{
	const struct http_connection *h = l->connection;

	l->login = (struct login){ 0 };
	login_init(&l->login, &http_login_class, h->service->login_service, h->conn, &l->identity, l);
}

bool http_is_logging_in(const struct http_connection *h)
{
	return h->logins != NULL && h->logins->current != NULL;
}

void http_logins_reset(struct http_connection *h)
{
	if (h->logins == NULL)
		return;
	login_fini(&h->logins->login);
	begin_logins(h->logins);
}

static struct http_logins *logins_of(struct http_connection *h)
{
	if (h->logins == NULL) {
		h->logins = must_calloc(1, sizeof(*h->logins));
		h->logins->connection = h;
		list_init(&h->logins->queue);
		begin_logins(h->logins);
	}
	return h->logins;
}

void http_logins_export(const struct http_connection *h, struct login_message *m)
{
	if (h->logins == NULL)
		return;
	m->count = h->logins->login.failures;
	m->given = h->logins->login.accepted;
	m->flags |= h->logins->login.is_spent ? WIRE_IS_SPENT : 0u;
}

void http_logins_import(struct http_connection *h, const struct login_message *m)
{
	struct login *l;

	if (m->count == 0 && m->given == 0)
		return;
	l = &logins_of(h)->login;
	if (h->version == &http_relayed_version)
		login_set_class(l, api_login_class(h, false));
	l->failures = m->count > l->failures ? (uint16_t)m->count : l->failures;
	l->accepted = m->given;
	l->is_spent |= (m->flags & WIRE_IS_SPENT) != 0;
	if (l->is_spent)
		http_connection_retire(h);
}

static void queue_attempt(struct http_attempt attempt, struct bytes name, struct bytes password)
{
	struct http_logins *l = logins_of(attempt.exchange->connection);
	struct http_attempt *a = must_alloc(sizeof(*a));

	/* No other protocol can carry longer credentials. Empty ones fail as any wrong password does. */
	if (name.n + password.n > LOGIN_LINE_MAX)
		name = password = BYTES_NONE;
	*a = attempt;
	a->name_length = name.n;
	buffer_add(&a->secret, name);
	buffer_add(&a->secret, password);
	a->exchange->attempt = a;
	list_push(&l->queue, &a->in_queue);
	run_attempts(l);
}

void http_login_before_factor(struct http_exchange *x, struct bytes name, struct bytes password, http_login_fn *fn,
                              void *arg)
{
	queue_attempt((struct http_attempt){ .exchange = x, .is_form = true, .fn = fn, .arg = arg }, name, password);
}

void http_login(struct http_exchange *x, struct bytes name, struct bytes password, bool wants_challenge,
                http_login_fn *fn, void *arg)
{
	queue_attempt((struct http_attempt){ .exchange = x, .wants_challenge = wants_challenge, .fn = fn, .arg = arg },
	              name, password);
}

void http_login_by_sign_on(struct http_exchange *x, struct bytes proof, http_login_fn *fn, void *arg)
{
	struct fault *problem = must_calloc(1, sizeof(*problem));

	queue_attempt((struct http_attempt){ .exchange = x, .sign_on_problem = problem, .fn = fn, .arg = arg },
	              BYTES_NONE, proof);
}

bool http_use_url_credentials(struct http_exchange *x)
{
	const struct bytes token = http_query_value(x->request.query, "access_token");
	const struct bytes encoded = token.n > 0 ? token : http_query_value(x->request.query, "basic");
	struct buffer value = { 0 };

	if (encoded.n == 0)
		return false;
	buffer_add_str(&value, token.n > 0 ? "Bearer " : "Basic ");
	(void)http_percent_decode(encoded, false, &value);
	x->joined.is_secret = true;
	x->url_credentials = arena_copy(&x->joined, buffer_bytes(&value));
	explicit_bzero(value.p, value.cap);
	buffer_fini(&value);
	return true;
}

/* An OAuth token cannot contain a colon. */
void http_login_for_mail(struct http_exchange *x, enum http_mail_protocol protocol, http_login_fn *fn, void *arg)
{
	const struct bytes value = http_field(x, "Authorization"), bearer = BYTES_LIT("Bearer ");
	struct http_attempt attempt = {
		.exchange = x, .is_for_mail = true, .protocol = protocol, .fn = fn, .arg = arg
	};
	struct buffer secret = { 0 };
	struct bytes name, password;

	if (bytes_starts_nocase(value, bearer)) {
		const struct bytes token = bytes_trim(bytes_from(value, bearer.n));
		const size_t colon = bytes_find(token, ':');

		attempt.is_token = colon == token.n;
		queue_attempt(attempt, bytes_sub(token, 0, colon), bytes_from(token, colon + 1));
	} else if (http_basic_credentials(value, &secret, &name, &password)) {
		queue_attempt(attempt, name, password);
	} else {
		refuse_credentials(&attempt, "The field Authorization must have a Basic password or a Bearer token.");
	}
	if (secret.p != NULL)
		explicit_bzero(secret.p, secret.cap);
	buffer_fini(&secret);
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
