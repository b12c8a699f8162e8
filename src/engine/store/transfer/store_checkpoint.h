/* store_checkpoint.h - the store's checkpoints; making one is in store_copy.h, their files in checkpoint_file.h. */
#ifndef ROOST_STORE_INDEX_STORE_CHECKPOINT_H
#define ROOST_STORE_INDEX_STORE_CHECKPOINT_H

#include "checkpoint.h"

struct kv_txn;
struct store;

/* What a checkpoint of snapshot T says first. The caller frees h_r->epochs and *texts_r. false: damaged. */
bool store_checkpoint_head(struct store *s, struct kv_txn *t, struct checkpoint_head *h_r, char **texts_r);

#endif
