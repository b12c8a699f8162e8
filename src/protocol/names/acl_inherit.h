/* acl_inherit.h - decides which ACL a new mailbox gets from the nearest mailbox above it, for every protocol. Pure.
 *
 * Internally all of a user's folders are below the INBOX, but users may see them beside it. Such a folder starts with
 * its owner's rights alone, so that sharing the INBOX opens nothing else. */
#ifndef ROOST_PROTOCOL_NAMES_ACL_INHERIT_H
#define ROOST_PROTOCOL_NAMES_ACL_INHERIT_H

#include "arena.h"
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

#endif
