/* principal.h - the users and groups that one user can share with (RFC 9670 section 2). Any thread.
 *
 * The id of a user is that of their account. Any other identifier of an ACL has "N" and its bytes in
 * hexadecimal. A user sees only principals of their own domain. */
#ifndef ROOST_BACKEND_ACCOUNTS_PRINCIPAL_H
#define ROOST_BACKEND_ACCOUNTS_PRINCIPAL_H

#include "mail_user.h"
#include "principal_list.h"

/* Empty if IDENTIFIER is too long to have one. */
struct bytes principal_id_of(struct registry_txn *t, const struct config *config, struct bytes identifier);
bool principal_is_user(struct bytes id);
/* False: there is none that U may see. */
bool principal_find(struct registry_txn *t, const struct mail_user *u, struct bytes id, struct principal *p_r);
/* Its `type` in JMAP. */
const char *principal_type(const struct principal *p);
/* Append P's address. False, and nothing is appended: it has none. */
bool principal_email(const struct config *config, const struct principal *p, struct buffer *to);

/* A hash of what principals_each() finds for U. False: they cannot be read. */
bool principals_hash(const struct mail_user *u, uint64_t *hash_r);

#endif
