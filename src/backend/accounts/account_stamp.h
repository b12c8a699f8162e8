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

#endif
