/* audit_erasure.h - erases what the audit log has recorded about a purged user. Its entries still show who has changed
 * what, and when. Only in an update. */
#ifndef ROOST_DIRECTORY_AUDIT_ERASURE_H
#define ROOST_DIRECTORY_AUDIT_ERASURE_H

#include "account.h"

/* Edit up to MAX entries about the account A whose records follow *AFTER, and advance that to a name that belongs to T.
 * Returns their number, or MAX if more may follow. */
size_t audit_erase_details(struct registry_txn *t, const struct config *config, const struct account *a, size_t max,
                           struct bytes *after);

#endif
