/* folder_rename.h - a rename that keeps the role and the subscriptions, which IMAP ties to names. */
#ifndef ROOST_BACKEND_JMAP_MAILBOXES_FOLDER_RENAME_H
#define ROOST_BACKEND_JMAP_MAILBOXES_FOLDER_RENAME_H

#include "folder_tree.h"

/* Give F, with all that is below it, the checked internal name TO. T is not updated. False: see jmap_change(). */
bool folder_rename(struct call *c, unsigned object, struct folder_tree *t, const struct folder *f, struct bytes to);

#endif
