/* index.h - the index's records of mailboxes, messages, bodies and subscriptions, and the numbers in "meta".
 *
 * The other parts of the store use the index only through the headers of this folder, and know neither its tables nor
 * its keys. A lookup returns NOT_FOUND if there is no such record. A write invalidates pointers into the index and open
 * scans. Only the code that applies entries, or that rebuilds an index, may write.
 *
 * Ranges of records are read with a scan:
 *
 *	struct index_scan scan;
 *	index_scan_messages(t, mailbox, 1, &scan);
 *	while (index_next_message(&scan, &m))
 *		...
 *	index_scan_end(&scan);
 *
 * A scan copies its arguments. It skips records that cannot be decoded, and then sets scan.is_damaged. */
#ifndef ROOST_STORE_INDEX_INDEX_H
#define ROOST_STORE_INDEX_INDEX_H

#include "buffer.h"
#include "index_scan.h"
#include "kv.h"

/* End a scan, complete or not. False: it has skipped a damaged record, or the transaction has failed. */
bool index_scan_end(struct index_scan *s);
/* The same without a result. A read transaction may have ended already. */
void index_scan_close(struct index_scan *s);

/* ---- mailboxes ---- */

enum kv_result index_mailbox(struct kv_txn *t, mailbox_id_t id, struct mailbox *m_r);
enum kv_result index_put_mailbox(struct kv_txn *t, const struct mailbox *m);
/* The record as bytes that another server can read, and without ID. */
void index_write_mailbox(struct buffer *to, const struct mailbox *m);
bool index_read_mailbox(struct bytes b, struct mailbox *m_r);
enum kv_result index_del_mailbox(struct kv_txn *t, mailbox_id_t id);
uint64_t index_count_mailboxes(struct kv_txn *t);
/* The lowest id above AFTER; 0: there is none. */
mailbox_id_t index_next_mailbox(struct kv_txn *t, mailbox_id_t after);

/* The id of the mailbox NAME. index_grants.h has walks over names. */
enum kv_result index_name(struct kv_txn *t, struct bytes name, mailbox_id_t *id_r);
enum kv_result index_put_name(struct kv_txn *t, struct bytes name, mailbox_id_t id);
enum kv_result index_del_name(struct kv_txn *t, struct bytes name);

/* ---- subscriptions ---- */

/* Whether the names of a user and a mailbox are short enough to be stored together. */
bool index_subscription_fits(struct bytes user, struct bytes name);
/* OK if USER is subscribed to NAME. */
enum kv_result index_subscription(struct kv_txn *t, struct bytes user, struct bytes name);
enum kv_result index_subscribe(struct kv_txn *t, struct bytes user, struct bytes name, bool is_on);
/* USER's subscriptions from the name FROM on; or those of all users. */
void index_scan_subscriptions(struct kv_txn *t, struct bytes user, struct bytes from, struct index_scan *s_r);
void index_scan_all_subscriptions(struct kv_txn *t, struct index_scan *s_r);
bool index_next_subscription(struct index_scan *s, struct bytes *user_r, struct bytes *name_r);

/* ---- messages ---- */

/* What a message adds to its mailbox's digest. */
uint64_t index_message_digest(mailbox_id_t mailbox, const struct message *m);
/* What that changes by when a message changes from BEFORE to AFTER: half the work. */
uint64_t index_message_digest_change(const struct message *before, const struct message *after);
enum kv_result index_message(struct kv_txn *t, mailbox_id_t mailbox, uint32_t uid, struct message *m_r);
/* Add or replace a message's record, and note its modseq for index_modseq.h. */
enum kv_result index_put_message(struct kv_txn *t, mailbox_id_t mailbox, const struct message *m);
/* Delete a message's record, its modseq and its attributes. The caller releases its body. */
enum kv_result index_del_message(struct kv_txn *t, mailbox_id_t mailbox, uint32_t uid);

