/* conn_tls.c - TLS between a connection's owner and its wire, by OpenSSL over conn_bio.c. */
#include <assert.h>
#include <malloc.h>
#include <openssl/err.h>
#include <openssl/x509v3.h>

#include "conn_certificate.h"
#include "conn_private.h"
#include "loop_private.h"
#include "tls_private.h"

/* The peer's certificate is not for the name or address that was dialled: say which it has to have. */
static bool names_another(struct conn *c, long verified, const char *doing, struct fault *why)
{
	X509_VERIFY_PARAM *param = SSL_get0_param(c->ssl);
	char *ip = verified == X509_V_ERR_IP_ADDRESS_MISMATCH ? X509_VERIFY_PARAM_get1_ip_asc(param) : NULL;
	const char *host = verified == X509_V_ERR_HOSTNAME_MISMATCH ? X509_VERIFY_PARAM_get0_host(param, 0) : ip;

	if (host != NULL)
		(void)fault_set(why, FAULT_TRANSIENT, "%s: %s: certificate: %s: its subjectAltName does not have %s%s",
		                c->peer, doing, X509_verify_cert_error_string(verified),
		                ip != NULL ? "IP:" : "DNS:", host);
	OPENSSL_free(ip);
	return host != NULL;
}

static const char *certificate_cure(long verified)
{
	if (verified == X509_V_ERR_CERT_NOT_YET_VALID)
		return "; " TLS_CURE_EARLY;
	return verified == X509_V_ERR_CERT_HAS_EXPIRED ? "; " TLS_CURE_LATE : "";
}

static void fail(struct conn *c, const char *doing)
{
	char text[200];
	struct fault why;
	long verified = SSL_get_verify_result(c->ssl);

	if (c->is_handshaking && names_another(c, verified, doing, &why))
		;
	else if (c->is_handshaking && verified != X509_V_OK)
		(void)fault_set(&why, FAULT_TRANSIENT, "%s: %s: certificate: %s%s", c->peer, doing,
		                X509_verify_cert_error_string(verified), certificate_cure(verified));
	else
		(void)fault_set(&why, FAULT_TRANSIENT, "%s: %s: %s", c->peer, doing, tls_error(text, sizeof(text)));
	ERR_clear_error();
	c->has_eof = true; /* OpenSSL must not be used again */
	conn_fail(c, &why);
}

/* OpenSSL keeps both keys of the key exchange until the connection ends, up to 5 kB, and needs them no more: there is
 * no renegotiation. It has no call that drops them, but setting a key's type clears it (EVP_PKEY_set_type(3)). */
static void clear_exchange_keys(SSL *ssl)
{
	EVP_PKEY *keys[2] = { NULL, NULL };

	(void)SSL_get_tmp_key(ssl, &keys[0]);
	(void)SSL_get_peer_tmp_key(ssl, &keys[1]);
	for (size_t i = 0; i < 2; i++) {
		if (keys[i] != NULL && EVP_PKEY_set_type(keys[i], EVP_PKEY_EC) != 1)
			ERR_clear_error(); /* it only costs memory */
		EVP_PKEY_free(keys[i]);
	}
}

/* Handshakes under way in this process, and the most that there were since memory was last given back. */
static atomic_size_t handshakes, most_handshakes;
#define STORM_HANDSHAKES 500

static void begin_handshake(struct conn *c)
{
	const size_t now = atomic_fetch_add(&handshakes, 1) + 1;

	c->is_handshaking = true;
	if (now > atomic_load(&most_handshakes))
		atomic_store(&most_handshakes, now); /* about right is enough */
}

/* A handshake needs twice the memory of an idle connection. When many clients come at once, as after a restart, what
 * they free lies between what they keep, where the C library would hold on to it. */
void conn_tls_end_handshake(struct conn *c)
{
	size_t most = atomic_load(&most_handshakes), now;

	if (!c->is_handshaking)
		return;
	c->is_handshaking = false;
	now = atomic_fetch_sub(&handshakes, 1) - 1;
	if (most >= STORM_HANDSHAKES && now <= most / 16 &&
	    atomic_compare_exchange_strong(&most_handshakes, &most, now))
		(void)malloc_trim(0);
}

static void handshake(struct conn *c)
{
	int rc = SSL_do_handshake(c->ssl);
	int err = rc == 1 ? SSL_ERROR_NONE : SSL_get_error(c->ssl, rc);

	conn_mark_dirty(c);
	if (err == SSL_ERROR_WANT_READ || err == SSL_ERROR_WANT_WRITE)
		return;
	if (err != SSL_ERROR_NONE) {
		fail(c, "TLS handshake");
		return;
	}
	clear_exchange_keys(c->ssl);
	conn_tls_end_handshake(c);
	if (c->events->on_ready != NULL)
		c->events->on_ready(c, c->arg);
}

