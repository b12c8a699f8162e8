/* reset_link.h - one-time links with which users set a new password. Any thread.
 *
 * A secret is the account's id and 128 random bits. An account has at most one link, as the member "reset" of its
 * login's record, so the update that stores the password also uses the link up. Only a digest is stored. Besides the
 * secret, it covers the password and the roles of the user and of the link's maker, so a change of these voids the
 * link. Both also need a valid permit (permit.h), as for a cookie. */
#ifndef ROOST_TOKENS_RESET_LINK_H
#define ROOST_TOKENS_RESET_LINK_H

#include "account.h"

#define RESET_LINK_SECRET_LENGTH (2 * ACCOUNT_ID_LENGTH)
#define RESET_LINK_DEFAULT_HOURS 24
#define RESET_LINK_MAX_HOURS 168
/* The secret follows. Browsers do not send a fragment, so it reaches no log. */
#define RESET_LINK_PAGE "/account/#/reset/"
/* The routes that take the secret, below API_PREFIX. */
#define RESET_LINK_USE_PATH "/password-reset"
#define RESET_LINK_CHECK_PATH RESET_LINK_USE_PATH "/check"

struct reset_link {
	const char *maker; /* an administrator's name, if the configuration is a frontend's; NULL for the operator */
	const char *token; /* the id of the API token that MAKER has used, or NULL */
	uint64_t expires_s;
	char secret[RESET_LINK_SECRET_LENGTH + 1]; /* the result */
};

/* In an update. It replaces A's earlier link. False with WHY: A cannot log in, or belongs to LDAP or SQL. */
bool reset_link_create(struct registry_txn *t, const struct config *config, const struct account *a,
                       struct reset_link *link, struct fault *why);
/* In an update. Returns whether A had a link. */
bool reset_link_remove(struct registry_txn *t, const struct account *a);
/* Find the account whose password SECRET may set. False with WHY, which is a FAULT_TRANSIENT if that is not known. */
bool reset_link_verify(struct registry_txn *t, const struct config *config, struct bytes secret,
                       struct account *account_r, struct fault *why);
/* In an update: verify and remove the link, store HASH, and end the user's sessions. */
bool reset_link_use(struct registry_txn *t, const struct config *config, struct bytes secret, struct bytes hash,
                    struct fault *why);

#endif
