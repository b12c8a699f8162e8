/* factors.h - the second factors in the registry, and the rules that require one (docs/reference/logins.md).
 *
 * An account's factors are the list `factors` in the record of its login, so they follow its password through renames,
 * backups and purges, and a login reads no further record for them. The cluster's administrators in `admins` need no
 * account, and have that list in a record under their name. Each factor has `id`, `kind`, `name` and `created`, and
 * the secrets that factor_check.h compares. Any thread; the functions that change something are for updates. */
#ifndef ROOST_ACCOUNTS_FACTORS_H
#define ROOST_ACCOUNTS_FACTORS_H

#include "account.h"

#define FACTOR_PASSKEY "passkey"
#define FACTOR_TOTP "totp"
#define FACTOR_RECOVERY "recovery" /* one set of codes, which exists only beside another factor */

#define MAX_FACTORS 20     /* of one owner, with the recovery codes */
#define FACTOR_NAME_MAX 64 /* bytes */
/* Takes the place of a factor's id in the cookie of a user who needs a factor and has none. */
#define FACTOR_ENROLLING "enrolling"

/* It lasts as long as the transaction and the user's name. */
struct factor_owner {
	struct registry_txn *t;
	const struct config *config;
	struct bytes user;
	const char *records; /* the kind of the record with the factors */
	struct bytes key;    /* its name; empty for a user without an account */
};

struct factor_owner factor_owner_of(struct registry_txn *t, const struct config *config, struct bytes user);
/* The same for a USER who is known to be in the frontends' `admins`. */
struct factor_owner factor_owner_admin(struct registry_txn *t, const struct config *config, struct bytes user);

/* An array, or NULL if there are none. */
const json_t *factors_of(const struct factor_owner *o);
/* The first factor whose member FIELD is VALUE, or NULL. */
const json_t *factor_find(const struct factor_owner *o, const char *field, struct bytes value);
bool factor_is(const json_t *factor, const char *kind);
/* Whether the site or the owner's domain requires a factor. */
bool factors_are_required(const struct factor_owner *o);
/* Whether the password alone is not enough, because the owner has a factor or is required to. */
bool factors_are_needed(const struct factor_owner *o);
/* Whether a session that began at BEGAN_US with a password and the factor ID may continue. ID is empty for a password
 * alone. Such a session stays ended when the need for a factor has passed. */
bool factors_allow_session(const struct factor_owner *o, const char *id, uint64_t began_us);

/* Store a copy of FACTOR. New recovery codes replace the old ones. False with WHY. */
bool factor_add(const struct factor_owner *o, const json_t *factor, struct fault *why);
/* The factor ID, to be changed; NULL if there is none. */
json_t *factor_edit(const struct factor_owner *o, const char *id);
/* Remove the factor ID, or all if it is NULL. The recovery codes go with the last other factor. Returns the number of
 * factors that were removed. */
size_t factors_remove(const struct factor_owner *o, const char *id);
/* Remove the counts of used and wrong codes of the owner with KEY. */
void factors_forget_use(struct registry_txn *t, struct bytes key);

/* A rule is one of these words. DOMAIN is normalized and exists, or is empty for the site. */
#define FACTOR_RULES "nobody admins everybody"
const char *factor_rule(struct registry_txn *t, struct bytes domain);
void factor_set_rule(struct registry_txn *t, struct bytes domain, const char *rule);

#endif
