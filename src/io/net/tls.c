/* tls.c - a context is made again from its files when they are read again; connections keep the one they began with.
 * That a server's certificate expires soon is logged once a day, when somebody connects. */
#include "tls.h"

#include <openssl/err.h>
#include <openssl/x509v3.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <stdio.h>
#include <time.h>

#include "alloc.h"
#include "clock.h"
#include "file.h"
#include "log.h"
#include "tls_private.h"
#include "utc.h"

/* What a context is made of. A server's ca_file is its clients'. */
struct tls_files {
	const char *cert, *key, *ca_file;
};

struct tls_context {
	bool is_server;
	struct tls_public *public; /* a server's other certificates */
	pthread_mutex_t lock;      /* guards ctx */
	SSL_CTX *ctx; /* NULL: of the system's authorities, and nobody was dialled yet; reading all of them takes 0.1 s
	               */
	atomic_int_least64_t expires_s; /* of a server's certificate */
	atomic_int_least64_t begins_s;
	atomic_int_least64_t warned_s; /* when it was last logged that it expires */
};

const char *tls_error(char *text, size_t size)
{
	unsigned long err = ERR_get_error();

	if (err == 0)
		(void)snprintf(text, size, "no reason given");
	else if (ERR_reason_error_string(err) != NULL)
		(void)snprintf(text, size, "%s", ERR_reason_error_string(err));
	else
		ERR_error_string_n(err, text, size);
	ERR_clear_error();
	return text;
}

static SSL_CTX *refuse(SSL_CTX *ctx, struct fault *why, const char *file, const char *what)
{
	char text[200];

	(void)fault_set(why, FAULT_OPERATOR, "%s: %s: %s", file, what, tls_error(text, sizeof(text)));
	/* OpenSSL has only a number for a file that it cannot open. */
	if (strcmp(file, "TLS") != 0)
		(void)file_is_readable(file, why);
	SSL_CTX_free(ctx);
	return NULL;
}

/* Clients are asked for certificates. What is wrong with one is kept with the session and looked at by whoever wants to
 * rely on it. */
static int note_verified(int ok, X509_STORE_CTX *ctx)
{
	(void)ok;
	(void)ctx;
	return 1;
}

/* Authorities and, where the file has any, lists of revoked certificates: then those are asked about each certificate.
 */
static bool ask_clients(SSL_CTX *ctx, const char *ca_file)
{
	X509_STORE *store = SSL_CTX_get_cert_store(ctx);
	STACK_OF(X509_OBJECT) * objects;

	if (SSL_CTX_load_verify_locations(ctx, ca_file, NULL) != 1)
		return false;
	objects = X509_STORE_get0_objects(store);
	for (int i = 0; i < sk_X509_OBJECT_num(objects); i++) {
		if (X509_OBJECT_get_type(sk_X509_OBJECT_value(objects, i)) == X509_LU_CRL)
			(void)X509_STORE_set_flags(store, X509_V_FLAG_CRL_CHECK);
	}
	SSL_CTX_set_client_CA_list(ctx, SSL_load_client_CA_file(ca_file));
	SSL_CTX_set_verify(ctx, SSL_VERIFY_PEER, note_verified);
	return SSL_CTX_set_session_id_context(ctx, (const unsigned char *)"roost", 5) == 1;
}

int64_t tls_seconds(const ASN1_TIME *time)
{
	struct tm tm;

	return ASN1_TIME_to_tm(time, &tm) == 1 ? (int64_t)timegm(&tm) : 0;
}

bool tls_check_dates(const X509 *cert, const char *file, const char *cure, struct fault *why)
{
	int64_t from_s = tls_seconds(X509_get0_notBefore(cert)), to_s = tls_seconds(X509_get0_notAfter(cert)),
		now_s = clock_wall_s();
	char text[UTC_TEXT], now[UTC_TEXT];

	if (now_s >= from_s && now_s < to_s)
		return true;
	utc_text(now_s < from_s ? from_s : to_s, UTC_READABLE, text);
	utc_text(now_s, UTC_READABLE, now);
	return fault_set(why, FAULT_OPERATOR, "%s: the certificate %s %s, and this host's clock says %s; %s", file,
	                 now_s < from_s ? "is not valid before" : "has expired at", text, now,
	                 now_s < from_s ? TLS_CURE_EARLY : cure);
}

