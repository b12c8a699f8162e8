/* index_tables.h - the tables of the index, and their keys (docs/internals/formats.md, "Index").
 * Only the files of index/ can include it. */
#ifndef ROOST_STORE_INDEX_INDEX_TABLES_H
#define ROOST_STORE_INDEX_INDEX_TABLES_H

#include "index.h"
#include "index_keys.h"

struct seen_record;

enum {
	T_META,
	T_NAME,
	T_MAILBOX,
	T_MESSAGE,
	T_MODSEQ,
	T_BODY,
	T_SUBSCRIPTION,
	T_OP,
	T_OP_ORDER,
	T_SALVAGED,
	T_EXPUNGED,
	T_EXPUNGED_ORDER,
	T_ATTRIBUTE,
	T_QUOTA,
	T_OPERATION,
	T_SEEN,
	T_ARRIVING,
	T_COUNT,

	/* Earlier versions refuse an index with a table that they do not know, even an empty one. So the archive shares
	 * this table. Its keys begin with a letter in upper case, and the others with one in lower case. */
	T_ARCHIVE = T_SALVAGED
};
extern const char *const store_tables[T_COUNT];

/* A member refuses a checkpoint with a table that it does not know, so a new table may be filled only from the level
 * that brings it: see count_tables() in checkpoint_file.c. There may be up to KV_TABLES_MAX. */

#define KEY_MAX 64

/* What the keys of all attributes of one user (empty: the shared ones) begin with. Returns the length; 0: that cannot
 * be a key. */
size_t key_attributes(uint8_t to[KV_KEY_MAX], mailbox_id_t mailbox, uint32_t uid, struct bytes user);
size_t key_attribute(uint8_t to[KV_KEY_MAX], mailbox_id_t mailbox, const struct attribute *of);

/* ---- records ---- */

/* Name and ACL of a RECORD in the table of mailboxes; they are parts of it. */
bool index_decode_rights(struct bytes record, struct bytes *name_r, struct bytes *acl_r);
/* Whether two such records have the same name and ACL. */
bool index_have_same_rights(struct bytes a, struct bytes b);
/* The MAILBOXID in such a record; empty unless it came from elsewhere. */
struct bytes index_decode_object_id(struct bytes record);
bool index_decode_body(struct bytes value, struct index_body *b_r);
bool index_decode_attribute(struct bytes key, struct bytes value, struct attribute *of_r);
bool index_decode_seen(struct bytes key, struct bytes value, struct seen_record *r_r);

/* What one record adds to a digest. */
uint64_t digest_of(struct bytes key, struct bytes value);
/* Records that count in the digest of all. */
enum kv_result index_put_counted(struct kv_txn *t, size_t table, struct bytes key, struct bytes value);
enum kv_result index_del_counted(struct kv_txn *t, size_t table, struct bytes key);

/* ---- scans ---- */

/* Prepare a scan of TABLE from the key START on, over the keys that begin with its first PREFIX_LENGTH bytes. */
void scan_begin(struct kv_txn *t, size_t table, struct bytes start, size_t prefix_length, struct index_scan *s_r);
/* Advance to the next record, which is then in S's key and value. False: the range has ended. */
bool scan_next(struct index_scan *s);
/* The number that the first key of TABLE from FROM on begins with; 0: there is no such key. */
uint64_t scan_first_number(struct kv_txn *t, size_t table, uint64_t from);
/* Delete the records of TABLE whose keys begin with PREFIX. IS_COUNTED: they count in the digest. */
enum kv_result index_del_prefix(struct kv_txn *t, size_t table, struct bytes prefix, bool is_counted);

/* kv_probe() for the keys that begin with PREFIX. */
struct index_probe;
bool index_probe_prefix(const struct index_probe *p, size_t table, struct bytes prefix, size_t max_pages);
/* The same for the records from FROM to TO in a table of rows. */
bool index_probe_rows(const struct index_probe *p, size_t table, struct bytes from, struct bytes to, size_t max_pages);
/* The old deliveries that a new one removes. */
void index_probe_expiring_deliveries(const struct index_probe *p);

/* ---- derived records, which follow each change of the others ---- */

/* Mailbox ID is about to have record M (NULL: none any more): its roots are charged with the difference. */
enum kv_result index_recount(struct kv_txn *t, mailbox_id_t id, const struct mailbox *m);
/* Whether KEY of TABLE is a grant, a usage counter, a mention, or their mark. */
bool index_grants_own(size_t table, struct bytes key);
/* The record with KEY in the table of mailboxes is about to become RECORD, which T does not lend; empty: it goes. */
enum kv_result index_grants_change(struct kv_txn *t, struct bytes key, struct bytes record);
/* The record KEY of TABLE, whose value has SIZE bytes, was added or removed. T must not have lent KEY. */
enum kv_result index_usage_count_record(struct kv_txn *t, size_t table, struct bytes key, size_t size, bool is_added);
/* Raise or lower the counter KEY in "meta". It is removed when it reaches 0. */
enum kv_result index_change_counter(struct kv_txn *t, struct bytes key, uint64_t amount, bool is_added);
/* Mailbox ID gets or loses NAME. */
enum kv_result index_usage_count_mailbox(struct kv_txn *t, mailbox_id_t id, struct bytes name, bool is_added);

#endif
