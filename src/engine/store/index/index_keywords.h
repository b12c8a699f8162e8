/* index_keywords.h - the rows of a mailbox's keywords (keywords.h). */
#ifndef ROOST_STORE_INDEX_INDEX_KEYWORDS_H
#define ROOST_STORE_INDEX_INDEX_KEYWORDS_H

#include "index.h"
#include "keywords.h"

/* The keywords of M, which is borrowed. A row that cannot be read is missing, and kv_has_failed() reports it. */
struct keyword_table index_keywords(struct kv_txn *t, const struct mailbox *m);

/* Set what keyword_lookup() returns for KEY. An empty VALUE removes it. M must not point into the index, and borrows
 * VALUE. The caller writes M. */
enum kv_result index_put_keyword(struct kv_txn *t, struct mailbox *m, uint64_t key, struct bytes value);

/* The sets of MAILBOX from the reference FROM on; 0: all. */
void index_scan_keyword_sets(struct kv_txn *t, mailbox_id_t mailbox, uint64_t from, struct index_scan *s_r);
bool index_next_keyword_set(struct index_scan *s, uint64_t *reference_r, struct bytes *set_r);

/* Whether the rows of M agree with each other and with its record, and all keywords of its messages have names. */
bool index_keywords_are_intact(struct kv_txn *t, const struct mailbox *m);

#endif