/* Whether the certificate of CTX, from FILE, is valid now. */
static bool is_valid_now(const SSL_CTX *ctx, const char *file, struct fault *why)
{
	return tls_check_dates(SSL_CTX_get0_certificate(ctx), file, TLS_CURE_LATE, why);
}

/* With their lengths in front, the preferred one first. */
static unsigned char http_protocols[] = "\x02h2\x08http/1.1";

void tls_session_offer_http2(SSL *ssl)
{
	(void)SSL_set_app_data(ssl, http_protocols);
}

static int select_protocol(SSL *ssl, const unsigned char **out, unsigned char *out_length, const unsigned char *in,
                           unsigned in_length, void *arg)
{
	unsigned char *chosen;

	if (SSL_get_app_data(ssl) != http_protocols ||
	    SSL_select_next_proto(&chosen, out_length, http_protocols, sizeof(http_protocols) - 1, in, in_length) !=
	            OPENSSL_NPN_NEGOTIATED)
		return SSL_TLSEXT_ERR_NOACK;
	*out = chosen;
	return SSL_TLSEXT_ERR_OK;
}

/* A client dials only the cluster's daemons, for every login, and a system's preference for P-384 would triple the cost
 * of that. Servers still enforce their system's policy. A list that this OpenSSL does not know changes nothing. */
static void prefer_cheap_algorithms(SSL_CTX *ctx)
{
	/* OpenSSL 3.5 also has the post-quantum hybrid. A star sends a key share, which saves a round trip. */
	if (SSL_CTX_set1_groups_list(ctx, "*X25519MLKEM768:*X25519:P-256:P-384:P-521") != 1)
		(void)SSL_CTX_set1_groups_list(ctx, "X25519:P-256:P-384:P-521");
	(void)SSL_CTX_set_ciphersuites(ctx,
	                               "TLS_AES_128_GCM_SHA256:TLS_AES_256_GCM_SHA384:TLS_CHACHA20_POLY1305_SHA256");
	ERR_clear_error();
}

static SSL_CTX *make(bool is_server, const struct tls_files *t, struct fault *why)
{
	SSL_CTX *ctx = SSL_CTX_new(is_server ? TLS_server_method() : TLS_client_method());

	if (ctx == NULL)
		return refuse(NULL, why, "TLS", "cannot start");
	(void)SSL_CTX_set_min_proto_version(ctx, TLS1_2_VERSION);
	(void)SSL_CTX_set_mode(ctx, SSL_MODE_ENABLE_PARTIAL_WRITE | SSL_MODE_ACCEPT_MOVING_WRITE_BUFFER |
	                                    SSL_MODE_RELEASE_BUFFERS | SSL_MODE_AUTO_RETRY);
	(void)SSL_CTX_set_options(ctx, SSL_OP_NO_RENEGOTIATION | SSL_OP_IGNORE_UNEXPECTED_EOF);
	if (is_server) {
		SSL_CTX_set_alpn_select_cb(ctx, select_protocol, NULL);
		if (SSL_CTX_use_certificate_chain_file(ctx, t->cert) != 1)
			return refuse(ctx, why, t->cert, "cannot use as certificate chain");
		if (SSL_CTX_use_PrivateKey_file(ctx, t->key, SSL_FILETYPE_PEM) != 1)
			return refuse(ctx, why, t->key, "cannot use as private key");
		if (SSL_CTX_check_private_key(ctx) != 1)
			return refuse(ctx, why, t->key, "does not belong to the certificate");
		if (t->ca_file != NULL && !ask_clients(ctx, t->ca_file))
			return refuse(ctx, why, t->ca_file, "cannot use as authorities of clients");
		/* The default of two costs both sides time at every login. One ticket serves several connections. */
		(void)SSL_CTX_set_num_tickets(ctx, 1);
		SSL_CTX_set_client_hello_cb(ctx, tls_public_on_hello, NULL);
		return ctx;
	}
	SSL_CTX_set_verify(ctx, SSL_VERIFY_PEER, NULL);
	prefer_cheap_algorithms(ctx);
	tls_resume_enable(ctx);
	if (t->ca_file == NULL ? SSL_CTX_set_default_verify_paths(ctx) != 1
	                       : SSL_CTX_load_verify_locations(ctx, t->ca_file, NULL) != 1)
		return refuse(ctx, why, t->ca_file == NULL ? "TLS" : t->ca_file, "cannot use as authorities");
	return ctx;
}