static void decrypt(struct conn *c)
{
	struct buffer *to = c->stage != NULL ? &c->stage->packed : &c->in;

	for (;;) {
		int rc = SSL_read(c->ssl, buffer_reserve(to, 16384), 16384);
		int err;

		if (rc > 0) {
			to->n += (size_t)rc;
			continue;
		}
		err = SSL_get_error(c->ssl, rc);
		if (err == SSL_ERROR_WANT_READ || err == SSL_ERROR_WANT_WRITE)
			break;
		if (err == SSL_ERROR_ZERO_RETURN)
			break; /* close_notify: see conn_tls_input() */
		fail(c, "TLS");
		return;
	}
	if (to->n == 0)
		buffer_fini(to);
	if (c->wire.n > 0)
		conn_mark_dirty(c);
}

/* SSL_get_error() needs an empty queue, and clearing one costs several times as much as checking it. */
static void clear_old_tls_errors(void)
{
	if (ERR_peek_error() != 0)
		ERR_clear_error();
}

/* OpenSSL takes all of RAW (SSL_MODE_AUTO_RETRY), and keeps an incomplete record itself. */
static void take_encrypted(struct conn *c, struct bytes raw)
{
	struct buffer copy = { 0 };

	clear_old_tls_errors();
	c->encrypted = raw;
	if (c->is_handshaking) {
		/* RAW may be in the loop's scratch memory, and on_ready may use that. */
		buffer_add(&copy, raw);
		c->encrypted = buffer_bytes(&copy);
		handshake(c);
	}
	if (c->state == CONN_OPEN && !c->is_handshaking)
		decrypt(c);
	c->encrypted = BYTES_NONE;
	buffer_fini(&copy);
}

void conn_tls_input(struct conn *c, struct bytes raw)
{
	take_encrypted(c, raw);
	if (c->state != CONN_OPEN || c->is_handshaking)
		return;
	conn_deliver(c);
	/* Who sends close_notify may wait for ours before it closes (SSL_shutdown(3)): it is the end of the stream
	 * already. */
	if (c->state == CONN_OPEN && !c->has_eof && (SSL_get_shutdown(c->ssl) & SSL_RECEIVED_SHUTDOWN) != 0)
		conn_ended(c);
}

void conn_tls_output(struct conn *c)
{
	clear_old_tls_errors();
	if (c->is_handshaking)
		return;
	while (c->plain.n > 0 && c->wire.n < CONN_OUTPUT_HIGH) {
		struct bytes piece = bytes_sub(c->plain.first->left, 0, 16384);
		int rc = SSL_write(c->ssl, piece.p, (int)piece.n);

		if (rc <= 0) {
			fail(c, "TLS");
			return;
		}
		out_drop(&c->plain, (size_t)rc);
	}
	if (c->state == CONN_FLUSHING && c->plain.n == 0 && (c->stage == NULL || c->stage->clear.n == 0) &&
	    (SSL_get_shutdown(c->ssl) & SSL_SENT_SHUTDOWN) == 0)
		(void)SSL_shutdown(c->ssl);
}

static void start(struct conn *c, struct tls_context *tls, const char *host)
{
	struct fault why;

	assert(c->stage == NULL); /* it lies above */
	/* What came in the clear must not be taken for protected (RFC 3501 section 6.2.1). */
	c->has_view = false;
	buffer_fini(&c->in);
	c->in_at = 0;
	c->ssl = tls_session_new(tls, host, &why);
	if (c->ssl == NULL) {
		conn_finish(c, &why);
		return;
	}
	if (c->may_resume_tls)
		tls_resume(c->ssl, host, c->peer);
	if (!conn_bio_attach(c, c->ssl)) {
		fail(c, "TLS session");
		conn_finish(c, NULL);
		return;
	}
	begin_handshake(c);
	conn_update_reading(c);
	handshake(c);
}

void conn_start_tls_server_for(struct conn *c, struct tls_context *tls, enum tls_audience audience)
{
	if (c->state != CONN_OPEN || c->ssl != NULL)
		return;
	start(c, tls, NULL);
	if (c->state == CONN_OPEN)
		tls_public_prepare(tls_public_of(tls), c->ssl, audience); /* no input has been read yet */
}

void conn_start_tls_server(struct conn *c, struct tls_context *tls)
{
	conn_start_tls_server_for(c, tls, TLS_FOR_CLIENTS);
}

void conn_allow_tls_resumption(struct conn *c)
{
	c->may_resume_tls = true;
}

void conn_start_tls_client(struct conn *c, struct tls_context *tls)
{
	assert(c->host != NULL); /* else any certificate would do */
	if (c->state == CONN_OPEN && c->ssl == NULL)
		start(c, tls, c->host);
}

/* RFC 5929 section 4.1: the hash that the certificate is signed with, and SHA-256 for what is weaker. */
static const EVP_MD *end_point_md(X509 *cert)
{
	int md = NID_undef;

	if (X509_get_signature_info(cert, &md, NULL, NULL, NULL) != 1 || md == NID_undef)
		return NULL;
	return md == NID_md5 || md == NID_sha1 ? EVP_sha256() : EVP_get_digestbynid(md);
}

