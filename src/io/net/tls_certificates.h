/* tls_certificates.h - a directory of certificates in memory, which can be searched by host name. A set does not change
 * after it has been read. */
#ifndef ROOST_NET_TLS_CERTIFICATES_H
#define ROOST_NET_TLS_CERTIFICATES_H

#include <openssl/sha.h>
#include <openssl/x509.h>

#include "arena.h"
#include "fault.h"
#include "map.h"

struct tls_certificate {
	const char *name; /* of its subdirectory */
	X509 *leaf;
	STACK_OF(X509) * chain; /* without the leaf */
	EVP_PKEY *key;
	int64_t begins_s, expires_s;
	uint8_t digest[SHA256_DIGEST_LENGTH]; /* of both files */
};

/* Zeros are an empty set. */
struct tls_certificates {
	struct arena arena;
	struct tls_certificate *at; /* sorted by name */
	size_t count;
	struct map by_host; /* from a host name in lower case, which may begin with "*.", to the best certificate */
};

/* Fill the empty SET from DIR, as tls_public_load() describes. OLD has the previous versions. */
void tls_certificates_read(struct tls_certificates *set, const char *dir, const struct tls_certificates *old,
                           struct fault_list *problems);
/* The certificate for HOST, or NULL. One that has the name itself is preferred to a wildcard, unless it is invalid. */
const struct tls_certificate *tls_certificates_find(const struct tls_certificates *set, struct bytes host,
                                                    bool allows_wildcard);
bool tls_certificate_is_valid(const struct tls_certificate *c);
void tls_certificates_fini(struct tls_certificates *set);

#endif
