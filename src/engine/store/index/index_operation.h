/* index_operation.h - the newest command of each session that had an effect, and what its intents were answered: who
 * sends it again is told the same.
 *
 * A session's next such command takes the place of the one before. The others expire: what is written removes, now and
 * then, some of the next ones in the table that are older than OPERATION_KEEP_S. So the records that stay behind when
 * nobody changes anything any more are as many as sessions changed something in that time. */
#ifndef ROOST_STORE_INDEX_INDEX_OPERATION_H
#define ROOST_STORE_INDEX_INDEX_OPERATION_H

#include "index.h"

/* Frontends send a command again for 30 s. */
#define OPERATION_KEEP_S 600

/* Whether what is of THEN has expired at NOW. A time far ahead is of a clock that was wrong. */
bool operation_is_old(int64_t then, int64_t now, int64_t keep_s);

enum kv_result index_put_operation(struct kv_txn *t, const struct entry_operation *o);

/* Look ID up. *answer_r: OPERATION_DONE: as it was put; lent as the transaction lends. KV_OK, or KV_FAILED. */
enum kv_result index_operation(struct kv_txn *t, const struct operation_id *id, enum operation_state *state_r,
                               struct bytes *answer_r);

/* A session's record, for another server. */

/* The records from that of SESSION on (empty: all), for index_next_row(). The key of a row is its session. */
void index_scan_operations(struct kv_txn *t, struct bytes session, struct index_scan *s_r);

/* The numbers of mailboxes at another server, or at this one. 0: it is none of those that move. */
typedef mailbox_id_t operation_mailbox_fn(void *arg, mailbox_id_t mailbox);
/* Whether RECORD is not older than SINCE, and one of its intents was about a mailbox that FN knows. */
bool operation_is_about(struct bytes record, int64_t since, operation_mailbox_fn *fn, void *arg);
/* SESSION (SESSION_ID_SIZE bytes) has this record, with the numbers that FN says, unless it has done something here
 * that is as new. False: malformed; nothing changed. */
bool operation_is_record(struct bytes record);
enum kv_result index_bring_operation(struct kv_txn *t, struct bytes session, struct bytes record,
                                     operation_mailbox_fn *fn, void *arg);

#endif
