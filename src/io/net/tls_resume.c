/* tls_resume.c - lets a client resume TLS 1.3 sessions. A frontend connects to a backend for every login, and parsing
 * and verifying the same certificate each time would cost more than the rest of that connection.
 *
 * A resumed session still has a new key exchange. Only the ticket of a full handshake is kept, so the certificate is
 * verified again every few minutes. The tickets belong to the context, so a reload of the authorities discards them. */
#include <pthread.h>
#include <stdlib.h>
#include <sys/param.h>

#include "alloc.h"
#include "clock.h"
#include "map.h"
#include "tls_private.h"

#define TICKET_LIFETIME_S 600
#define MAX_TICKETS 1024

struct kept_ticket {
	SSL_SESSION *session;
	int64_t from_s, until_s; /* by the wall clock, as the certificate's dates are */
};

struct kept_tickets {
	pthread_mutex_t lock;
	struct map by_server; /* "HOST ADDRESS" -> struct kept_ticket */
};

static int tickets_index, server_index; /* among the application data of a context, and of a session */

static void free_ticket(void *arg)
{
	struct kept_ticket *t = arg;

	if (t != NULL)
		SSL_SESSION_free(t->session);
	free(t);
}

static void free_tickets(void *ctx, void *data, CRYPTO_EX_DATA *all, int index, long number, void *arg)
{
	struct kept_tickets *tickets = data;

	if (tickets == NULL)
		return;
	map_fini_with(&tickets->by_server, free_ticket);
	(void)pthread_mutex_destroy(&tickets->lock);
	free(tickets);
}

static void free_server_name(void *ssl, void *name, CRYPTO_EX_DATA *all, int index, long number, void *arg)
{
	free(name);
}

static void reserve_indexes(void)
{
	tickets_index = SSL_CTX_get_ex_new_index(0, NULL, NULL, NULL, free_tickets);
	server_index = SSL_get_ex_new_index(0, NULL, NULL, NULL, free_server_name);
}

/* OpenSSL invalidates a session that has been resumed, so it only ever gets copies. 0: SESSION remains OpenSSL's. */
static int keep_ticket(SSL *ssl, SSL_SESSION *session)
{
	struct kept_tickets *tickets = SSL_CTX_get_ex_data(SSL_get_SSL_CTX(ssl), tickets_index);
	const char *server = SSL_get_ex_data(ssl, server_index);
	const X509 *certificate = SSL_get0_peer_certificate(ssl);
	struct kept_ticket *t;

	if (server == NULL || certificate == NULL || SSL_session_reused(ssl) || SSL_version(ssl) != TLS1_3_VERSION)
		return 0;
	t = must_calloc(1, sizeof(*t));
	t->session = SSL_SESSION_dup(session);
	t->from_s = clock_wall_s();
	t->until_s = MIN(t->from_s + TICKET_LIFETIME_S, tls_seconds(X509_get0_notAfter(certificate)));
	(void)pthread_mutex_lock(&tickets->lock);
	if (tickets->by_server.n >= MAX_TICKETS)
		map_fini_with(&tickets->by_server, free_ticket);
	free_ticket(map_put(&tickets->by_server, bytes_of(server), t));
	(void)pthread_mutex_unlock(&tickets->lock);
	return 0;
}

void tls_resume_enable(SSL_CTX *ctx)
{
	static pthread_once_t once = PTHREAD_ONCE_INIT;
	struct kept_tickets *tickets = must_calloc(1, sizeof(*tickets));

	(void)pthread_once(&once, reserve_indexes);
	(void)pthread_mutex_init(&tickets->lock, NULL);
	if (SSL_CTX_set_ex_data(ctx, tickets_index, tickets) != 1)
		abort();
	(void)SSL_CTX_set_session_cache_mode(ctx, SSL_SESS_CACHE_CLIENT | SSL_SESS_CACHE_NO_INTERNAL_STORE);
	SSL_CTX_sess_set_new_cb(ctx, keep_ticket);
}

void tls_resume(SSL *ssl, const char *host, const char *address)
{
	struct kept_tickets *tickets = SSL_CTX_get_ex_data(SSL_get_SSL_CTX(ssl), tickets_index);
	const int64_t now_s = clock_wall_s();
	char *server = must_printf("%s %s", host, address);
	const struct kept_ticket *t;
	SSL_SESSION *copy = NULL;

	(void)pthread_mutex_lock(&tickets->lock);
	t = map_get(&tickets->by_server, bytes_of(server));
	if (t != NULL && t->session != NULL && now_s >= t->from_s && now_s < t->until_s)
		copy = SSL_SESSION_dup(t->session);
	(void)pthread_mutex_unlock(&tickets->lock);
	if (copy != NULL)
		(void)SSL_set_session(ssl, copy);
	SSL_SESSION_free(copy);
	if (SSL_set_ex_data(ssl, server_index, server) != 1)
		free(server);
}
