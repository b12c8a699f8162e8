/* index_attribute.h - the index's records of attributes. */
#ifndef ROOST_STORE_INDEX_INDEX_ATTRIBUTE_H
#define ROOST_STORE_INDEX_INDEX_ATTRIBUTE_H

#include "index_tables.h"

/* What the keys of all attributes of one user (empty: the shared ones) begin with. Returns the length; 0: that cannot
 * be a key. */
size_t key_attributes(uint8_t to[KV_KEY_MAX], mailbox_id_t mailbox, uint32_t uid, struct bytes user);
bool index_decode_attribute(struct bytes key, struct bytes value, struct attribute *of_r);
/* What OF's value is. */
enum kv_result index_attribute(struct kv_txn *t, mailbox_id_t mailbox, const struct attribute *of,
                               struct bytes *value_r);
/* Set or remove it. */
enum kv_result index_put_attribute(struct kv_txn *t, mailbox_id_t mailbox, const struct attribute *of, bool is_set);
/* Remove all whose keys begin with PREFIX. */
enum kv_result index_drop_attributes(struct kv_txn *t, struct bytes prefix);
/* Count those of one user (empty: the shared ones), up to MOST. */
enum kv_result index_count_attributes(struct kv_txn *t, mailbox_id_t mailbox, uint32_t uid, struct bytes user,
                                      size_t most, size_t *count_r);

struct script_usage {
	size_t count;
	uint64_t bytes; /* of their texts */
};
/* The Sieve scripts of INBOX; 0: the global ones. kv_has_failed() tells of a failure. */
struct script_usage index_script_usage(struct kv_txn *t, mailbox_id_t inbox);

#endif
