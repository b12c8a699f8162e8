/* uid_list.h - which messages a mailbox has, as one list for all sessions that select it: kept in the cache of columns,
 * and brought up to date by what changed since, so that SELECT need not read all of a large mailbox. */
#ifndef ROOST_MAIL_QUERY_UID_LIST_H
#define ROOST_MAIL_QUERY_UID_LIST_H

#include "column.h"
#include "prefetch.h"
#include "store_view.h"

/* The UIDs of M, which V has, as V has them: a column of the kind COLUMN_UIDS, held for the caller. NULL with WHY: the
 * mailbox cannot be read. Reads what changed since the last time, else all of the mailbox: 100,000 messages in some 3
 * ms. New messages and flags leave the list where it is (uid_block.h); after an expunge it is copied. */
struct column *uid_list_take(struct column_cache *cache, struct store_view *v, const struct mailbox *m,
                             struct fault *why);
/* What uid_list_take() would read. */
void uid_list_prefetch(struct prefetch *p, struct column_cache *cache, const struct mailbox *m);

#endif
