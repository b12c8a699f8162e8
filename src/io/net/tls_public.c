/* tls_public.c - chooses a connection's certificate when the ClientHello arrives. Only the certificate and its key are
 * replaced, so all other settings of the server's context apply to every connection. */
#include "tls_public.h"

#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/x509v3.h>
#include <pthread.h>
#include <stdlib.h>
#include <string.h>

#include "alloc.h"
#include "clock.h"
#include "cursor.h"
#include "json.h"
#include "log.h"
#include "metric.h"
#include "tls_certificates.h"
#include "tls_private.h"

/* The most certificates in the status. */
#define MAX_REPORTED 20

/* What a session knows about the port that it was accepted at. */
struct tls_port {
	struct tls_public *public;
	bool has_tools;
};

struct tls_public {
	struct tls_port for_clients, for_all;

	pthread_mutex_t lock; /* guards the rest */
	struct tls_certificates set;
	struct bytes default_name, own_name; /* in the set's arena */
	int64_t warned_s;                    /* when expiring certificates were last logged */
};

static int port_index; /* of the struct tls_port among a session's application data */

static void reserve_port_index(void)
{
	port_index = SSL_get_ex_new_index(0, NULL, NULL, NULL, NULL);
}

struct tls_public *tls_public_new(void)
{
	static pthread_once_t once = PTHREAD_ONCE_INIT;
	struct tls_public *p = must_calloc(1, sizeof(*p));

	(void)pthread_once(&once, reserve_port_index);
	(void)pthread_mutex_init(&p->lock, NULL);
	p->for_clients = (struct tls_port){ p, false };
	p->for_all = (struct tls_port){ p, true };
	return p;
}

void tls_public_free(struct tls_public **p)
{
	if (*p == NULL)
		return;
	tls_certificates_fini(&(*p)->set);
	(void)pthread_mutex_destroy(&(*p)->lock);
	free(*p);
	*p = NULL;
}

/* Expiry. */

/* ACME clients renew when a third of the lifetime is left, so a short-lived certificate gets a later warning. */
static bool expires_soon(const struct tls_certificate *c, int64_t now_s)
{
	const int64_t left_s = c->expires_s - now_s;

	return left_s < TLS_SOON_S && left_s < (c->expires_s - c->begins_s) / 4;
}

/* With the lock. */
static void log_expiring_daily(struct tls_public *p)
{
	const int64_t now_s = clock_wall_s();

	if (now_s - p->warned_s < TLS_DAY_S)
		return;
	p->warned_s = now_s;
	for (size_t i = 0; i < p->set.count; i++) {
		const struct tls_certificate *c = &p->set.at[i];

		if (c->expires_s <= now_s)
			log_event(LOG_ERROR, "tls.certificate.expired", LOG_STR("certificate", c->name),
			          LOG_I64("days_ago", (now_s - c->expires_s) / TLS_DAY_S));
		else if (expires_soon(c, now_s))
			log_event(LOG_WARNING, "tls.certificate.expires_soon", LOG_STR("certificate", c->name),
			          LOG_I64("days", (c->expires_s - now_s) / TLS_DAY_S));
	}
}

void tls_public_load(struct tls_context *t, const struct tls_public_options *o, struct fault_list *problems)
{
	struct tls_public *p = tls_public_of(t);
	struct tls_certificates set = { 0 }, old;

	if (o->dir != NULL)
		tls_certificates_read(&set, o->dir, &p->set, problems);
	(void)pthread_mutex_lock(&p->lock);
	old = p->set;
	p->set = set;
	p->default_name = arena_copy(&p->set.arena, bytes_of(o->default_name));
	p->own_name = arena_copy(&p->set.arena, bytes_of(o->own_name));
	p->warned_s = 0;
	(void)pthread_mutex_unlock(&p->lock);
	tls_certificates_fini(&old);
}

void tls_public_check(const char *dir, struct fault_list *problems)
{
	struct tls_certificates set = { 0 };

	tls_certificates_read(&set, dir, &(const struct tls_certificates){ 0 }, problems);
	tls_certificates_fini(&set);
}

/* The ClientHello. */

/* Take a vector of RFC 8446 section 3.4, whose length has WIDTH bytes. Empty if it is malformed. */
static struct bytes take_vector(struct cursor *in, size_t width)
{
	struct bytes length, content;

	if (!cursor_bytes(in, width, &length))
		return BYTES_NONE;
	return cursor_bytes(in, bytes_read_be(length), &content) ? content : BYTES_NONE;
}

/* The list that the extension TYPE consists of. */
static struct cursor hello_list(SSL *ssl, unsigned type)
{
	struct bytes extension = BYTES_NONE;
	struct cursor in;

