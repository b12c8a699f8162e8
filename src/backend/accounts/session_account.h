/* session_account.h - a frontend that has missed a deletion or a rename still has sessions under a name that may be
 * another account's by now. On each link it therefore sends the word "account=ID", which the backend checks. */
#ifndef ROOST_BACKEND_SESSION_ACCOUNT_H
#define ROOST_BACKEND_SESSION_ACCOUNT_H

#include "bytes.h"
#include "config.h"

#define SESSION_ACCOUNT_OUTDATED "this user has another name now, or was deleted"

/* Whether WORD has that form. */
bool session_account_is_named(struct bytes word);
/* Whether WORD names a known account, and USER is the name of another one. */
bool session_account_is_outdated(const struct config *config, const char *user, struct bytes word);

#endif
