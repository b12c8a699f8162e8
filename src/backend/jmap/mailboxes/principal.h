/* principal.h - the users and groups that one user can share with (RFC 9670 section 2). Any thread.
 *
 * The id of a user is that of their account. Any other identifier of an ACL has "N" and its bytes in
 * hexadecimal. A user sees only principals of their own domain. */
#ifndef ROOST_BACKEND_JMAP_MAILBOXES_PRINCIPAL_H
#define ROOST_BACKEND_JMAP_MAILBOXES_PRINCIPAL_H

#include "account.h"
#include "mail_user.h"

/* The bytes belong to the transaction, unless noted. */
struct principal {
	struct bytes id;
	struct bytes identifier; /* as in an ACL */
	struct bytes name;       /* for people */
	bool is_group;
};

/* Empty if IDENTIFIER is too long to have one. */
struct bytes principal_id_of(struct registry_txn *t, const struct config *config, struct bytes identifier);
bool principal_is_user(struct bytes id);
/* False: there is none that U may see. */
bool principal_find(struct registry_txn *t, const struct mail_user *u, struct bytes id, struct principal *p_r);
/* Append P's address. False, and nothing is appended: it has none. */
bool principal_email(const struct config *config, const struct principal *p, struct buffer *to);

/* Whether users may list each other (`jmap_list_users`). */
bool principals_are_listed(const struct config *config);
/* P's bytes are lent for the call. */
typedef void principal_fn(void *arg, const struct principal *p);
/* Call FN for the users with an INBOX and the groups of U's domain, whether or not they are listed. It reads all
 * accounts of the site. */
void principals_each(struct registry_txn *t, const struct mail_user *u, principal_fn *fn, void *arg);
/* A hash of those principals. It is kept until an account or a group changes. False: they cannot be read. */
bool principals_hash(const struct mail_user *u, uint64_t *hash_r);

#endif