	(void)SSL_client_hello_get0_ext(ssl, type, &extension.p, &extension.n);
	in = cursor_of(extension);
	return cursor_of(take_vector(&in, 2));
}

static struct bytes requested_host(SSL *ssl)
{
	struct cursor in = hello_list(ssl, TLSEXT_TYPE_server_name);
	const struct bytes host = cursor_take(&in, TLSEXT_NAMETYPE_host_name) ? take_vector(&in, 2) : BYTES_NONE;

	return bytes_ends(host, BYTES_LIT(".")) ? bytes_sub(host, 0, host.n - 1) : host;
}

static bool asks_for_cluster(SSL *ssl)
{
	struct cursor in = hello_list(ssl, TLSEXT_TYPE_application_layer_protocol_negotiation);

	return bytes_equal_str(take_vector(&in, 1), TLS_CLUSTER_PROTOCOL);
}

/* The choice. NULL stands for the server's own certificate, OWN. */

static bool certifies_host(X509 *own, struct bytes host)
{
	return host.n > 0 && X509_check_host(own, (const char *)host.p, host.n, 0, NULL) == 1;
}

static bool certifies_an_address(const X509 *own)
{
	GENERAL_NAMES *names = X509_get_ext_d2i(own, NID_subject_alt_name, NULL, NULL);
	bool found = false;

	for (int i = 0; i < sk_GENERAL_NAME_num(names); i++)
		found = found || sk_GENERAL_NAME_value(names, i)->type == GEN_IPADD;
	GENERAL_NAMES_free(names);
	return found;
}

static const struct tls_certificate *default_certificate(const struct tls_public *p, X509 *own)
{
	const struct tls_certificate *c = tls_certificates_find(&p->set, p->default_name, true);

	return c != NULL || certifies_host(own, p->default_name) ? c : &p->set.at[0];
}

/* Tools of earlier releases do not send TLS_CLUSTER_PROTOCOL. They send the host's own name, or none if they connect
 * to an address. */
static const struct tls_certificate *choose_certificate(const struct tls_port *port, struct bytes host, X509 *own)
{
	const struct tls_public *p = port->public;
	const bool may_be_tool = port->has_tools && bytes_equal_nocase(host, p->own_name) &&
	                         !bytes_equal_nocase(host, p->default_name) && certifies_host(own, host);
	const struct tls_certificate *c = tls_certificates_find(&p->set, host, !may_be_tool);

	if (c != NULL)
		return c;
	if (host.n > 0 ? certifies_host(own, host) : port->has_tools && certifies_an_address(own))
		return NULL;
	return default_certificate(p, own);
}

/* A session can be resumed only with the certificate that it began with, which channel binding relies on. */
static bool present_certificate(SSL *ssl, const struct tls_certificate *c)
{
	SSL_certs_clear(ssl);
	return SSL_use_cert_and_key(ssl, c->leaf, c->key, c->chain, 1) == 1 &&
	       SSL_set_session_id_context(ssl, c->digest, sizeof(c->digest)) == 1;
}

int tls_public_on_hello(SSL *ssl, int *alert_r, void *arg)
{
	const struct tls_port *port = SSL_get_ex_data(ssl, port_index);
	const struct tls_certificate *c = NULL;
	bool ok;

	(void)arg;
	if (port == NULL)
		return SSL_CLIENT_HELLO_SUCCESS;
	(void)SSL_set_ex_data(ssl, port_index, NULL); /* a repeated ClientHello keeps the choice */
	(void)pthread_mutex_lock(&port->public->lock);
	log_expiring_daily(port->public);
	if (port->public->set.count > 0 && !asks_for_cluster(ssl))
		c = choose_certificate(port, requested_host(ssl), SSL_get_certificate(ssl));
	ok = c == NULL || present_certificate(ssl, c);
	(void)pthread_mutex_unlock(&port->public->lock);
	if (!ok)
		*alert_r = SSL_AD_INTERNAL_ERROR;
	return ok ? SSL_CLIENT_HELLO_SUCCESS : SSL_CLIENT_HELLO_ERROR;
}

void tls_public_prepare(struct tls_public *p, SSL *ssl, enum tls_audience audience)
{
	if (audience != TLS_FOR_CLUSTER)
		(void)SSL_set_ex_data(ssl, port_index, audience == TLS_FOR_ALL ? &p->for_all : &p->for_clients);
}

/* Monitoring. */

bool tls_public_is_default(const struct tls_context *t)
{
	struct tls_public *p = tls_public_of(t);
	const struct tls_certificate *c;
	bool is_valid;

	(void)pthread_mutex_lock(&p->lock);
	c = tls_certificates_find(&p->set, p->default_name, true);
	if (p->default_name.n == 0 && p->set.count > 0)
		c = &p->set.at[0];
	is_valid = c != NULL && tls_certificate_is_valid(c);
	(void)pthread_mutex_unlock(&p->lock);
	return is_valid;
}

