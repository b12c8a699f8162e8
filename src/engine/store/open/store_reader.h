/* store_reader.h - a partition opened for reading only, beside whoever has it open. */
#ifndef ROOST_STORE_TOOL_STORE_READER_H
#define ROOST_STORE_TOOL_STORE_READER_H

#include "store.h"
#include "store_view.h"

struct kv_txn;

/* *t_r (NULL allowed) is a snapshot of the index, older than the journal's view; its LSN is store_applied_lsn(). */
struct store *store_open_reader(const struct store_options *o, struct kv_txn **t_r, struct fault *why);
/* S may be NULL. */
void store_close_reader(struct store *s);

#endif
