/* index_digest.h - sums of hashes over records, by which members compare their indexes. */
#ifndef ROOST_STORE_INDEX_INDEX_DIGEST_H
#define ROOST_STORE_INDEX_INDEX_DIGEST_H

#include "index.h"

/* The hash of the record of mailbox ID. */
enum kv_result index_mailbox_digest(struct kv_txn *t, mailbox_id_t id, uint64_t *digest_r);
/* The sum over the messages of MAILBOX from UID FIRST to LAST, but over no more than MAX of them. *rows_r is their
 * number. *last_r is the last UID that the sum covers: LAST, unless MAX was reached before. */
uint64_t index_sum_messages(struct kv_txn *t, mailbox_id_t mailbox, uint32_t first, uint32_t last, size_t max,
                            size_t *rows_r, uint32_t *last_r);

#endif