/* Changes many messages of one mailbox, fastest in the order of their UIDs. Nothing else may read or write messages or
 * modseqs until message_edit_end(). */
struct message_edit;
struct message_edit *message_edit_begin(struct kv_txn *t, mailbox_id_t mailbox);
/* Remove the record of UID and its modseq. */
enum kv_result message_edit_take(struct message_edit *e, uint32_t uid, struct message *old_r);
/* Add a record for the UID that was taken last, whether or not it was found. */
enum kv_result message_edit_put(struct message_edit *e, const struct message *m);
/* message_edit_take(), and delete the message's attributes. */
enum kv_result message_edit_delete(struct message_edit *e, uint32_t uid, struct message *old_r);
/* Complete the changes if RESULT, that of the calls so far, is OK, and free *E. Returns the overall result. */
enum kv_result message_edit_end(struct message_edit **e, enum kv_result result);

/* Call FN for the messages of MAILBOX in RANGES (COUNT 0 with IS_ALL: all), in order, until it returns false. Returns
 * false if a damaged row has hidden messages from it. */
typedef bool index_each_fn(void *arg, const struct message *m);
bool index_each(struct kv_txn *t, mailbox_id_t mailbox, const struct uid_range *ranges, size_t count, bool is_all,
                index_each_fn *fn, void *arg);
/* The messages of MAILBOX from UID FROM on. */
void index_scan_messages(struct kv_txn *t, mailbox_id_t mailbox, uint32_t from, struct index_scan *s_r);
bool index_next_message(struct index_scan *s, struct message *m_r);
/* A message's record, without its UID, as bytes that another server can read. EXPUNGED is the time as of which the
 * message is kept, or NULL if it has not been expunged. */
void index_write_message(struct buffer *to, const struct message *m, const int64_t *expunged);
bool index_read_message(struct bytes b, uint32_t uid, struct message *m_r, int64_t *expunged_r);

/* ---- expunged messages ---- */

/* Messages that were expunged and can be restored, with their reference to the body: in order of mailboxes and UIDs,
 * and of time. index_keep() takes over the reference; index_drop() gives it back. */
enum kv_result index_keep(struct kv_txn *t, mailbox_id_t mailbox, const struct message *m, int64_t time);
enum kv_result index_drop(struct kv_txn *t, mailbox_id_t mailbox, uint32_t uid, uint64_t *freed);
/* The same for many, fastest in the order of time, mailboxes and UIDs. Use it as a message_edit. */
struct kept_edit;
struct kept_edit *kept_edit_begin(struct kv_txn *t);
enum kv_result kept_edit_keep(struct kept_edit *e, mailbox_id_t mailbox, const struct message *m, int64_t time);
enum kv_result kept_edit_drop(struct kept_edit *e, mailbox_id_t mailbox, uint32_t uid, uint64_t *freed);
enum kv_result kept_edit_end(struct kept_edit **e, enum kv_result result);
/* Drop all that are kept of MAILBOX. */
enum kv_result index_drop_all(struct kv_txn *t, mailbox_id_t mailbox, uint64_t *freed);
enum kv_result index_kept(struct kv_txn *t, mailbox_id_t mailbox, uint32_t uid, struct message *m_r, int64_t *time_r);
/* Those of MAILBOX from UID FROM on. */
void index_scan_kept(struct kv_txn *t, mailbox_id_t mailbox, uint32_t from, struct index_scan *s_r);
bool index_next_kept(struct index_scan *s, struct message *m_r, int64_t *time_r);

/* Those of all mailboxes, ordered by time, mailbox and UID, from TIME and MAILBOX on. */
struct kept_message {
	int64_t time;
	mailbox_id_t mailbox;
	uint32_t uid;
};
void index_scan_kept_by_time(struct kv_txn *t, int64_t time, mailbox_id_t mailbox, struct index_scan *s_r);
bool index_next_kept_by_time(struct index_scan *s, struct kept_message *k_r);

/* ---- bodies ---- */