/* Log that the certificate expires soon, or has expired, if that was not done today. */
static void watch(struct tls_context *t)
{
	int64_t now_s = clock_wall_s(), left_s = atomic_load(&t->expires_s) - now_s,
		warned_s = atomic_load(&t->warned_s);

	if (!t->is_server || left_s >= TLS_SOON_S || now_s - warned_s < TLS_DAY_S ||
	    !atomic_compare_exchange_strong(&t->warned_s, &warned_s, now_s))
		return;
	if (left_s > 0)
		log_event(LOG_WARNING, "tls.certificate.expires_soon", LOG_I64("days", left_s / TLS_DAY_S));
	else
		log_event(LOG_ERROR, "tls.certificate.expired", LOG_I64("days_ago", -left_s / TLS_DAY_S));
}

static void put(struct tls_context *t, SSL_CTX *ctx)
{
	SSL_CTX *old;

	(void)pthread_mutex_lock(&t->lock);
	old = t->ctx;
	t->ctx = ctx;
	(void)pthread_mutex_unlock(&t->lock);
	SSL_CTX_free(old);
	if (t->is_server) {
		atomic_store(&t->begins_s, tls_seconds(X509_get0_notBefore(SSL_CTX_get0_certificate(ctx))));
		atomic_store(&t->expires_s, tls_seconds(X509_get0_notAfter(SSL_CTX_get0_certificate(ctx))));
	}
	atomic_store(&t->warned_s, 0);
}

static bool is_of_system(bool is_server, const struct tls_files *files)
{
	return !is_server && files->ca_file == NULL;
}

static struct tls_context *open_context(bool is_server, const struct tls_files *files, struct fault *why)
{
	SSL_CTX *ctx = is_of_system(is_server, files) ? NULL : make(is_server, files, why);
	struct tls_context *t;
	struct fault invalid;

	if (ctx == NULL && !is_of_system(is_server, files))
		return NULL;
	t = must_calloc(1, sizeof(*t));
	t->is_server = is_server;
	t->public = is_server ? tls_public_new() : NULL;
	(void)pthread_mutex_init(&t->lock, NULL);
	put(t, ctx);
	if (is_server && !is_valid_now(ctx, files->cert, &invalid)) {
		log_event(LOG_ERROR, "tls.certificate.invalid", LOG_FAULT(&invalid));
		atomic_store(&t->warned_s, clock_wall_s());
	}
	watch(t);
	return t;
}

struct tls_context *tls_server_new(const char *cert, const char *key, const char *login_ca, struct fault *why)
{
	return open_context(true, &(const struct tls_files){ cert, key, login_ca }, why);
}

bool tls_server_check(const char *cert, const char *key, const char *login_ca, struct fault *why)
{
	SSL_CTX *ctx = make(true, &(const struct tls_files){ cert, key, login_ca }, why);
	bool ok = ctx != NULL && is_valid_now(ctx, cert, why);

	SSL_CTX_free(ctx);
	return ok;
}

struct tls_context *tls_client_new(const char *ca_file, struct fault *why)
{
	return open_context(false, &(const struct tls_files){ .ca_file = ca_file }, why);
}

bool tls_reload(struct tls_context *t, const char *cert, const char *key, const char *ca_file, struct fault *why)
{
	const struct tls_files files = { cert, key, ca_file };
	SSL_CTX *ctx = is_of_system(t->is_server, &files) ? NULL : make(t->is_server, &files, why);

	if (ctx == NULL && !is_of_system(t->is_server, &files))
		return false;
	if (t->is_server && !is_valid_now(ctx, cert, why)) {
		SSL_CTX_free(ctx);
		return false;
	}
	put(t, ctx);
	watch(t);
	return true;
}

bool tls_validity(const struct tls_context *t, int64_t *from_r, int64_t *to_r)
{
	if (t == NULL)
		return false;
	*from_r = atomic_load(&t->begins_s);
	*to_r = atomic_load(&t->expires_s);
	return true;
}

