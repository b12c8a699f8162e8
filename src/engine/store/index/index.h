/* index.h - the index's records of mailboxes, messages, bodies and subscriptions, and what "meta" says.
 *
 * NOT_FOUND where there is no such record. Bytes are lent as long as the transaction's page. Only apply.c writes, and
 * what makes an index new. */
#ifndef ROOST_STORE_INDEX_INDEX_H
#define ROOST_STORE_INDEX_INDEX_H

#include "index_tables.h"
#include "store_view.h"

struct store_term;

enum kv_result index_mailbox(struct kv_txn *t, mailbox_id_t id, struct mailbox *m_r);
enum kv_result index_put_mailbox(struct kv_txn *t, const struct mailbox *m);
/* The record as bytes that another server can read, and without ID. */
void index_write_mailbox(struct buffer *to, const struct mailbox *m);
bool index_read_mailbox(struct bytes b, struct mailbox *m_r);
/* Name and ACL of a RECORD in the table of mailboxes; they are parts of it. */
bool index_decode_rights(struct bytes record, struct bytes *name_r, struct bytes *acl_r);
enum kv_result index_del_mailbox(struct kv_txn *t, mailbox_id_t id);
enum kv_result index_name(struct kv_txn *t, struct bytes name, mailbox_id_t *id_r);
/* KEY is user, NUL, name. */
enum kv_result index_subscribe(struct kv_txn *t, struct bytes key, bool is_on);
/* Records that count in the digest of all. */
enum kv_result index_put_counted(struct kv_txn *t, size_t table, struct bytes key, struct bytes value);
enum kv_result index_del_counted(struct kv_txn *t, size_t table, struct bytes key);

/* ---- messages ---- */

/* What a message adds to its mailbox's digest. */
uint64_t index_message_digest(mailbox_id_t mailbox, const struct message *m);
/* What that changes by when a message changes from BEFORE to AFTER: half the work. */
uint64_t index_message_digest_change(const struct message *before, const struct message *after);
bool index_decode_message(struct bytes key, struct bytes value, struct message *m_r);
enum kv_result index_message(struct kv_txn *t, mailbox_id_t mailbox, uint32_t uid, struct message *m_r);
enum kv_result index_put_message(struct kv_txn *t, mailbox_id_t mailbox, const struct message *m);
/* The same as index_message() and index_put_message(), quicker for one message behind the other: see kv_get_next(). */
enum kv_result index_message_next(struct kv_txn *t, mailbox_id_t mailbox, uint32_t uid, struct message *m_r);
enum kv_result index_put_message_here(struct kv_txn *t, mailbox_id_t mailbox, const struct message *m);
/* Call FN for the messages of MAILBOX in RANGES (COUNT 0 with IS_ALL: all), in order, until it says false. */
typedef bool index_each_fn(void *arg, const struct message *m);
void index_each(struct kv_txn *t, mailbox_id_t mailbox, const struct uid_range *ranges, size_t count, bool is_all,
                index_each_fn *fn, void *arg);
/* Messages that were expunged and can be restored, with their reference to the body: in order of mailboxes and UIDs,
 * and of time. index_keep() takes over the reference; index_drop() gives it back. */
enum kv_result index_keep(struct kv_txn *t, mailbox_id_t mailbox, const struct message *m, int64_t time);
enum kv_result index_drop(struct kv_txn *t, mailbox_id_t mailbox, uint32_t uid, uint64_t *freed);
bool index_decode_kept(struct bytes key, struct bytes value, struct message *m_r, int64_t *time_r);

/* ---- bodies ---- */

struct index_body {
	uint32_t size;   /* of the message */
	uint32_t stored; /* of the entry's body: less if that is compressed */
	uint64_t hash;
	uint32_t refs;
	struct bytes structure;
};
bool index_decode_body(struct bytes value, struct index_body *b_r);
/* Whether STORED, an entry's body, holds the message that B speaks of. */
bool index_body_is(const struct index_body *b, struct bytes stored);
enum kv_result index_body(struct kv_txn *t, lsn_t body, struct index_body *b_r);
enum kv_result index_put_body(struct kv_txn *t, lsn_t body, const struct index_body *b);
/* One reference more or less; the last takes the record away and adds the body's stored size to *freed. */
enum kv_result index_ref_body(struct kv_txn *t, lsn_t body, int by, uint64_t *freed);
/* The same for a body that nothing refers to. */
enum kv_result index_drop_body(struct kv_txn *t, lsn_t body, uint64_t *freed);

/* ---- "meta" ---- */

enum kv_result index_meta(struct kv_txn *t, const char *key, uint64_t *v_r); /* 0 where not set */
enum kv_result index_put_meta(struct kv_txn *t, const char *key, uint64_t v);
/* The newest EPOCH entry that was applied. NOT_FOUND: none. */
enum kv_result index_term(struct kv_txn *t, struct store_term *r_r);
enum kv_result index_put_term(struct kv_txn *t, const struct store_term *r);

#endif
