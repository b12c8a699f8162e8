/* ledger.h - the mail of one account as one user sees it: emails, their threads, and a history of changes.
 *
 * An *email* is all messages of the account that have one EMAILID; each of them is a *copy*. Copies with \Deleted, and
 * those in mailboxes that the user may not read, do not count.
 *
 * A ledger is derived from the mailboxes. It follows their modseqs when it is opened, so no other code has to know of
 * it, and an account that nobody opens this way costs nothing. The master journals what it has derived before anybody
 * is shown it, so threads and states survive failovers and moves (docs/internals/jmap.md).
 *
 * One task (mail_task.h) at a time has a ledger open. The structs below are read-only. They refer to each other by
 * index, where 0 is none. Pointers and indexes are valid until the ledger is closed or updated.
 *
 * Emails, copies and threads are read from the store when they are used. If that fails, they appear empty, and only
 * ledger_is_intact() tells. */
#ifndef ROOST_MAIL_LEDGER_LEDGER_H
#define ROOST_MAIL_LEDGER_LEDGER_H

#include "email_id.h"
#include "ledger_pages.h"
#include "mail_task.h"

#define LEDGER_STATE_MAX 24 /* with its NUL, as is the next */
#define LEDGER_THREAD_ID_MAX 18
#define LEDGER_MAX_THREAD_SIZE 256 /* a further reply begins a new thread */
#define LEDGER_HISTORY_DAYS 30

/* The types whose history the ledger keeps automatically. The last has a state only, which changes with new mail. */
#define LEDGER_EMAIL "Email"
#define LEDGER_THREAD "Thread"
#define LEDGER_DELIVERY "EmailDelivery"

/* When an object has changed, as numbers that count all changes of the ledger. */
struct ledger_stamp {
	uint32_t first, created; /* these differ if it was destroyed and has come back */
	uint32_t changed;
	uint32_t is_live; /* 0: only its history remains. A bool would add padding, which would be stored */
};

struct ledger_email {
	char id[EMAIL_ID_MAX];
	struct ledger_stamp stamp;
	uint32_t size;
	int64_t received;  /* the internal date of its first copy */
	uint32_t keywords; /* for ledger_keywords(): those of any copy, but $seen only if all have it */
	uint32_t copies;   /* the first */
	uint32_t thread;
	uint32_t next_in_thread;      /* among the live emails, by the time of arrival and then by id */
	bool is_unsettled, has_moved; /* private */
};

struct ledger_copy {
	uint32_t folder, uid;
	uint32_t keywords;
	uint32_t email;
	uint32_t next, previous; /* of the same email; a folder can have several */
};

struct ledger_thread {
	uint64_t id;
	struct ledger_stamp stamp;
	uint32_t emails; /* the oldest live one */
	uint32_t size;
	bool is_unsettled, has_new_members; /* private */
};

/* A mailbox for mail that the user may read. */
struct ledger_folder {
	char *id;                  /* its MAILBOXID; NULL: this element is unused */
	char *name;                /* internal */
	struct mail_handle handle; /* with the user's rights; the reader is borrowed from the open task */
	uint32_t emails, unread_emails, threads, unread_threads; /* unread: without $seen and $draft */
	uint64_t modseq;                                         /* up to which it has been followed */

	/* Private. */
	uint32_t uidvalidity;
	bool shares_seen; /* the guest had the owner's \Seen then; switching that takes no modseq */
	uint64_t visit, email_mark, thread_mark, unread_mark;
	uint32_t copies;
};

enum { LEDGER_EMAILS, LEDGER_COPIES, LEDGER_THREADS, LEDGER_NODES, LEDGER_OUTLINE, LEDGER_ITEMS /* + type */ };

struct ledger {
	struct ledger_pages pages; /* with those tables */
	struct ledger_folder *folders;
	uint32_t email_count, copy_count, thread_count, folder_count; /* these include the unused index 0 */
	uint32_t live_emails, live_threads;
	uint64_t numbering; /* while this is the same, each email keeps its index, also when the ledger is closed */
};

static inline const struct ledger_email *ledger_email(const struct ledger *l, uint32_t email)
{
	return ledger_row(&l->pages, LEDGER_EMAILS, sizeof(struct ledger_email), email);
}

static inline const struct ledger_copy *ledger_copy(const struct ledger *l, uint32_t copy)
{
	return ledger_row(&l->pages, LEDGER_COPIES, sizeof(struct ledger_copy), copy);
}

static inline const struct ledger_thread *ledger_thread(const struct ledger *l, uint32_t thread)
{
	return ledger_row(&l->pages, LEDGER_THREADS, sizeof(struct ledger_thread), thread);
}

/* Lock the ledger that T's user has for the tree ROOT, and bring it up to date. USER_ID names a user who is not the
 * owner. NULL with E. Errors: NO_MAILBOX if the user can see nothing of the tree; CANNOT if it is on several
 * partitions; INDEXING if much mail has yet to be read, which continues in the background; NOT_MASTER, FAULT. */
