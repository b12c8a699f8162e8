/* folder_sharing.h - myRights and shareWith of a Mailbox, which are a view of its ACL. */
#ifndef ROOST_BACKEND_JMAP_MAILBOXES_FOLDER_SHARING_H
#define ROOST_BACKEND_JMAP_MAILBOXES_FOLDER_SHARING_H

#include "folder_tree.h"
#include "share_with.h"

#define JMAP_MAIL_SHARE "urn:ietf:params:jmap:mail:share"

/* A new MailboxRights object. */
json_t *folder_rights_json(acl_rights_t rights);
/* A new value of shareWith for a mailbox of T with that ACL. */
json_t *folder_sharees(const struct folder_tree *t, struct bytes acl);

/* share_with_plan() for F, in the tree's scratch arena. */
bool sharing_plan_make(struct call *c, struct folder_tree *t, const struct folder *f, json_t *before, json_t *after,
                       struct sharing_plan *p_r);
/* Set the ACL of F, whose internal name is NAME by now, and notify the users. False: see jmap_change(). */
bool sharing_plan_apply(struct call *c, unsigned object, struct folder_tree *t, const struct folder *f,
                        struct bytes name, const struct sharing_plan *p);

#endif
