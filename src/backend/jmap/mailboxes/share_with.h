/* share_with.h - myRights and shareWith (RFC 9670) of a Mailbox or an AddressBook, which are a view of its ACL. */
#ifndef ROOST_BACKEND_JMAP_MAILBOXES_SHARE_WITH_H
#define ROOST_BACKEND_JMAP_MAILBOXES_SHARE_WITH_H

#include "share_notices.h"

/* A row of a table that ends with a NULL name. Rows that need the same rights are adjacent. */
struct share_right {
	const char *name;
	acl_rights_t needs;
	acl_rights_t adds; /* they are given and taken with it */
};

extern const struct share_right mailbox_share_rights[], address_book_share_rights[];

struct share_scope {
	const struct share_right *rights;
	const char *noun;          /* for errors */
	const struct names *owner; /* its user is empty for a shared tree */
	acl_rights_t own_rights;   /* for a plan: those that the call's user can give */
	struct arena *arena;       /* for a plan */
};

/* A new object like myRights; and the ACL's rights that it stands for. */
json_t *share_rights_json(const struct share_right *table, acl_rights_t rights);
acl_rights_t share_rights_shown(const struct share_right *table, acl_rights_t rights);
/* A new value of shareWith for the entries of ACL. */
json_t *share_with_json(const struct share_scope *scope, struct bytes acl);

struct sharing_plan {
	struct bytes acl;
	struct sharee_change *changes;
	size_t count; /* 0: ACL is not set, because nothing changes */
};

/* Plan the change of ACL for that of shareWith from BEFORE to AFTER, which may be NULL. False: it is refused. */
bool share_with_plan(struct call *c, const struct share_scope *scope, struct bytes acl, json_t *before, json_t *after,
                     struct sharing_plan *p_r);

/* The rights of USER that a notification shows. */
typedef acl_rights_t share_rights_fn(const struct call *c, struct bytes user, struct bytes name, struct bytes acl);
/* Fill at most p->count notices for the users whose rights in the mailbox NAME change. Returns their number. */
size_t share_with_notices(struct call *c, const struct sharing_plan *p, struct bytes name, struct bytes old_acl,
                          share_rights_fn *rights_of, struct share_notice *notices_r);

#endif
