/* hidden_mailbox.h - finds and creates the hidden mailboxes of an account (hidden_names.h). Nothing here checks rights.
 *
 * Each is a quota root without limits, so its messages do not count against the user's quota. Whoever adds messages
 * must limit them, and use QUOTA_CHECK_NONE. Expunged messages are not kept for `roost undelete`. */
#ifndef ROOST_MAIL_MAILBOXES_HIDDEN_MAILBOX_H
#define ROOST_MAIL_MAILBOXES_HIDDEN_MAILBOX_H

#include "hidden_names.h"
#include "mail_task.h"

/* The internal name of the mailbox of TYPE in the tree ROOT, in A. */
struct bytes hidden_mailbox_name(struct bytes root, enum mailbox_type type, struct arena *a);
/* Look it up in V. NO_MAILBOX: there is none, or a mailbox of another type has its name. */
enum store_result hidden_mailbox_find(struct store_view *v, struct bytes root, enum mailbox_type type,
                                      struct mailbox *m_r, struct fault *why);
/* Create it unless it exists. This can be repeated, so it needs no operation id. On the task's thread, with no view
 * open. Errors: CANNOT if a folder has its name; those of mail_create(). */
bool hidden_mailbox_ensure(struct mail_task *t, struct bytes root, enum mailbox_type type, mailbox_id_t *id_r,
                           struct mail_error *e);
/* Delete the hidden mailbox NAME permanently, in the same way. */
bool hidden_mailbox_delete(struct mail_task *t, struct bytes name, struct mail_error *e);

/* If NAME is in a shared tree of which V has only hidden mailboxes, their number, and their names in A. Otherwise 0. */
size_t hidden_mailbox_orphans(struct store_view *v, struct bytes name, struct arena *a, struct bytes **names_r);

#endif