/* A reference of the caller's own, or NULL. */
static SSL_CTX *hold_context(struct tls_context *t)
{
	SSL_CTX *ctx = NULL;

	if (t == NULL)
		return NULL;
	(void)pthread_mutex_lock(&t->lock);
	if (t->ctx != NULL && SSL_CTX_up_ref(t->ctx) == 1)
		ctx = t->ctx;
	(void)pthread_mutex_unlock(&t->lock);
	return ctx;
}

/* Of several that fit, as after the renewal of a CA, the last one counts. INT64_MAX: there is none. */
static int64_t issuer_expiry(X509_STORE *store, X509 *cert)
{
	STACK_OF(X509) *all = X509_STORE_get1_all_certs(store);
	int64_t latest_s = 0;

	for (int i = 0; i < sk_X509_num(all); i++) {
		X509 *ca = sk_X509_value(all, i);

		if (X509_check_issued(ca, cert) == X509_V_OK && tls_seconds(X509_get0_notAfter(ca)) > latest_s)
			latest_s = tls_seconds(X509_get0_notAfter(ca));
	}
	sk_X509_pop_free(all, X509_free);
	return latest_s > 0 ? latest_s : INT64_MAX;
}

bool tls_authority_expiry(struct tls_context *server, struct tls_context *client, int64_t *to_r)
{
	SSL_CTX *own = hold_context(server), *trusting = hold_context(client);
	STACK_OF(X509) *chain = NULL;

	*to_r = INT64_MAX;
	if (own != NULL && trusting != NULL && SSL_CTX_get0_chain_certs(own, &chain) == 1) {
		X509 *cert = SSL_CTX_get0_certificate(own);
		int64_t chain_s = INT64_MAX;

		/* The part of the chain above a trusted CA does not matter. */
		for (int i = 0; (*to_r = issuer_expiry(SSL_CTX_get_cert_store(trusting), cert)) == INT64_MAX &&
		                i < sk_X509_num(chain);
		     i++) {
			cert = sk_X509_value(chain, i);
			if (tls_seconds(X509_get0_notAfter(cert)) < chain_s)
				chain_s = tls_seconds(X509_get0_notAfter(cert));
		}
		if (chain_s < *to_r)
			*to_r = chain_s;
	}
	SSL_CTX_free(own);
	SSL_CTX_free(trusting);
	return *to_r != INT64_MAX;
}

void tls_metrics(const struct tls_context *t, struct buffer *to)
{
	if (t == NULL)
		return;
	buffer_addf(to, "roost_tls_certificate_expires_seconds %lld\n", (long long)atomic_load(&t->expires_s));
	tls_public_metrics(t->public, to);
}

struct tls_public *tls_public_of(const struct tls_context *t)
{
	return t->public;
}

void tls_free(struct tls_context **tp)
{
	struct tls_context *t = *tp;

	if (t == NULL)
		return;
	*tp = NULL;
	SSL_CTX_free(t->ctx);
	tls_public_free(&t->public);
	(void)pthread_mutex_destroy(&t->lock);
	free(t);
}

/* RFC 6125: an address is checked as an address, anything else as a name. */
static bool set_host(SSL *ssl, const char *host)
{
	X509_VERIFY_PARAM *param = SSL_get0_param(ssl);

	if (X509_VERIFY_PARAM_set1_ip_asc(param, host) == 1)
		return true;
	ERR_clear_error();
	return SSL_set1_host(ssl, host) == 1 && SSL_set_tlsext_host_name(ssl, host) == 1;
}

SSL *tls_session_new(struct tls_context *t, const char *host, struct fault *why)
{
	SSL *ssl;
	char text[200];

	watch(t);
	(void)pthread_mutex_lock(&t->lock);
	if (t->ctx == NULL)
		t->ctx = make(false, &(const struct tls_files){ .ca_file = NULL }, why);
	ssl = t->ctx == NULL ? NULL : SSL_new(t->ctx);
	(void)pthread_mutex_unlock(&t->lock);
	if (ssl == NULL || (host != NULL && !set_host(ssl, host))) {
		(void)fault_set(why, FAULT_TRANSIENT, "TLS session: %s", tls_error(text, sizeof(text)));
		SSL_free(ssl);
		return NULL;
	}
	if (t->is_server)
		SSL_set_accept_state(ssl);
	else
		SSL_set_connect_state(ssl);
	return ssl;
}
