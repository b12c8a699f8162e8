/* principal_list.h - the users and groups that a user, the VIEWER, may know of: those of their own domain. JMAP and DAV
 * follow the same rules. Any thread. */
#ifndef ROOST_ACCOUNTS_PRINCIPAL_LIST_H
#define ROOST_ACCOUNTS_PRINCIPAL_LIST_H

#include "account.h"

#define PRINCIPAL_GROUP_PREFIX "group:"
#define PRINCIPAL_MAX_NAMED_IDENTIFIER 127 /* an id has at most 255 bytes */

/* The bytes belong to the transaction, unless noted. */
struct principal {
	struct bytes id;         /* of a user's account, or as principal_add_named_id() writes it */
	struct bytes identifier; /* as in an ACL */
	struct bytes name;       /* for people */
	bool is_group, is_room;
};

/* Append the id of an IDENTIFIER without an account: "N" and its bytes in hexadecimal. */
void principal_add_named_id(struct buffer *to, struct bytes identifier);
/* Whether the user or group NAME is in the domain of VIEWER. */
bool principal_is_in_domain_of(const struct config *config, struct bytes viewer, struct bytes name);
/* False: VIEWER may not see ACCOUNT. */
bool principal_of_account(const struct config *config, struct bytes viewer, const struct account *account,
                          struct principal *p_r);

/* Whether users may list each other (`jmap_list_users`). */
bool principals_are_listed(const struct config *config);
/* P's bytes are lent for the call. */
typedef void principal_fn(void *arg, const struct principal *p);
/* Call FN for the users with an INBOX and the groups of VIEWER's domain, whether or not they are listed. The order is
 * arbitrary. It may skip those that lack TEXT, which is empty or comes from query_text(). */
void principals_each(struct registry_txn *t, const struct config *config, struct bytes viewer, struct bytes text,
                     principal_fn *fn, void *arg);
/* The same for the rooms alone, which every user of the domain may list. */
void principals_each_room(struct registry_txn *t, const struct config *config, struct bytes viewer, principal_fn *fn,
                          void *arg);

/* A number that changes with the results of principals_each(), and is the same on all daemons. */
uint64_t principals_digest(struct registry_txn *t, const struct config *config, struct bytes viewer);
/* The shares of single records in it, which the registry's index adds up. */
uint64_t principal_digest_of_account(struct bytes id, struct bytes record);
uint64_t principal_digest_of_group(struct bytes name);

#endif
