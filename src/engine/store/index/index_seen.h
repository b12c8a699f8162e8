/* index_seen.h - who has seen what: the table "seen" (docs/internals/storage.md, "Seen state").
 *
 * A mailbox has a *common* \Seen, the flag in the messages' own records. A *reader* is a user who has a \Seen of his
 * own there. The reader without a name stands for all who have none yet: what he has seen is what they begin with.
 * Where there is not even him, they begin with the common flags. */
#ifndef ROOST_STORE_INDEX_INDEX_SEEN_H
#define ROOST_STORE_INDEX_INDEX_SEEN_H

#include "index.h"

/* One record speaks of so many UIDs. */
#define SEEN_BLOCK 256

/* What a reader has of the UIDs FIRST.. */
struct seen_block {
	uint32_t first; /* a multiple of SEEN_BLOCK */
	bool is_seen[SEEN_BLOCK];
	modseq_t modseqs[SEEN_BLOCK]; /* of his last change; 0: he made none */
};

/* A mailbox as one user sees it. */
struct seen_reader {
	struct kv_txn *txn;
	mailbox_id_t mailbox;
	struct bytes user; /* whose records count; empty: those that readers begin with; borrowed */
	enum seen_by {
		SEEN_COMMON,    /* the common flags count; what follows is not set */
		SEEN_BEGINNING, /* he has changed nothing yet */
		SEEN_OWN,
	} by;
	uint32_t seen;            /* messages that he has seen */
	modseq_t modseq;          /* of his last change */
	struct seen_block *block; /* owned; the last that was read; NULL: none */
};

/* USER's \Seen in MAILBOX; empty: the common one. OK or FAILED. Close it before the transaction ends, or once the
 * reader's records have changed. */
enum kv_result seen_open(struct kv_txn *t, mailbox_id_t mailbox, struct bytes user, struct seen_reader *r_r);
void seen_close(struct seen_reader *r);
/* Make MSG, of the mailbox, what the reader sees: his \Seen, and the higher one of the two modseqs. */
void seen_look(struct seen_reader *r, struct message *msg);
/* The modseq of his last change of UID; 0: he made none. */
modseq_t seen_modseq(struct seen_reader *r, uint32_t uid);

/* Message UID as USER sees it. */
enum kv_result index_seen(struct kv_txn *t, mailbox_id_t mailbox, struct bytes user, uint32_t uid,
                          struct message *msg_r);

/* Whether anybody has a record in MAILBOX. */
bool index_has_readers(struct kv_txn *t, mailbox_id_t mailbox);
/* Whether there is a record of what readers of MAILBOX begin with. */
bool index_has_beginning(struct kv_txn *t, mailbox_id_t mailbox);
/* Whether all have one \Seen in MAILBOX, by Cyrus's option sharedseen: its attribute
 * /shared/vendor/cmu/cyrus-imapd/sharedseen is "true". */
bool index_is_seen_common(struct kv_txn *t, mailbox_id_t mailbox);
/* USER, who has records from now on, has seen these messages, or has not. Only messages that are there may be named. */
enum kv_result index_set_seen(struct kv_txn *t, mailbox_id_t mailbox, struct bytes user, const struct uid_range *ranges,
                              size_t count, bool is_seen, modseq_t modseq);
/* Messages are gone: for every reader. NEXT gives their UIDs, in any order; 0: that is all. */
typedef uint32_t seen_next_fn(const void *arg, size_t at);
enum kv_result index_expunge_seen(struct kv_txn *t, mailbox_id_t mailbox, seen_next_fn *next, const void *arg);
/* MAILBOX is gone. */
enum kv_result index_drop_seen(struct kv_txn *t, mailbox_id_t mailbox);
/* Whether USER has records in any mailbox. */
bool index_is_reader(struct kv_txn *t, struct bytes user);
/* The user FROM is called TO from now on, in all mailboxes; TO is empty: he is gone. What there was under TO is
 * dropped. */
enum kv_result index_rename_reader(struct kv_txn *t, struct bytes from, struct bytes to);

/* Each reader has a summary, followed by blocks. */
struct seen_record {
	struct bytes user;
	bool is_block;
	uint32_t seen; /* of a summary, as in struct seen_reader */
	modseq_t modseq;
	struct seen_block block;
};
void index_scan_seen(struct kv_txn *t, mailbox_id_t mailbox, struct index_scan *s_r);
bool index_next_seen(struct index_scan *s, struct seen_record *r_r);
/* Whether ROW can have come from such a scan. */
bool index_is_seen_row(const struct index_row *row);

/* Call FN for what the reader has changed since modseq SINCE, in the order of UIDs. */
typedef void seen_change_fn(void *arg, uint32_t uid, modseq_t modseq);
enum kv_result seen_each_change(struct seen_reader *r, modseq_t since, seen_change_fn *fn, void *arg);

#endif