bool conn_binding(const struct conn *c, enum conn_binding kind, struct buffer *to)
{
	uint8_t bytes[EVP_MAX_MD_SIZE];
	unsigned n = 32;
	bool ok;

	if (!conn_ends_tls(c))
		return false;
	if (kind == CONN_BIND_UNIQUE) {
		/* Of the first Finished: the client's, or in a resumed TLS 1.2 ours. RFC 8446 has none for TLS 1.3, but
		 * clients that take the same there bind themselves no worse. */
		bool is_ours = SSL_version(c->ssl) < TLS1_3_VERSION && SSL_session_reused(c->ssl) == 1;
		size_t length = is_ours ? SSL_get_finished(c->ssl, bytes, sizeof(bytes))
		                        : SSL_get_peer_finished(c->ssl, bytes, sizeof(bytes));

		ok = length > 0 && length <= sizeof(bytes) &&
		     (SSL_version(c->ssl) >= TLS1_3_VERSION || SSL_get_extms_support(c->ssl) == 1);
		if (ok)
			buffer_add(to, bytes_make(bytes, length));
		return ok;
	}
	if (kind == CONN_BIND_EXPORTER) {
		static const char label[] = "EXPORTER-Channel-Binding";

		ok = SSL_version(c->ssl) >= TLS1_3_VERSION &&
		     SSL_export_keying_material(c->ssl, bytes, n, label, sizeof(label) - 1, NULL, 0, 1) == 1;
	} else {
		X509 *cert = SSL_get_certificate(c->ssl);
		const EVP_MD *md = cert == NULL ? NULL : end_point_md(cert);

		ok = md != NULL && X509_digest(cert, md, bytes, &n) == 1;
	}
	ERR_clear_error();
	if (ok)
		buffer_add(to, bytes_make(bytes, n));
	return ok;
}

/* Append TEXT as UTF-8, if it is a name at all: with no controls in it, NUL above all. */
static bool add_name(const ASN1_STRING *text, struct buffer *to)
{
	unsigned char *utf8 = NULL;
	int n = ASN1_STRING_to_UTF8(&utf8, text);
	bool ok = n > 0;

	for (int i = 0; i < n; i++)
		ok = ok && utf8[i] >= ' ' && utf8[i] != 0x7f;
	if (ok)
		buffer_add(to, bytes_make(utf8, (size_t)n));
	OPENSSL_free(utf8);
	return ok;
}

static bool add_common_name(X509 *cert, struct buffer *to)
{
	const X509_NAME *subject = X509_get_subject_name(cert);
	int at = X509_NAME_get_index_by_NID(subject, NID_commonName, -1);

	return at >= 0 && X509_NAME_get_index_by_NID(subject, NID_commonName, at) < 0 &&
	       add_name(X509_NAME_ENTRY_get_data(X509_NAME_get_entry(subject, at)), to);
}

static bool add_email(X509 *cert, struct buffer *to)
{
	GENERAL_NAMES *names = X509_get_ext_d2i(cert, NID_subject_alt_name, NULL, NULL);
	const ASN1_STRING *email = NULL;
	int found = 0;
	bool ok;

	for (int i = 0; i < sk_GENERAL_NAME_num(names); i++) {
		const GENERAL_NAME *name = sk_GENERAL_NAME_value(names, i);

		if (name->type == GEN_EMAIL) {
			email = name->d.rfc822Name;
			found++;
		}
	}
	ok = found == 1 && add_name(email, to);
	GENERAL_NAMES_free(names);
	return ok;
}

bool conn_peer_name(const struct conn *c, enum conn_name kind, struct buffer *to)
{
	X509 *cert = conn_ends_tls(c) ? SSL_get0_peer_certificate(c->ssl) : NULL;
	bool ok;

	/* The result is also "right" where none was shown. */
	if (cert == NULL || (SSL_get_verify_mode(c->ssl) & SSL_VERIFY_PEER) == 0 ||
	    SSL_get_verify_result(c->ssl) != X509_V_OK)
		return false;
	ok = kind == CONN_NAME_CN ? add_common_name(cert, to) : add_email(cert, to);
	ERR_clear_error();
	return ok;
}

static bool is_refused_by(const SSL_CTX *ctx, const SSL *session)
{
	X509_STORE_CTX *check = X509_STORE_CTX_new();
	bool is_refused = false;

	if (check != NULL && X509_STORE_CTX_init(check, SSL_CTX_get_cert_store(ctx), SSL_get0_peer_certificate(session),
	                                         SSL_get_peer_cert_chain(session)) == 1) {
		X509_STORE_CTX_set_flags(check, X509_V_FLAG_NO_CHECK_TIME);
		is_refused = X509_verify_cert(check) == 0;
	}
	X509_STORE_CTX_free(check);
	ERR_clear_error();
	return is_refused;
}

/* A new session keeps the current context alive during the check. */
bool conn_certificate_is_revoked(const struct conn *c, struct tls_context *tls)
{
	SSL *fresh = conn_ends_tls(c) ? tls_session_new(tls, NULL, NULL) : NULL;
	const bool is_revoked = fresh != NULL && SSL_get_SSL_CTX(fresh) != SSL_get_SSL_CTX(c->ssl) &&
	                        is_refused_by(SSL_get_SSL_CTX(fresh), c->ssl);

	SSL_free(fresh);
	return is_revoked;
}
