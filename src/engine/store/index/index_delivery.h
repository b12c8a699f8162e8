/* index_delivery.h - which messages were delivered under which operation id, so that a retry has no effect. */
#ifndef ROOST_STORE_INDEX_INDEX_DELIVERY_H
#define ROOST_STORE_INDEX_INDEX_DELIVERY_H

#include "index.h"

struct index_delivery {
	struct bytes op_id; /* at most OP_ID_MAX bytes */
	uint32_t uid;
	lsn_t lsn;    /* of the entry that has delivered it */
	int64_t time; /* seconds since 1970 UTC; 0: not known */
};

/* The UID of the delivery to MAILBOX under OP_ID. */
enum kv_result index_delivered(struct kv_txn *t, mailbox_id_t mailbox, struct bytes op_id, uint32_t *uid_r);
/* Its time, as in struct index_delivery. */
int64_t index_delivery_time(struct kv_txn *t, mailbox_id_t mailbox, struct bytes op_id);
enum kv_result index_put_delivery(struct kv_txn *t, mailbox_id_t mailbox, const struct index_delivery *d);
/* Delete some deliveries that have expired when the entry with that LSN and TIME is applied: up to MAX of those that
 * have rows of their own. */
enum kv_result index_expire_deliveries(struct kv_txn *t, lsn_t lsn, int64_t time, size_t max);

/* The deliveries to MAILBOX. index_next_delivery() leaves out those up to LSN AFTER, and lends the id until its next
 * call. */
struct delivery_scan {
	mailbox_id_t mailbox;
	struct index_scan rows, blocks;
	uint8_t id[OP_ID_MAX];
};
void index_scan_deliveries(struct kv_txn *t, mailbox_id_t mailbox, struct delivery_scan *s_r);
bool index_next_delivery(struct delivery_scan *s, lsn_t after, struct index_delivery *d_r);
void delivery_scan_close(struct delivery_scan *s);

#endif