bool tls_public_covers(const struct tls_context *t, struct bytes host)
{
	struct tls_public *p = tls_public_of(t);
	const struct tls_certificate *c;
	bool is_valid;

	(void)pthread_mutex_lock(&p->lock);
	c = tls_certificates_find(&p->set, host, true);
	is_valid = c != NULL && tls_certificate_is_valid(c);
	(void)pthread_mutex_unlock(&p->lock);
	return is_valid;
}

static bool write_chain_in_pem(const struct tls_certificate *c, struct buffer *to)
{
	BIO *bio = BIO_new(BIO_s_mem());
	bool ok = bio != NULL && PEM_write_bio_X509(bio, c->leaf) == 1;
	BUF_MEM *text;

	for (int i = 0; ok && i < sk_X509_num(c->chain); i++)
		ok = PEM_write_bio_X509(bio, sk_X509_value(c->chain, i)) == 1;
	if (ok && BIO_get_mem_ptr(bio, &text) == 1)
		buffer_add(to, bytes_make(text->data, text->length));
	BIO_free(bio);
	return ok;
}

bool tls_public_chain_for(const struct tls_context *t, const char *host, struct buffer *to)
{
	struct tls_public *p = tls_public_of(t);
	const struct tls_certificate *c;
	bool ok = false;

	(void)pthread_mutex_lock(&p->lock);
	c = tls_certificates_find(&p->set, bytes_of(host), true);
	if (c != NULL && tls_certificate_is_valid(c))
		ok = write_chain_in_pem(c, to);
	(void)pthread_mutex_unlock(&p->lock);
	return ok;
}

/* Any label will do for a wildcard. */
static const char *first_host_of(const X509 *leaf, struct arena *a)
{
	GENERAL_NAMES *names = X509_get_ext_d2i(leaf, NID_subject_alt_name, NULL, NULL);
	char *host = NULL;

	for (int i = 0; host == NULL && i < sk_GENERAL_NAME_num(names); i++) {
		const GENERAL_NAME *name = sk_GENERAL_NAME_value(names, i);

		if (name->type == GEN_DNS)
			host = arena_str(a, bytes_make(ASN1_STRING_get0_data(name->d.dNSName),
			                               (size_t)ASN1_STRING_length(name->d.dNSName)));
	}
	GENERAL_NAMES_free(names);
	return host != NULL && host[0] == '*' ? arena_printf(a, "mail%s", host + 1) : host;
}

const char *tls_public_name_at(const struct tls_context *t, size_t index, struct arena *a)
{
	struct tls_public *p = tls_public_of(t);
	const char *host = NULL;

	(void)pthread_mutex_lock(&p->lock);
	if (p->set.count > 0)
		host = first_host_of(p->set.at[index % p->set.count].leaf, a);
	(void)pthread_mutex_unlock(&p->lock);
	return host;
}

bool tls_public_fingerprint(struct bytes chain, char fingerprint_r[TLS_FINGERPRINT_SIZE])
{
	BIO *bio = chain.n > 0 ? BIO_new_mem_buf(chain.p, bytes_fmt_len(chain)) : NULL;
	X509 *leaf = bio != NULL ? PEM_read_bio_X509(bio, NULL, NULL, NULL) : NULL;
	uint8_t digest[SHA256_DIGEST_LENGTH];
	const bool ok = leaf != NULL && X509_digest(leaf, EVP_sha256(), digest, NULL) == 1;

	memset(fingerprint_r, 0, TLS_FINGERPRINT_SIZE);
	if (ok)
		bytes_write_hex(fingerprint_r, bytes_make(digest, sizeof(digest)));
	X509_free(leaf);
	BIO_free(bio);
	ERR_clear_error();
	return ok;
}

static bool is_trusted_as(const struct tls_certificate *c, const char *host)
{
	X509_STORE *store = X509_STORE_new();
	X509_STORE_CTX *check = X509_STORE_CTX_new();
	const bool is_trusted = store != NULL && check != NULL && X509_STORE_set_default_paths(store) == 1 &&
	                        X509_STORE_CTX_init(check, store, c->leaf, c->chain) == 1 &&
	                        X509_STORE_CTX_set_purpose(check, X509_PURPOSE_SSL_SERVER) == 1 &&
	                        X509_VERIFY_PARAM_set1_host(X509_STORE_CTX_get0_param(check), host, 0) == 1 &&
	                        X509_verify_cert(check) == 1;

	X509_STORE_CTX_free(check);
	X509_STORE_free(store);
	ERR_clear_error();
	return is_trusted;
}

