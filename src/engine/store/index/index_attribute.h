/* index_attribute.h - the index's records of attributes. */
#ifndef ROOST_STORE_INDEX_INDEX_ATTRIBUTE_H
#define ROOST_STORE_INDEX_INDEX_ATTRIBUTE_H

#include "index.h"

/* What OF's value is. */
enum kv_result index_attribute(struct kv_txn *t, mailbox_id_t mailbox, const struct attribute *of,
                               struct bytes *value_r);
/* Set or remove it. */
enum kv_result index_put_attribute(struct kv_txn *t, mailbox_id_t mailbox, const struct attribute *of, bool is_set);
/* Remove all of MAILBOX and of its messages. */
enum kv_result index_drop_attributes(struct kv_txn *t, mailbox_id_t mailbox);

/* Scans are ordered by mailbox (0: the server), UID (0: the mailbox itself), user and name. */
void index_scan_all_attributes(struct kv_txn *t, struct index_scan *s_r);
/* Those of one mailbox, from UID FROM on. */
void index_scan_mailbox_attributes(struct kv_txn *t, mailbox_id_t mailbox, uint32_t from, struct index_scan *s_r);
/* Those of one UID, of all users. */
void index_scan_attributes(struct kv_txn *t, mailbox_id_t mailbox, uint32_t uid, struct index_scan *s_r);
/* Make such a scan continue after all attributes of USER, which it has reached. */
void index_skip_user_attributes(struct kv_txn *t, mailbox_id_t mailbox, uint32_t uid, struct bytes user,
                                struct index_scan *s);
/* Those of FROM's UID and user, from its name on. */
void index_scan_user_attributes(struct kv_txn *t, mailbox_id_t mailbox, const struct attribute *from,
                                struct index_scan *s_r);
bool index_next_attribute(struct index_scan *s, struct attribute *of_r);
/* The mailbox of the attribute that index_next_attribute() has returned. */
mailbox_id_t index_scanned_mailbox(const struct index_scan *s);
/* The first mailbox from FROM on that has attributes, or whose messages have; 0: there is none. */
mailbox_id_t index_first_with_attributes(struct kv_txn *t, mailbox_id_t from);

/* Count those of one user (empty: the shared ones), up to MOST. */
enum kv_result index_count_attributes(struct kv_txn *t, mailbox_id_t mailbox, uint32_t uid, struct bytes user,
                                      size_t most, size_t *count_r);

/* The bytes of the values that clients have stored at MAILBOX and its messages. With their names these take CHARGED
 * bytes (index_usage_of_mailbox()), which tells where the scan can end. */
uint64_t index_annotation_bytes(struct kv_txn *t, mailbox_id_t mailbox, uint64_t charged);

struct script_usage {
	size_t count;
	uint64_t bytes; /* of their texts */
};
/* The Sieve scripts of INBOX; 0: the global ones. kv_has_failed() tells of a failure. */
struct script_usage index_script_usage(struct kv_txn *t, mailbox_id_t inbox);
/* The id of the script NAME: the stored one, or else index_free_script_id(). That is the hash of NAME, or the next
 * number that no script has stored. Older releases and replication from Cyrus store no ids. */
uint64_t index_script_id(struct kv_txn *t, mailbox_id_t inbox, struct bytes name);
uint64_t index_free_script_id(struct kv_txn *t, mailbox_id_t inbox, struct bytes name);

#endif
