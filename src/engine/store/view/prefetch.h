/* prefetch.h - stating what will be read from a store, so that another thread can load it first.
 *
 * Event loops and writers must not wait for a disk. Before they read, they name the records, which never waits:
 *
 *	struct prefetch p = { .view = v };
 *	id = prefetch_name(&p, name);
 *	prefetch_messages(&p, id, uids, PREFETCH_SUMMARIES);
 *	if ((misses = prefetch_end(&p, &rounds)) != NULL)
 *		pass them to a thread for prefetch_load(), and then begin again
 *
 * What depends on a missing record is found in the next round. After some rounds the caller continues anyway,
 * so that it makes progress when memory is too short or a page is unreadable. All amounts are limited, and reading more
 * than was named is correct: it may only wait. A mailbox id of 0 is ignored everywhere. Any thread. */
#ifndef ROOST_STORE_VIEW_PREFETCH_H
#define ROOST_STORE_VIEW_PREFETCH_H

#include "archive_types.h"
#include "store_view.h"

#define PREFETCH_ALL_UIDS ((struct uid_range){ 1, UINT32_MAX })

struct prefetch_misses;

struct prefetch {
	struct store_view *view; /* not NULL */

	/* Private. */
	struct prefetch_misses *misses;
	size_t lookups; /* how many messages were probed one by one */
};

/* Whether everything that was named so far is in memory. */
bool prefetch_is_complete(const struct prefetch *p);
/* What is missing. The caller owns it, and may close the view. *ROUNDS counts the attempts, and is 0 at first. NULL:
 * nothing is missing, or there were too many attempts; *ROUNDS is 0 again. */
struct prefetch_misses *prefetch_end(struct prefetch *p, unsigned *rounds);
/* Read what is missing. It waits for the disk. */
void prefetch_load(struct prefetch_misses *m);
/* Sets *M to NULL; NULL is allowed. */
void prefetch_free(struct prefetch_misses **m);

/* Lock the pages in memory that opening a view needs. Commits move them, so the writer calls this when it is idle. */
void prefetch_lock_roots(struct store *s);

/* ---- reading ---- */

/* The record of a mailbox. True: it is in memory and exists, and *M_R is set, with the common \Seen. */
bool prefetch_record(struct prefetch *p, mailbox_id_t id, struct mailbox *m_r);
/* The same with the mailbox's attributes, scripts and quota. */
bool prefetch_mailbox(struct prefetch *p, mailbox_id_t id, struct mailbox *m_r);
/* prefetch_mailbox() by name. Returns the id; 0: it is not in memory, or does not exist. */
mailbox_id_t prefetch_name(struct prefetch *p, struct bytes name, struct mailbox *m_r);
/* USER's attributes of the server; empty: the shared ones. */
void prefetch_server_attributes(struct prefetch *p, struct bytes user);
void prefetch_operation(struct prefetch *p, const struct operation_id *id);

/* The mailboxes whose names begin with PREFIX; those that a user may list; and a user's subscriptions with their
 * mailboxes. */
#define PREFETCH_MAX_NAMES 10000
void prefetch_tree(struct prefetch *p, struct bytes prefix, size_t max_names);
void prefetch_listable(struct prefetch *p, const struct names *names);
void prefetch_subscriptions(struct prefetch *p, struct bytes user);

/* COUNT names from FROM on, with their mailboxes. */
void prefetch_names_from(struct prefetch *p, struct bytes from, size_t count);
/* The first name from FROM on, without its mailbox. Returns whether it is in memory. */
bool prefetch_first_name(struct prefetch *p, struct bytes from);

/* What is needed of messages in addition to their records. */
enum prefetch_part {
	PREFETCH_SUMMARIES = 1, /* store_view_summary() and body_of(); not the bytes of a body */
	PREFETCH_ATTRIBUTES = 2,
	PREFETCH_TO_CHANGE = 4,  /* what a writer replaces when it changes their flags */
	PREFETCH_TO_SHARE = 8,   /* the counts of references to their bodies */
	PREFETCH_TO_REMOVE = 16, /* their places among the expunged messages */
	PREFETCH_SORT_KEYS = 32, /* store_view_sort_keys(), and the summaries of messages that have none */
};
/* The messages with these UIDs. PARTS are bits of enum prefetch_part. Returns whether their records are in memory. */
bool prefetch_messages(struct prefetch *p, mailbox_id_t mailbox, struct uid_range uids, unsigned parts);
/* The expunged messages with these UIDs. PARTS is 0 or PREFETCH_SUMMARIES. */
void prefetch_expunged(struct prefetch *p, mailbox_id_t mailbox, struct uid_range uids, unsigned parts);
/* The changes of M above the modseq SINCE, with the records and PARTS of the changed messages. Returns their number, as
 * far as they were counted. */
size_t prefetch_changes(struct prefetch *p, const struct mailbox *m, modseq_t since, unsigned parts);

/* Collects UIDs, in any order, into ranges for prefetch_messages(). Set the first three members. */
struct prefetch_uids {
	struct prefetch *prefetch;
	mailbox_id_t mailbox;
	unsigned parts;
	struct uid_range run; /* private */
};
void prefetch_uids_add(struct prefetch_uids *u, uint32_t uid);
void prefetch_uids_end(struct prefetch_uids *u);

/* ---- changing; the view is of one store ---- */

#define PREFETCH_EXPUNGE (PREFETCH_ATTRIBUTES | PREFETCH_TO_CHANGE | PREFETCH_TO_SHARE | PREFETCH_TO_REMOVE)

/* A mailbox that gets new messages or a new modseq. */
void prefetch_changed_mailbox(struct prefetch *p, const struct mailbox *m);
/* A new body, and its delivery to MAILBOX under OP_ID, which may be empty. */
void prefetch_new_body(struct prefetch *p);
void prefetch_delivery(struct prefetch *p, mailbox_id_t mailbox, struct bytes op_id);
/* A name that a mailbox gets or loses. */
void prefetch_changed_name(struct prefetch *p, struct bytes name);
/* The counters of what USER stores, and of the attributes of M. USER may be empty, and M may be NULL. */
void prefetch_usage(struct prefetch *p, struct bytes user, const struct mailbox *m);
/* USER's subscriptions, without their mailboxes. */
void prefetch_subscription(struct prefetch *p, struct bytes user);
/* Everything that is removed together with M and its first COUNT messages. */
void prefetch_contents(struct prefetch *p, const struct mailbox *m, size_t count);
/* Expunged messages that are kept: by UID, and the MAX oldest. */
void prefetch_kept(struct prefetch *p, mailbox_id_t mailbox, struct uid_range uids);
void prefetch_oldest_kept(struct prefetch *p, size_t max);
/* What the next digest of a master reads. Writer thread. */
void prefetch_digest(struct prefetch *p);
/* A change of the record R, and of the locations of COUNT BODIES. */
void prefetch_archived(struct prefetch *p, const struct archive_record *r, const struct archived_body *bodies,
                       size_t count);
/* What every commit reads. */
void prefetch_commit(struct prefetch *p);
/* What one call of store_apply_committed() up to LSN reads. Writer thread. */
void prefetch_entries(struct prefetch *p, lsn_t lsn);

#endif
