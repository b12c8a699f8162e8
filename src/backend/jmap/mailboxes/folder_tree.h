/* folder_tree.h - the mailboxes of an account as the tree that JMAP shows to one user.
 *
 * The tree does not depend on `altnamespace`. A user's folders stand beside the inbox, and the children of the inbox
 * are below "user.NAME.INBOX". A shared tree has one mailbox at the top. A level that has mailboxes below it, but does
 * not exist or is hidden from the user, is a *placeholder*. */
#ifndef ROOST_BACKEND_JMAP_MAILBOXES_FOLDER_TREE_H
#define ROOST_BACKEND_JMAP_MAILBOXES_FOLDER_TREE_H

#include "jmap_call.h"
#include "special_use.h"

/* Metadata entries of a mailbox. The second is used only outside the user's own account. */
#define METADATA_SORT_ORDER "/private/vendor/cmu/cyrus-imapd/sortorder"
#define METADATA_SUBSCRIBED "/private/vendor/roost/subscribed"
/* The owner's entry for a role that has no special use. It counts only while METADATA_SPECIAL_USE is set and empty. */
#define METADATA_ROLE "/private/vendor/roost/role"

#define PLACEHOLDER_PREFIX "L" /* of its id */

struct folder {
	const char *id;
	struct bytes name;     /* internal */
	struct bytes label;    /* its last level in UTF-8 */
	struct folder *parent; /* NULL: it is at the top */
	mailbox_id_t mailbox;  /* 0: a placeholder */
	struct bytes acl;      /* of a placeholder: the ACL that a new mailbox would get there */
	acl_rights_t rights;   /* the user's, less those that JMAP cannot use here */
	unsigned uses;         /* enum special_use, as the owner has them */
	const char *role;      /* from folder_role_named(), so pointers can be compared; NULL: none */
	uint32_t sort_order;
	uint32_t child_count;
	bool is_subscribed, has_messages;
};

struct folder_tree {
	struct arena arena;   /* has the folders */
	struct arena scratch; /* for the caller; it outlasts a reload */
	struct bytes root;
	struct names owner; /* owner.user is empty for a shared tree */
	struct folder **at; /* parents before their children */
	size_t count, cap, placeholder_count;
	struct map by_name, by_id;
};

/* Read the tree as it is now. T is zeroed, or has been loaded before, which invalidates its folders. False: the call
 * has failed. Free it in either case. */
bool folder_tree_load(struct call *c, struct folder_tree *t);
/* Bring T up to date for one mailbox, which may be new, renamed or gone: MAILBOX, or NAME if that is 0. The whole tree
 * is loaded if other folders depend on the change. Only that shows the new role of a folder that keeps its name. */
bool folder_tree_reread(struct call *c, struct folder_tree *t, mailbox_id_t mailbox, struct bytes name);
void folder_tree_fini(struct folder_tree *t);

/* NULL if there is none. */
const struct folder *folder_by_id(const struct folder_tree *t, struct bytes id);
const struct folder *folder_by_name(const struct folder_tree *t, struct bytes name);
const struct folder *folder_by_mailbox(const struct folder_tree *t, mailbox_id_t mailbox);
/* The internal name of the child LEVEL of PARENT, which is NULL for the top of a user's tree. It is in t->scratch. */
struct bytes folder_child_name(struct folder_tree *t, const struct folder *parent, struct bytes level);
/* The ACL that the new mailbox NAME gets. ABOVE is its parent, or the inbox if it has none. It is allocated in A. */
struct bytes folder_first_acl(const struct folder_tree *t, const struct folder *above, struct bytes name,
                              struct arena *a);

/* The role that is spelled TEXT, and in *USE_R its special use or 0; NULL if there is none. */
const char *folder_role_named(struct bytes text, unsigned *use_r);
/* Whether ROLE, which may be NULL, is stored in METADATA_ROLE. */
bool folder_role_is_entry(const char *role);

#endif
