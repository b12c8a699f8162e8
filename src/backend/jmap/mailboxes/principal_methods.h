/* principal_methods.h - the methods of Principal. A domain can have too many users for jmap_type.h, so there is no
 * history: the state is a hash, and any other state cannot be continued from.
 *
 * Only the frontend knows the accounts that a user can open. It adds the argument JMAP_OWNED_ACCOUNTS to each call. */
#ifndef ROOST_BACKEND_JMAP_MAILBOXES_PRINCIPAL_METHODS_H
#define ROOST_BACKEND_JMAP_MAILBOXES_PRINCIPAL_METHODS_H

#include "jmap_call.h"
#include "principal.h"

bool principal_get(struct call *c);
bool principal_changes(struct call *c);
bool principal_set(struct call *c);
bool principal_query(struct call *c);
bool principal_query_changes(struct call *c);

/* The current state, which lasts as long as the call. NULL: the call has failed. */
json_t *principal_state(struct call *c);
/* The property "accounts" of P, borrowed; NULL if it is null. */
json_t *principal_accounts(const struct call *c, const struct principal *p);
/* Call FN once for each principal that the user may list, or has named in FILTER, which may be NULL. */
void principal_candidates(struct call *c, json_t *filter, principal_fn *fn, void *arg);

#endif
