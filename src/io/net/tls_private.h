/* tls_private.h - what conn.c needs of a TLS context: a connection's own state made from it. */
#ifndef ROOST_NET_TLS_PRIVATE_H
#define ROOST_NET_TLS_PRIVATE_H

#include <openssl/ssl.h>

#include "tls.h"

/* A session without a BIO, set to accept or connect as the context is a server's or a client's. HOST: whom a
 * client's peer must prove to be (name or address); NULL for servers. The caller frees with SSL_free(). NULL with WHY
 * where OpenSSL refuses. Any thread. */
SSL *tls_session_new(struct tls_context *t, const char *host, struct fault *why);
/* Have a server's session negotiate HTTP/2 or HTTP/1.1 (ALPN). Other sessions ignore what the client offers. */
void tls_session_offer_http2(SSL *ssl);
/* Have a client's context keep its servers' tickets. */
void tls_resume_enable(SSL_CTX *ctx);
/* Let the new session SSL of such a context offer the ticket of HOST at ADDRESS, if a recent one is kept. Any thread.
 */
void tls_resume(SSL *ssl, const char *host, const char *address);
/* The oldest of OpenSSL's queued errors as text; the queue is then empty. */
const char *tls_error(char *text, size_t size);

#define TLS_DAY_S (24 * 3600)
#define TLS_SOON_S (14 * TLS_DAY_S)

/* In seconds since 1970. */
int64_t tls_seconds(const ASN1_TIME *time);
/* Whether CERT, from FILE, is valid now. CURE is the advice for one that has expired. */
bool tls_check_dates(const X509 *cert, const char *file, const char *cure, struct fault *why);

/* Each server has a set of public certificates, which is empty at first. */
struct tls_public *tls_public_of(const struct tls_context *t);
struct tls_public *tls_public_new(void);
void tls_public_free(struct tls_public **p);
void tls_public_metrics(struct tls_public *p, struct buffer *to);
/* Let the new session SSL choose among P when its ClientHello arrives, which OpenSSL reports to the second function. */
void tls_public_prepare(struct tls_public *p, SSL *ssl, enum tls_audience audience);
int tls_public_on_hello(SSL *ssl, int *alert_r, void *arg);

/* For a certificate that is not valid yet, and for one that has expired. */
#define TLS_CURE_EARLY "set this host's clock (timedatectl); if it is right, renew the certificate"
#define TLS_CURE_LATE "renew the certificate (`roost setup --renew`), or set this host's clock"

#endif
