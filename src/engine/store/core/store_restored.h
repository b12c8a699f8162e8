/* store_restored.h - the mark of a partition that was made from a backup. */
#ifndef ROOST_STORE_TRANSFER_STORE_RESTORED_H
#define ROOST_STORE_TRANSFER_STORE_RESTORED_H

#include "store_state.h"
#include "store_types.h"

/* The partition in DIR is from a backup, up to LSN; or it is not. */
bool store_mark_restored(const char *dir, lsn_t lsn, struct fault *why);
bool store_unmark_restored(const char *dir, struct fault *why);
/* Read the mark, once the index is open. */
bool store_read_restored(struct store *s, struct fault *why);

#endif
