/* entry_flags.h - flags and keywords that messages have now: the list that FLAGS and SEEN have. For this folder. */
#ifndef ROOST_STORE_ENTRIES_ENTRY_FLAGS_H
#define ROOST_STORE_ENTRIES_ENTRY_FLAGS_H

#include "cursor.h"
#include "entry.h"
#include "kv.h"

struct salvage;
struct box;

/* As the functions of a row (entry_row.h), of e->flags.changes and e->count. */
void flag_list_write(struct buffer *to, const struct entry *e);
bool flag_list_read(struct cursor *c, struct arena *a, struct entry *e);
/* The caller writes M. */
enum kv_result flag_list_apply(struct kv_txn *t, const struct entry *e, struct mailbox *m);
bool flag_list_salvage(struct salvage *s, const struct entry *e, struct box *b, struct fault *why);

#endif