struct ledger *ledger_open(struct mail_task *t, struct bytes root, struct bytes user_id, struct mail_error *e);
/* Whether U has ever opened that ledger. Any thread. */
bool ledger_exists(const struct mail_user *u, struct store_view *v, struct bytes root, struct bytes user_id);
/* Bring it up to date again, after the task's own changes. After a failure it can only be closed. */
bool ledger_update(struct ledger *l, struct mail_error *e);
/* Whether all that was read from L, which may be NULL, is right. If not, E is INDEXING, and the next use recovers. */
bool ledger_is_intact(const struct ledger *l, struct mail_error *e);
/* *L may be NULL. */
void ledger_close(struct ledger **l);

/* ---- looking up; the result is an index, and 0 if there is no such live object ---- */

/* The email's copies and its thread have then been read, so it is safe to act on them. */
uint32_t ledger_find_email(const struct ledger *l, struct bytes id);
/* Also finds an email that is not live. */
uint32_t ledger_find_past_email(const struct ledger *l, struct bytes id);
uint32_t ledger_find_thread(const struct ledger *l, struct bytes id);
uint32_t ledger_find_folder(const struct ledger *l, struct bytes id);
uint32_t ledger_folder_of(const struct ledger *l, mailbox_id_t mailbox);
/* The email of which the message UID in FOLDER is a copy. */
uint32_t ledger_email_at(const struct ledger *l, uint32_t folder, uint32_t uid);

bool ledger_is_in_folder(const struct ledger *l, uint32_t email, uint32_t folder);
void ledger_thread_id(const struct ledger *l, uint32_t thread, char id_r[LEDGER_THREAD_ID_MAX]);
/* Note that EMAIL and its thread will soon be looked up, which then needs no further pages. */
void ledger_expect_email(struct ledger *l, uint32_t email);

#define LEDGER_TREE_DEPTH 8
struct ledger_walk { /* private */
	const struct ledger *ledger;
	const struct ledger_node *leaf;
	uint32_t group, depth, nodes[LEDGER_TREE_DEPTH], places[LEDGER_TREE_DEPTH];
	bool is_ascending;
};
/* Go through the emails of FOLDER, or all live ones if that is 0, by the time of arrival and then by id. */
void ledger_by_arrival(const struct ledger *l, uint32_t folder, bool is_ascending, struct ledger_walk *w_r);
/* 0: the end. */
uint32_t ledger_next_email(struct ledger_walk *w);

/* A list that a reader has computed. It counts towards `jmap_cache`, and is forgotten when indexes change. */
struct ledger_list {
	char state[LEDGER_STATE_MAX]; /* for which it is right */
	struct ledger_listed {
		uint32_t email, thread;
	} * at; /* owned */
	size_t count;

	/* Private. */
	struct buffer name;
	struct ledger_list *next;
};
/* The list NAME, which the caller may change. A new one is empty, and so is its state. */
struct ledger_list *ledger_kept_list(struct ledger *l, struct bytes name);

/* A set of keywords: in lower case, sorted, and separated by spaces. System flags are $seen, $flagged, $answered and
 * $draft. Equal sets have equal numbers, which are below ledger_keyword_sets(). */
struct bytes ledger_keywords(const struct ledger *l, uint32_t set);
uint32_t ledger_keyword_sets(const struct ledger *l);
/* The system flag (enum imap_flag) that KEYWORD, in lower case, stands for; or 0. */
uint32_t ledger_flag_of(struct bytes keyword);

/* ---- history ---- */

/* An object of another type. The hashes cover its content; MINOR_HASH covers the part that changes often. */
struct ledger_item {
	struct bytes id;
	uint64_t hash, minor_hash;
};
/* Record that TYPE has exactly these objects now. After a failure the ledger can only be closed. */
bool ledger_track(struct ledger *l, const char *type, const struct ledger_item *items, size_t count,
                  struct mail_error *e);
/* Whether ledger_track() has been called for TYPE; and unless ITEM is NULL, whether its last list had ITEM. */
bool ledger_has_tracked(const struct ledger *l, const char *type, const struct ledger_item *item);

/* The state of TYPE. It changes when an object of that type does. */
void ledger_state(const struct ledger *l, const char *type, char state_r[LEDGER_STATE_MAX]);
/* Whether TYPE has had an object ID that is destroyed now. */
bool ledger_was_destroyed(const struct ledger *l, const char *type, struct bytes id);

struct ledger_change {
	enum { LEDGER_CREATED, LEDGER_UPDATED, LEDGER_DESTROYED } kind;
	const char *id;
	uint32_t index; /* of an email or a thread, which may no longer be live */
};
struct ledger_changes {
	struct ledger_change *at; /* each object once */
	size_t count;
	bool is_minor; /* only MINOR_HASH of the updated ones has changed */
	bool has_more;
	char state[LEDGER_STATE_MAX]; /* after these changes */
};
/* The first MAX changes of TYPE since the state SINCE, in A. It costs what has changed. False: that state is unknown,
 * too old, or was lost with a master. */
bool ledger_changes(const struct ledger *l, const char *type, struct bytes since, size_t max, struct arena *a,
                    struct ledger_changes *changes_r);

#endif
