/* index_digest.c - a sum does not depend on the order of its records, so each change can update it. */
#include "index_digest.h"

#include "index_tables.h"

#define ODD 0x9e3779b97f4a7c15u

uint64_t digest_of(struct bytes key, struct bytes value)
{
	return (entry_hash(key) + ODD) * ODD + entry_hash(value);
}

enum kv_result index_mailbox_digest(struct kv_txn *t, mailbox_id_t id, uint64_t *digest_r)
{
	uint8_t room[KEY_MAX];
	struct bytes key = bytes_make(room, key_u64(room, id)), value;
	const enum kv_result r = kv_get(t, T_MAILBOX, key, &value);

	*digest_r = r == KV_OK ? digest_of(key, value) : 0;
	return r;
}

uint64_t index_sum_messages(struct kv_txn *t, mailbox_id_t mailbox, uint32_t first, uint32_t last, size_t max,
                            size_t *rows_r, uint32_t *last_r)
{
	struct index_scan scan;
	struct message m;
	uint64_t sum = 0;
	uint32_t summed = last;

	*rows_r = 0;
	*last_r = last;
	index_scan_messages(t, mailbox, first, &scan);
	while (index_next_message(&scan, &m) && m.uid <= last) {
		if (*rows_r == max) {
			*last_r = summed;
			break;
		}
		sum += index_message_digest(mailbox, &m);
		++*rows_r;
		summed = m.uid;
	}
	index_scan_close(&scan);
	return sum;
}
