/* dkim_keys.h - the DKIM keys of each domain in the registry. Any thread.
 *
 * A domain has at most one key that signs, at most one that waits for its DNS record, and the public halves of those
 * that signed before. DOMAIN is normalized (domain.h). */
#ifndef ROOST_TOKENS_DKIM_KEYS_H
#define ROOST_TOKENS_DKIM_KEYS_H

#include "registry_txn.h"

#define DKIM_MAX_RETIRED 8
#define DKIM_MAX_KEYS (DKIM_MAX_RETIRED + 2)
#define DKIM_RETIRED_DAYS 14 /* longer than mail stays in a queue */

enum dkim_state { DKIM_ACTIVE, DKIM_WAITING, DKIM_RETIRED };

/* By dkim_secret of this process: not at all, by its first word, by another one, or by none of them. */
enum dkim_encryption { DKIM_UNENCRYPTED, DKIM_CURRENT_SECRET, DKIM_OLDER_SECRET, DKIM_UNKNOWN_SECRET };

/* The texts are borrowed; those that are read belong to the transaction. */
struct dkim_key {
	enum dkim_state state;
	const char *selector;
	const char *public_key;          /* in base64, as in the tag p= */
	const char *private_key;         /* RSA, in PEM, or encrypted (dkim_secret.h); "" for a retired key */
	int64_t since_s;                 /* when it got its state */
	enum dkim_encryption encryption; /* only from dkim_material_public() */
};

/* In the order of enum dkim_state. */
struct dkim_keys {
	struct dkim_key at[DKIM_MAX_KEYS];
	size_t count;
};

const char *dkim_state_name(enum dkim_state state);
/* The keys whose records must be published now. A domain that does not exist has none. */
struct dkim_keys dkim_keys_read(struct registry_txn *t, struct bytes domain);
/* NULL if there is none. */
const struct dkim_key *dkim_keys_find(const struct dkim_keys *keys, enum dkim_state state);

/* The remaining functions are for an update, in which DOMAIN exists. */

/* Add KEY, whose state and time are ignored. The first key signs immediately. A later one waits, in place of the one
 * that has waited so far. False with WHY: another key of the domain has the selector. */
bool dkim_keys_add(struct registry_txn *t, struct bytes domain, const struct dkim_key *key, struct fault *why);
/* Let the waiting key sign, and retire the active one. False with WHY: KEY is not the one that waits. */
bool dkim_keys_activate(struct registry_txn *t, struct bytes domain, const struct dkim_key *key, struct fault *why);
void dkim_keys_remove(struct registry_txn *t, struct bytes domain);

#endif
