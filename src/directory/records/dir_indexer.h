/* dir_indexer.h - builds the index of servers in the background, if the store lacks a current one. On the loop. */
#ifndef ROOST_DIRECTORY_DIR_INDEXER_H
#define ROOST_DIRECTORY_DIR_INDEXER_H

#include "kv.h"
#include "loop.h"

struct dir_indexer;

/* Takes the first step before it returns, which completes the index of a small store. KV is lent until L has ended. */
struct dir_indexer *dir_indexer_start(struct kv *kv, struct loop *l);
/* Sets *X to NULL; NULL is allowed. The next start continues the work. */
void dir_indexer_stop(struct dir_indexer **x);

#endif
