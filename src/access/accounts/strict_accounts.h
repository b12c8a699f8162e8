/* strict_accounts.h - the rules of the key `strict_accounts` for new names and domains. Without the key, every check
 * succeeds. password_hash.h has the rule for new passwords. Any thread. */
#ifndef ROOST_ACCOUNTS_STRICT_ACCOUNTS_H
#define ROOST_ACCOUNTS_STRICT_ACCOUNTS_H

#include "account.h"

#define STRICT_MAX_LOCAL_PART 64 /* bytes, as in RFC 5321 */

bool strict_accounts(const struct config *config);

/* False with WHY, which may be NULL in all of these: the part of NAME before its '@' is not a plain local part. */
bool strict_check_plain(const struct config *config, struct bytes name, struct fault *why);
/* False with WHY: DOMAIN is not empty, and is not one of the site's. */
bool strict_check_domain(struct registry_txn *t, const struct config *config, struct bytes domain, struct fault *why);
/* Both checks for the name of a new user or alias. */
bool strict_check_name(struct registry_txn *t, const struct config *config, struct bytes name, struct fault *why);
/* The same for a USER who is to get an INBOX, unless they have an account. It reads this daemon's registry. */
bool strict_check_owner(const struct config *config, struct bytes user, struct fault *why);

#endif
