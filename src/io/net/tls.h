/* tls.h - OpenSSL contexts from PEM files. TLS 1.2 and above. */
#ifndef ROOST_NET_TLS_H
#define ROOST_NET_TLS_H

#include "buffer.h"
#include "fault.h"

struct tls_context;

/* Who connects to a server's port. It decides whether the certificates of tls_public.h are used there. */
enum tls_audience { TLS_FOR_CLIENTS, TLS_FOR_CLUSTER, TLS_FOR_ALL };

/* A client that offers this protocol first (ALPN) gets the cluster's certificate. Servers never select it. */
#define TLS_CLUSTER_PROTOCOL "roost"

/* A server's: CERT and KEY are paths. LOGIN_CA: authorities (and, in the same file, their lists of what they revoked)
 * of clients' certificates, which are then asked for; one that cannot be checked, or none, does not end the handshake,
 * but proves nothing (conn_peer_name()). NULL: none is asked for. A certificate that has expired, or is not valid yet,
 * is logged and used all the same: a daemon that does not start helps nobody. NULL with WHY naming the file and what is
 * wrong with it. */
struct tls_context *tls_server_new(const char *cert, const char *key, const char *login_ca, struct fault *why);
/* Whether tls_server_new() takes these files, and the certificate is valid now. Logs nothing. */
bool tls_server_check(const char *cert, const char *key, const char *login_ca, struct fault *why);
/* A client's: peers are checked against the authorities in CA_FILE (NULL: the system's). */
struct tls_context *tls_client_new(const char *ca_file, struct fault *why);
/* Read the files (SIGHUP), the same or others: of a server as for tls_server_new(), of a client CA_FILE alone. New
 * connections use them. False with WHY, and what was in use stays in use: a file cannot be used, or the certificate is
 * not valid now. Any thread. */
bool tls_reload(struct tls_context *t, const char *cert, const char *key, const char *ca_file, struct fault *why);
/* From when to when the certificate of T is valid, in seconds since 1970. False: T is NULL. Any thread. */
bool tls_validity(const struct tls_context *t, int64_t *from_r, int64_t *to_r);
/* When the first of the CAs above SERVER's certificate expires: those in its chain, and the one among CLIENT's that has
 * signed the chain. False: none is known, or one of the two is NULL. Any thread. */
bool tls_authority_expiry(struct tls_context *server, struct tls_context *client, int64_t *to_r);
/* Append metrics for the expiry of the certificates of T. NULL: nothing. Any thread. */
void tls_metrics(const struct tls_context *t, struct buffer *to);
void tls_free(struct tls_context **t);

#endif
