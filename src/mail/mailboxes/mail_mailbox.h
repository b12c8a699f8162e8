/* mail_mailbox.h - changes of the list of mailboxes, which are made in the store and at the cluster's directory.
 *
 * All functions follow the rules of mail_user.h. Beside the errors that each names, they can end with those of
 * mail_find(), and with IN_USE, LIMIT, NO_SPACE, UNAVAILABLE, NOT_MASTER and OUTCOME_UNKNOWN. A repeated command
 * (client->is_repeated) gets the result of its first attempt. */
#ifndef ROOST_MAIL_MAILBOXES_MAIL_MAILBOX_H
#define ROOST_MAIL_MAILBOXES_MAIL_MAILBOX_H

#include "acl_inherit.h"
#include "mail_access.h"

struct mail_new_mailbox {
	struct bytes name;
	struct bytes special_use; /* such as "\\Sent"; may be empty */
	size_t partition;         /* PARTITION_NONE: placement.h decides. Only administrators may choose another one */
	enum shown_tree tree;     /* in which the client has placed it */
	bool is_private;          /* for administrators: only the owner, if there is one, gets rights */
	bool with_parents;        /* missing levels above it are created first, except an INBOX */
	bool may_precede_record;  /* the caller needs it only on this server, so the directory may learn of it later */
};
/* The right to create a mailbox comes from the nearest mailbox above it, on whichever server that is, and its ACL from
 * acl_inherit(). Only administrators create an INBOX or the top of a shared tree. Errors: EXISTS, CANNOT,
 * BAD_SPECIAL_USE, OVER_QUOTA. */
void mail_create(const struct mail_user *u, const struct mail_new_mailbox *m, mail_done_fn *done);

/* The mailboxes below NAME remain. An INBOX is deleted with all mailboxes below it, and only by an administrator.
 * Error: CANNOT. */
void mail_delete(const struct mail_user *u, struct bytes name, mail_done_fn *done);

/* Rename FROM and all mailboxes below it, in one commit. They stay on their server and partition. The user's own INBOX
 * remains instead, and its messages are moved to the new mailbox TO. Errors: EXISTS, CANNOT, OVER_QUOTA. */
void mail_rename(const struct mail_user *u, struct bytes from, struct bytes to, mail_done_fn *done);
/* The checks of mail_rename() that need only the names. Unless it is PARTITION_NONE, FROM must be on PARTITION. */
bool mail_rename_is_possible(const struct mail_user *u, struct bytes from, struct bytes to, size_t partition,
                             struct mail_error *e);

enum acl_change { ACL_CHANGE_REPLACE, ACL_CHANGE_ADD, ACL_CHANGE_REMOVE };
/* Change the entry of IDENTIFIER in the ACL of NAME. An entry without rights is removed. The identifier is completed
 * with the user's domain, and replaced with its canonical name from LDAP. Error: CANNOT. */
void mail_set_acl(const struct mail_user *u, struct bytes name, struct bytes identifier, enum acl_change how,
                  acl_rights_t rights, mail_done_fn *done);
/* Replace the complete ACL of NAME if it still is OLD_ACL. The caller has made its identifiers canonical. */
void mail_replace_acl(const struct mail_user *u, struct bytes name, struct bytes old_acl, struct bytes new_acl,
                      mail_done_fn *done);
bool mail_acl_is_identifier(struct bytes identifier);
/* The name by which U can change the entry of STORED. It differs for a user of the default domain. */
struct bytes mail_acl_shown_identifier(const struct mail_user *u, struct bytes stored, struct arena *a);
/* The rights that IDENTIFIER has in NAME whatever the ACL is. */
acl_rights_t mail_acl_fixed_rights(const struct mail_user *u, struct bytes name, struct bytes identifier);

/* The mailbox need not exist, and no right is needed. */
void mail_subscribe(const struct mail_user *u, struct bytes name, bool subscribes, mail_done_fn *done);

#endif