static bool digest_public_key(const X509 *leaf, struct tls_public_facts *facts)
{
	uint8_t *der = NULL, digest[SHA256_DIGEST_LENGTH];
	const int size = leaf != NULL ? i2d_X509_PUBKEY(X509_get_X509_PUBKEY(leaf), &der) : 0;
	const bool ok = size > 0 && SHA256(der, (size_t)size, digest) != NULL;

	if (ok)
		bytes_write_hex(facts->key_digest, bytes_make(digest, sizeof(digest)));
	OPENSSL_free(der);
	return ok;
}

bool tls_public_examine(struct tls_context *t, const char *host, struct tls_public_facts *facts_r)
{
	const struct tls_public *p = tls_public_of(t);
	const struct tls_certificate *c = tls_certificates_find(&p->set, bytes_of(host), true);
	SSL *own = tls_session_new(t, NULL, NULL);
	bool ok;

	if (c == NULL)
		c = tls_certificates_find(&p->set, p->default_name, true);
	*facts_r = (struct tls_public_facts){ .trusted_until_s = c != NULL && is_trusted_as(c, host) ? c->expires_s
		                                                                                     : 0 };
	ok = own != NULL && digest_public_key(c != NULL ? c->leaf : SSL_get_certificate(own), facts_r);
	SSL_free(own);
	return ok;
}

struct tls_public_facts tls_public_examine_chain(struct bytes chain, const char *host)
{
	BIO *bio = chain.n > 0 ? BIO_new_mem_buf(chain.p, bytes_fmt_len(chain)) : NULL;
	struct tls_certificate c = { .leaf = bio != NULL ? PEM_read_bio_X509(bio, NULL, NULL, NULL) : NULL,
		                     .chain = sk_X509_new_null() };
	struct tls_public_facts facts = { 0 };
	X509 *issuer;

	while (c.leaf != NULL && (issuer = PEM_read_bio_X509(bio, NULL, NULL, NULL)) != NULL) {
		if (sk_X509_push(c.chain, issuer) <= 0)
			X509_free(issuer);
	}
	if (digest_public_key(c.leaf, &facts) && is_trusted_as(&c, host))
		facts.trusted_until_s = tls_seconds(X509_get0_notAfter(c.leaf));
	sk_X509_pop_free(c.chain, X509_free);
	X509_free(c.leaf);
	BIO_free(bio);
	ERR_clear_error();
	return facts;
}

void tls_public_metrics(struct tls_public *p, struct buffer *to)
{
	(void)pthread_mutex_lock(&p->lock);
	for (size_t i = 0; i < p->set.count; i++) {
		buffer_add_str(to, "roost_tls_public_certificate_expires_seconds{");
		metric_add_label(to, "name", p->set.at[i].name);
		buffer_addf(to, "} %lld\n", (long long)p->set.at[i].expires_s);
	}
	(void)pthread_mutex_unlock(&p->lock);
}

static void add_certificate_json(const struct tls_certificate *c, bool is_default, struct buffer *to)
{
	json_sep(to);
	buffer_add_u8(to, '{');
	json_key_string(to, "name", bytes_of(c->name));
	buffer_addf(to, ",\"not_before\":%lld,\"not_after\":%lld", (long long)c->begins_s, (long long)c->expires_s);
	json_key_bool(to, "expires_soon", expires_soon(c, clock_wall_s()));
	json_key_bool(to, "default", is_default);
	buffer_add_u8(to, '}');
}

static void add_certificates_json(const struct tls_public *p, struct buffer *to)
{
	const struct tls_certificate *main = tls_certificates_find(&p->set, p->default_name, true);
	size_t count = 0;

	json_key(to, "public_certificates");
	buffer_add_u8(to, '[');
	for (size_t i = 0; i < p->set.count; i++) {
		const struct tls_certificate *c = &p->set.at[i];

		const bool needs_attention = !tls_certificate_is_valid(c) || expires_soon(c, clock_wall_s());

		if (c == main || ((needs_attention || p->set.count <= MAX_REPORTED) && count++ < MAX_REPORTED))
			add_certificate_json(c, c == main, to);
	}
	buffer_add_u8(to, ']');
}

void tls_public_json(const struct tls_context *t, struct buffer *to)
{
	struct tls_public *p = t != NULL ? tls_public_of(t) : NULL;

	if (p == NULL)
		return;
	(void)pthread_mutex_lock(&p->lock);
	if (p->set.count > 0)
		add_certificates_json(p, to);
	(void)pthread_mutex_unlock(&p->lock);
}
