/* mx_hosts.h - what each frontend has recorded about the certificate of its host's MTA, and the MTA-STS policy
 * (RFC 8461) that follows from it. The registry has these facts so that all hosts serve the same policy. Any thread. */
#ifndef ROOST_ACCOUNTS_MX_HOSTS_H
#define ROOST_ACCOUNTS_MX_HOSTS_H

#include "registry_txn.h"

/* The texts are borrowed. */
struct mx_host {
	const char *name;
	const char *key_digest;  /* SHA-256 of the certificate's public key, in hexadecimal; empty: none is known */
	int64_t trusted_until_s; /* the end of its public certificate for NAME; 0: it has none */
};

/* The name is empty if the frontend is no MX. */
struct mx_host mx_hosts_read(struct registry_txn *t, struct bytes frontend);
/* Only in an update. */
void mx_hosts_write(struct registry_txn *t, struct bytes frontend, const struct mx_host *host);

typedef void mx_host_fn(void *arg, const struct mx_host *host);
/* Call FN for each frontend that receives mail as NAME. */
void mx_hosts_each(struct registry_txn *t, struct bytes name, mx_host_fn *fn, void *arg);
/* Whether NAME has frontends, and all of them have a valid public certificate for it. */
bool mx_hosts_is_trusted(struct registry_txn *t, struct bytes name);

/* Append the policy for the values of the keys `mta_sts`, `mx_hosts`, `public_name` and `former_mx_hosts`. Returns its
 * mode. */
const char *mx_hosts_policy(struct registry_txn *t, struct bytes setting, struct bytes hosts, struct bytes public_name,
                            struct bytes former_hosts, struct buffer *to);

#endif
