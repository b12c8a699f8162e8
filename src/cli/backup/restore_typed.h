/* restore_typed.h - `roost restore` for a mailbox that is not for mail. IMAP cannot reach it, so it is sent by Cyrus's
 * replication protocol. Blocks. */
#ifndef ROOST_VERBS_RESTORE_TYPED_H
#define ROOST_VERBS_RESTORE_TYPED_H

#include "imap_admin.h"
#include "imported_type.h"

/* Create BOX of the backup V at the master TO, where it is called EXTERNAL, with the ACL and annotation names of
 * REPAIR. It gets a new unique id and UIDVALIDITY, so that no client mistakes it for a later state. If a mailbox of
 * that name exists, it is not changed. Prints the outcome. */
bool restore_typed(struct imap_client *to, struct bytes external, struct store_view *v, const struct mailbox *box,
                   const struct type_repair *repair, struct fault *why);

#endif
