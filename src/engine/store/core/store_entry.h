/* store_entry.h - one entry of the journal, read and checked. */
#ifndef ROOST_STORE_JOURNAL_STORE_ENTRY_H
#define ROOST_STORE_JOURNAL_STORE_ENTRY_H

#include "entry.h"

struct store;

/* Read entry LSN from the journal into A. */
bool store_read_entry(struct store *s, lsn_t lsn, bool check_body, struct arena *a, struct entry *e_r,
                      struct fault *why);
/* Whether RAW is complete, entry LSN, and what the index says. */
bool store_entry_is(struct store *s, lsn_t lsn, struct bytes raw, epoch_t *epoch_r, struct fault *why);

#endif
