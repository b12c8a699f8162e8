/* adopt_imported.h - a tree's imported mailboxes count as adopted before Cyrus gets a copy of them. A rolling
 * sync_client passes it on when that copy is removed, and the receiver would delete the originals. */
#ifndef ROOST_BACKEND_TO_CYRUS_ADOPT_IMPORTED_H
#define ROOST_BACKEND_TO_CYRUS_ADOPT_IMPORTED_H

#include "backend_private.h"

typedef void adopt_imported_fn(void *arg, enum store_result result);

/* ROOT is borrowed until DONE, which is called once, never before this returns. On a shard's loop. */
void adopt_imported(struct backend *b, struct bytes root, adopt_imported_fn *done, void *arg);

#endif
