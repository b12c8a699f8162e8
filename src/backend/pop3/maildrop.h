/* maildrop.h - the maildrop: the messages of a mailbox as one POP3 session numbers them, from login to QUIT. */
#ifndef ROOST_BACKEND_POP3_MAILDROP_H
#define ROOST_BACKEND_POP3_MAILDROP_H

#include "body_reader.h"
#include "pop3_ticket.h"
#include "store_view.h"

/* STAT and LIST count the bare LFs of so many of the newest messages. */
#define MEASURED_MESSAGES_MAX 1000

struct pop3_item {
	uint32_t uid, size;
	uint32_t added; /* CRs that RETR adds to SIZE bytes, if IS_MEASURED */
	bool is_measured;
	bool is_deleted; /* marked by DELE */
};

/* Zero: none. */
struct pop3_drop {
	mailbox_id_t mailbox;
	uint32_t uidvalidity;
	struct pop3_item *items; /* owned; message N is items[N - 1] */
	size_t count;
	size_t deleted; /* how many are marked */
	uint64_t deleted_bytes;
	uint64_t bytes;   /* of all */
	uint64_t added;   /* to BYTES by all items */
	bool is_measured; /* by pop3_drop_measure() */
	modseq_t modseq;  /* of the mailbox when its messages were numbered */
};

/* Take in the messages of M, the newest LIMIT of them. FAILED with WHY, *DROP_R empty. */
enum store_result pop3_drop_open(struct store_view *v, const struct mailbox *m, size_t limit, struct pop3_drop *drop_r,
                                 struct fault *why);
/* As it was when T was written, here or at another member: with the messages that were expunged since. CONFLICT: that
 * cannot be found out; *DROP_R is empty then, as with FAILED and WHY. The sizes of expunged messages are not known any
 * more: what all messages had is shared out among them. */
enum store_result pop3_drop_reopen(struct store_view *v, const struct mailbox *m, const struct pop3_ticket *t,
                                   struct pop3_drop *drop_r, struct fault *why);
void pop3_drop_fini(struct pop3_drop *drop);
/* What pop3_drop_reopen() needs. */
struct pop3_ticket pop3_drop_ticket(const struct pop3_drop *drop);

/* The progress of one call of the next two functions. Zero-initialise. */
struct pop3_measuring {
	enum body_access access;
	struct body_handle body; /* that is being read; empty: there is none */
	uint64_t off;
	uint32_t added;
	bool is_after_cr;
	size_t items_done; /* from the newest on */
	uint64_t bytes_read;
};
/* Stored mail may have bare LFs, which RETR sends as CR LF. Count them in ITEM if it is small, or if its header has
 * one. What cannot be read keeps its stored size. False: READER's read is pending; repeat the call with the same M. */
bool pop3_item_measure(struct pop3_measuring *m, struct body_reader *reader, struct store_view *v,
                       struct pop3_drop *drop, struct pop3_item *item);
/* The same, once and at a bounded cost, for those of the newest messages whose header has a bare LF. */
bool pop3_drop_measure(struct pop3_measuring *m, struct body_reader *reader, struct store_view *v,
                       struct pop3_drop *drop);

/* Message NUMBER; NULL: there is none, or it is marked. */
struct pop3_item *pop3_drop_item(const struct pop3_drop *drop, uint32_t number);
void pop3_drop_delete(struct pop3_drop *drop, struct pop3_item *item);
/* Take all marks off. */
void pop3_drop_reset(struct pop3_drop *drop);
/* The UIDs of those that are marked, in A. */
struct uid_range *pop3_drop_ranges(const struct pop3_drop *drop, struct arena *a, size_t *count_r);

#endif
