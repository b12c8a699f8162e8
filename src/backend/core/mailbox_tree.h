/* mailbox_tree.h - finds the owner of a mailbox or of a tree, and checks whether a tree exists. A tree is a root and
 * all mailboxes below it; the root itself may be missing. All names are internal. */
#ifndef ROOST_BACKEND_CORE_MAILBOX_TREE_H
#define ROOST_BACKEND_CORE_MAILBOX_TREE_H

#include "backend_private.h"

/* Returns the user who owns the mailbox NAME, in A, or BYTES_NONE if it is shared or deleted. */
struct bytes mailbox_owner_in(struct arena *a, struct bytes name);
/* Returns the user whose INBOX is ROOT, or "" for any other tree. The caller frees it. */
char *mailbox_tree_user(struct bytes root);
/* Returns STORE_OK if V has a mailbox of the tree ROOT, STORE_NO_MAILBOX if it has none, or STORE_FAILED. V may be
 * NULL, which counts as a failure. */
enum store_result mailbox_tree_find(struct store_view *v, struct bytes root);

#endif
