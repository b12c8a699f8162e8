/* account_stamp.h - the attribute that binds an INBOX to its account. Clients cannot see it, and it follows the INBOX
 * through renames, moves, deletions and backups. Any thread. */
#ifndef ROOST_BACKEND_ACCOUNTS_ACCOUNT_STAMP_H
#define ROOST_BACKEND_ACCOUNTS_ACCOUNT_STAMP_H

#include "account.h"
#include "intent.h"
#include "store_view.h"

struct account_stamp {
	char id[ACCOUNT_ID_LENGTH + 1];
	uint64_t generation;
};

/* The change that stamps an INBOX, for intent_create.attributes or INTENT_ATTRIBUTE. Its value is allocated in A. */
struct attribute_change account_stamp_change(const struct account *account, struct arena *a);
/* The change that removes the stamp. */
struct attribute_change account_stamp_removal(void);
/* False, with an empty id: the mailbox has no stamp. */
bool account_stamp_read(struct store_view *v, mailbox_id_t inbox, struct account_stamp *stamp_r);

/* When a user is deleted, each of their deleted mailboxes gets a mark with the account's id, because the next user of
 * the name keeps deleted mailboxes in the same place. A mark is valid only under the name that the mailbox had then. */

/* The change that marks the deleted mailbox NAME. Its value is allocated in A. */
struct attribute_change former_owner_change(struct bytes account, struct bytes name, struct arena *a);
/* The account of that mark, lent by V; empty if there is none. */
struct bytes former_owner_of(struct store_view *v, mailbox_id_t mailbox, struct bytes name);

#endif
