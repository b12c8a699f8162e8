/* registry_secrets.h - lets a transaction decrypt the secret members of records as it reads them, and encrypt them as
 * it commits (docs/internals/accounts.md, "Encrypted members"). A value that it cannot decrypt stays as it is stored,
 * so a process without the secret can still see that it exists, and change the rest of its record. */
#ifndef ROOST_REGISTRY_REGISTRY_SECRETS_H
#define ROOST_REGISTRY_REGISTRY_SECRETS_H

#include "config.h"
#include "registry_txn.h"

/* Both functions change RECORD in place. */
struct registry_cipher {
	const struct config *config;
	void (*decrypt)(const struct config *c, struct bytes key, json_t *record);
	bool (*encrypt)(const struct config *c, struct registry_txn *t, struct bytes key, json_t *record,
	                struct fault *why);
};

/* For all transactions of this process, before the first one. */
void registry_set_cipher(struct registry_cipher cipher);
/* For T only, before its first read. */
void registry_txn_set_cipher(struct registry_txn *t, struct registry_cipher cipher);

/* For code that needs the content of a secret member. Returns VALUE, or if that is still encrypted, fails T temporarily
 * and returns "". */
const char *registry_plain(struct registry_txn *t, const char *value);
/* Have an update store the record KEY, even if it is unchanged. */
void registry_rewrite(struct registry_txn *t, struct bytes key);

#endif