struct index_body {
	uint32_t size;   /* of the message */
	uint32_t stored; /* of the entry's body: less if that is compressed */
	uint64_t hash;
	uint32_t refs;
	struct bytes structure; /* from STORE_LEVEL_PACKS on mostly empty: see store_message.h */

	/* If OBJECT or COPY is set, members may have only a stub (index_archive.h). */
	lsn_t object;       /* the record of the archive's object that has the message */
	struct bytes place; /* in that object */
	lsn_t copy;         /* the body that has the message since it was recalled */
};
/* Whether STORED, an entry's body, holds the message that B speaks of. */
bool index_body_is(const struct index_body *b, struct bytes stored);
/* Whether an entry with SIZE bytes of body can be that of B. */
bool index_body_fits(const struct index_body *b, size_t size);
enum kv_result index_body(struct kv_txn *t, lsn_t body, struct index_body *b_r);
enum kv_result index_put_body(struct kv_txn *t, lsn_t body, const struct index_body *b);
/* One reference more or less; the last takes the record away and adds the body's stored size to *freed. */
enum kv_result index_ref_body(struct kv_txn *t, lsn_t body, int by, uint64_t *freed);
/* The same for a body that nothing refers to. */
enum kv_result index_drop_body(struct kv_txn *t, lsn_t body, uint64_t *freed);

/* Remove the structures of the COUNT BODIES, which ascend. */
enum kv_result index_strip_bodies(struct kv_txn *t, const lsn_t *bodies, size_t count);

uint64_t index_count_bodies(struct kv_txn *t);
/* The first body from FROM on; 0: there is none. */
lsn_t index_first_body(struct kv_txn *t, lsn_t from);
/* The bodies from FROM on. This scan skips nothing: index_scanned_body() decodes the current record, and returns false
 * if it is damaged. */
void index_scan_bodies(struct kv_txn *t, lsn_t from, struct index_scan *s_r);
bool index_next_body(struct index_scan *s, lsn_t *body_r);
bool index_scanned_body(const struct index_scan *s, struct index_body *b_r);

/* Looks up many bodies in one read transaction, fastest in ascending order. Zero-initialize it. */
struct index_body_finder {
	struct kv_cursor *cursor;
	lsn_t ahead_body; /* the body that the cursor is at, unless it is 0, and its record */
	struct bytes ahead;
};
enum kv_result index_find_body(struct kv_txn *t, struct index_body_finder *f, lsn_t body, struct index_body *b_r);
void index_body_finder_end(struct index_body_finder *f);

/* ---- salvaged items ---- */

/* KEY names an item of a lost suffix that has been merged. The value is its id or UID on this server, or 0. */
enum kv_result index_salvaged(struct kv_txn *t, struct bytes key, uint64_t *value_r);
enum kv_result index_put_salvaged(struct kv_txn *t, struct bytes key, uint64_t value);

/* ---- records that move to another server ---- */

/* An opaque record of a scan. Its key lacks what all records of the scan share, so it does not depend on the id that
 * the mailbox has on this server. */
struct index_row {
	struct bytes key, value;
};
bool index_next_row(struct index_scan *s, struct index_row *row_r);
/* Replace all records of RANGE, a scan of attributes, seen state or subscriptions that has not been advanced. */
enum kv_result index_replace_rows(const struct index_scan *range, const struct index_row *rows, size_t count);

/* ---- "meta" ---- */

/* From STORE_LEVEL_PACKS on. The last two differ between members. */
#define INDEX_RENEWAL "renewal"       /* the newest RENEW entry that changed a structure */
#define INDEX_STRIPPED "stripped"     /* the structures of the bodies up to this one were moved to packs */
#define INDEX_CONVERTING "converting" /* the entry that brought the level, until INDEX_STRIPPED has passed it */

enum kv_result index_meta(struct kv_txn *t, const char *key, uint64_t *v_r); /* 0 where not set */
enum kv_result index_put_meta(struct kv_txn *t, const char *key, uint64_t v);

#endif
