/* entry_decisions.h - the part of an APPEND that says for whom scripts have run, and what they remember. */
#ifndef ROOST_STORE_ENTRIES_ENTRY_DECISIONS_H
#define ROOST_STORE_ENTRIES_ENTRY_DECISIONS_H

#include "entry_row.h"

/* As the columns of struct entry_row. */
void decisions_write(struct buffer *to, const struct entry *e);
bool decisions_read(struct cursor *c, struct arena *a, struct entry *e);
enum kv_result decisions_apply(struct kv_txn *t, const struct entry *e);

#endif
