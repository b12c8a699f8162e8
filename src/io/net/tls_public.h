/* tls_public.h - certificates for clients, which a server presents instead of its own (the cluster's) certificate. One
 * is chosen for each connection, by the name that the client asks for (SNI). See docs/reference/certificates.md.
 *
 * Any thread, but only one at a time may load. */
#ifndef ROOST_NET_TLS_PUBLIC_H
#define ROOST_NET_TLS_PUBLIC_H

#include "arena.h"
#include "tls.h"

#define TLS_PUBLIC_MAX 1000
#define TLS_FINGERPRINT_SIZE 65

struct tls_public_options {
	const char *dir;          /* has NAME/fullchain.pem and NAME/privkey.pem; may be missing, or NULL */
	const char *default_name; /* stands in for a name that is missing or unknown; may be NULL */
	const char *own_name;     /* by which the cluster's tools connect; may be NULL */
};

/* Read the certificates, and use them for new connections of the server T. Each one that cannot be used adds a fault to
 * PROBLEMS, and its previous version stays in use. A certificate that is not valid now is a problem too, but is used
 * if there is no previous version. This blocks. */
void tls_public_load(struct tls_context *t, const struct tls_public_options *o, struct fault_list *problems);
/* Only find the problems of the certificates in DIR. */
void tls_public_check(const char *dir, struct fault_list *problems);
/* Whether the clients of T get a valid public certificate by default, and so do not depend on the server's own. */
bool tls_public_is_default(const struct tls_context *t);
/* Whether T has a valid public certificate for HOST. */
bool tls_public_covers(const struct tls_context *t, struct bytes host);
/* If so, append it and its chain to TO, in PEM. */
bool tls_public_chain_for(const struct tls_context *t, const char *host, struct buffer *to);
/* A host name, in A, that the certificate at INDEX covers. The index wraps around. NULL: there is none. */
const char *tls_public_name_at(const struct tls_context *t, size_t index, struct arena *a);
/* The SHA-256 of the first certificate in CHAIN, in hexadecimal. */
bool tls_public_fingerprint(struct bytes chain, char fingerprint_r[TLS_FINGERPRINT_SIZE]);

struct tls_public_facts {
	char key_digest[65];     /* SHA-256 of the public key, in hexadecimal, as in a TLSA record "3 1 1" */
	int64_t trusted_until_s; /* 0 unless it is a public one that the system's CAs vouch for as the host's */
};
/* Describe the certificate that an MTA with the same files presents as HOST. On the thread that loads; this blocks. */
bool tls_public_examine(struct tls_context *t, const char *host, struct tls_public_facts *facts_r);
/* The same for the CHAIN, in PEM, that an MTA has presented. Without a certificate, the digest is empty. Any thread. */
struct tls_public_facts tls_public_examine_chain(struct bytes chain, const char *host);

/* Append "public_certificates" to a JSON object: of many, only the default one and those that are invalid or expire
 * soon. T may be NULL. */
void tls_public_json(const struct tls_context *t, struct buffer *to);

#endif
