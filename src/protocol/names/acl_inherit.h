/* acl_inherit.h - decides which ACL a new mailbox gets, from the nearest mailbox above it or from `defaultacl`. Pure.
 *
 * Internally all of a user's folders are below the INBOX, but users may see them beside it. Such a folder starts with
 * its owner's rights alone, so that sharing the INBOX opens nothing else. An entry with ACL_NEW_FOLDERS is the
 * exception. */
#ifndef ROOST_PROTOCOL_NAMES_ACL_INHERIT_H
#define ROOST_PROTOCOL_NAMES_ACL_INHERIT_H

#include "arena.h"
#include "buffer.h"
#include "config.h"

/* The tree in which the creator's protocol shows a user's folders. */
enum shown_tree {
	SHOWN_BY_ALTNAMESPACE, /* IMAP and Sieve, also if an administrator or another user creates the folder */
	SHOWN_BESIDE_INBOX,    /* JMAP */
};

struct acl_parent {
	struct bytes name; /* internal */
	struct bytes acl;
};

/* Whether the site wants Cyrus's rule, by which the folders beside an INBOX inherit its ACL too. */
bool acl_inherits_beside_inbox(const struct config *config);
/* The ACL of the new mailbox NAME, allocated in A. PARENT is the nearest mailbox above that internal name. */
struct bytes acl_inherit(const struct config *config, enum shown_tree tree, struct bytes name, struct acl_parent parent,
                         struct arena *a);

/* `defaultacl` as the ACL of a new shared tree, which the caller frees in any case. False: the value is wrong. */
bool acl_of_new_tree(const struct config *c, struct buffer *acl_r);
/* False with WHY: that is the case. */
bool acl_check_config(const struct config *c, struct fault *why);
/* Whether a folder such as Sent stays private if the client of a domain's administrator creates it at this daemon.
 * Without `altnamespace` that is a shared name for everybody, so `defaultacl` matters too. */
bool acl_keeps_admins_mail_private(const struct config *c, bool is_backend);

#endif
