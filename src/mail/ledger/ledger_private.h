/* ledger_private.h - the inside of a ledger.
 *
 * Its content is the result of a log of *operations*. Every change is an operation that is appended to PENDING and
 * applied, and loading applies the stored log in the same way. An operation states a result and decides nothing.
 * Counts, the keywords of emails and the members of threads are not logged: ledger_settle() derives them.
 *
 * A long log also has an image (ledger_image.c), so that only its *tail*, the part after the image, is applied. */
#ifndef ROOST_MAIL_LEDGER_LEDGER_PRIVATE_H
#define ROOST_MAIL_LEDGER_LEDGER_PRIVATE_H

#include "account_records.h"
#include "alloc.h"
#include "hash_index.h"
#include "ledger.h"

#define LEDGER_DAY_S 86400
/* Each thread allocates from a heap of its own, so what larger ledgers have freed is returned to the system. */
#define LARGE_LEDGER_BYTES (4u << 20)

/* The numbers are stored. See docs/internals/formats.md, "Ledgers". */
enum ledger_op_kind {
	LEDGER_OP_BRANCH = 1, /* first number, tag */
	LEDGER_OP_DAY,        /* day, last number before it */
	LEDGER_OP_TYPE,       /* type, state, floor; name */
	LEDGER_OP_FOLDER,     /* folder, UIDVALIDITY, modseq, shared \Seen; MAILBOXID (empty: it is removed) */
	LEDGER_OP_KEYWORDS,   /* the text of the next set */
	LEDGER_OP_THREAD,     /* the id of the next thread */
	LEDGER_OP_KEY,        /* key, thread */
	LEDGER_OP_EMAIL,      /* email, thread, time of arrival, size; the id of a new one */
	LEDGER_OP_COPY,       /* folder, UID, email (0: it is removed), set of keywords */
	LEDGER_OP_ITEM,       /* type, item, hash, minor hash, number of its last major change; the id of a new one */
	LEDGER_OP_STAMP,      /* type, object, changed, less created, created less first, whether it is live */
	LEDGER_OP_KINDS,
};
struct ledger_op {
	enum ledger_op_kind kind;
	uint64_t n[6];
	struct bytes text;
};

enum { LEDGER_TYPE_EMAIL, LEDGER_TYPE_THREAD, LEDGER_TYPE_DELIVERY, LEDGER_FIXED_TYPES };

/* The groups of the tree, with their keys and values. */
enum ledger_group {
	LEDGER_EMAIL_IDS,   /* ledger_hash_email_id() -> email */
	LEDGER_THREAD_IDS,  /* id -> thread */
	LEDGER_THREAD_KEYS, /* hash of a topic or base subject and a Message-ID -> thread */
	LEDGER_HASH_GROUPS,
	LEDGER_BRANCHES = LEDGER_HASH_GROUPS, /* first number -> tag */
	LEDGER_HISTORY,            /* + type: number -> object. A later change of the object outdates an entry */
	LEDGER_UIDS = 1 << 16,     /* + folder: UID -> copy */
	LEDGER_ARRIVALS = 1 << 30, /* + folder, or 0 for all: time of arrival and start of the id -> email */
};
struct ledger_entry {
	uint64_t key;
	uint32_t group, value;
};

struct ledger_pair {
	uint32_t key, value;
};
struct ledger_pairs {
	struct ledger_pair *at;
	size_t count;
};

struct ledger_type {
	char *name;
	uint32_t state; /* the number of its last change */
	uint32_t floor; /* changes before this number are forgotten */

	/* These are valid after ledger_items(). */
	struct tracked_item {
		char *id;
		struct ledger_stamp stamp;
		uint32_t major; /* the number at which HASH last changed */
		uint64_t hash, minor_hash, visit;
	} * items;
	uint32_t item_count; /* including the unused element 0 */
	struct hash_index item_ids;
};

struct ledger_keyword_set {
	struct bytes text;
	uint32_t logged; /* its number in the log; 0: it is only the union of others */
	bool is_seen, is_unread;
};

/* An email whose copies have changed since ledger_settle(), as it was before. */
struct unsettled_email {
	uint32_t email;
	uint64_t signature; /* 0: it had no copies */
};

struct ledger_content {
	struct ledger l; /* first: ledger_content() */
	struct hash_index folder_ids;
	struct hash_index new_hashes[LEDGER_HASH_GROUPS]; /* which are not in the tree yet */
	struct hash_index expected;                       /* hash of an email's id, or a thread's id -> email */
	bool has_filed_hashes;
	uint64_t salt;
	uint32_t next_node, next_place; /* for ledger_tree_get() */
	struct ledger_batch *batch;     /* messages that were read and are not logged yet; may be NULL */
	uint32_t free_copies;

	struct ledger_keyword_set *sets;
	uint32_t set_count;
	struct ledger_pairs logged_sets; /* the value of element I is the set with the number I + 1 */
	struct map set_texts;
	struct arena set_memory;
	size_t set_bytes;

	struct ledger_type *types;
	uint32_t type_count;
	uint32_t number;          /* of the last change */
	uint32_t last_tag;        /* of the last branch */
	struct ledger_pairs days; /* day, last number before it */
	bool has_own_branch;

	struct unsettled_email *unsettled;
	size_t unsettled_count;
	uint64_t mark; /* rises; for marking what a walk has visited */

	struct ledger_list *lists;
	struct buffer pending; /* operations that are not stored yet */
};

static inline struct ledger_content *ledger_content(const struct ledger *l)
{
	return (struct ledger_content *)(uintptr_t)l;
}

static inline struct ledger_email *ledger_edit_email(struct ledger_content *c, uint32_t email)
{
	return ledger_edit_row(&c->l.pages, LEDGER_EMAILS, sizeof(struct ledger_email), email);
}

static inline struct ledger_copy *ledger_edit_copy(struct ledger_content *c, uint32_t copy)
{
	return ledger_edit_row(&c->l.pages, LEDGER_COPIES, sizeof(struct ledger_copy), copy);
}

static inline struct ledger_thread *ledger_edit_thread(struct ledger_content *c, uint32_t thread)
{
	return ledger_edit_row(&c->l.pages, LEDGER_THREADS, sizeof(struct ledger_thread), thread);
}

/* Make room for element COUNT of an array that only ever grows by one. Its capacity is the next power of two. */
static inline void *ledger_grow(void *at, size_t count, size_t size)
{
	return (count & (count - 1)) == 0 ? must_realloc(at, count == 0 ? 1 : 2 * count, size) : at;
}

static inline void ledger_add_pair(struct ledger_pairs *p, uint32_t key, uint32_t value)
{
	p->at = ledger_grow(p->at, p->count, sizeof(*p->at));
	p->at[p->count++] = (struct ledger_pair){ key, value };
}

/* ---- ledger_log.c ---- */

void ledger_content_init(struct ledger_content *c);
void ledger_content_fini(struct ledger_content *c);
/* About how much memory C uses. */
size_t ledger_content_size(const struct ledger_content *c);
void ledger_op_write(struct buffer *to, const struct ledger_op *op);
/* Log and apply OP, which must fit. */
void ledger_emit(struct ledger_content *c, struct ledger_op op);
/* Apply LOG to the empty C, or a tail to its image. False: it is malformed, or of a later release. */
bool ledger_replay(struct ledger_content *c, struct bytes log);

/* ---- ledger_tree.c ---- */

void ledger_tree_init(struct ledger_content *c);
/* 0: KEY is missing. */
uint32_t ledger_tree_get(const struct ledger_content *c, uint32_t group, uint64_t key);
void ledger_tree_put(struct ledger_content *c, struct ledger_entry e);
void ledger_tree_remove(struct ledger_content *c, struct ledger_entry e);
/* Go up through the keys of GROUP that are above KEY, or down through the others. The tree must not change. */
void ledger_tree_walk(const struct ledger_content *c, uint32_t group, uint64_t key, bool is_ascending,
                      struct ledger_walk *w_r);
/* NULL: the end. */
const struct ledger_entry *ledger_tree_next(struct ledger_walk *w);
/* Append the entries of a group whose keys have 32 bits. */
void ledger_tree_list(const struct ledger_content *c, uint32_t group, struct ledger_pairs *to);
/* Find HASH among the new hashes or in the tree. */
uint32_t ledger_look_up(const struct ledger_content *c, enum ledger_group group, uint64_t hash);
/* Move the new hashes into the tree. */
void ledger_file_hashes(struct ledger_content *c);

/* ---- ledger_image.c ---- */

/* Put all of the settled C into its pages, and append their root to ROOT. INBOX is the folder that clients open first.
 */
void ledger_make_image(struct ledger_content *c, uint32_t inbox, struct buffer *root);
/* Make the empty C the image that ROOT describes. After a failure C can only be freed. */
bool ledger_open_image(struct ledger_content *c, struct bytes root, ledger_read_fn *read, void *arg);
/* TYPE with its items, which are read if necessary. */
struct ledger_type *ledger_items(const struct ledger_content *c, uint32_t type);

/* ---- ledger_lists.c ---- */

void ledger_free_lists(struct ledger_list **first);

/* ---- ledger_emails.c ---- */

void ledger_write_thread_id(uint64_t id, char *id_r);
uint64_t ledger_hash_email_id(const struct ledger_content *c, struct bytes id);
/* Read EMAIL, its copies and its thread. Returns whether it is live, and nothing is lost. */
bool ledger_load_email(const struct ledger *l, uint32_t email);
uint32_t ledger_copy_at(const struct ledger_content *c, uint32_t folder, uint32_t uid);
/* For LEDGER_OP_COPY. */
void ledger_put_copy(struct ledger_content *c, uint32_t folder, uint32_t uid, uint32_t email, uint32_t keywords);
/* Derive what follows from the changes of copies. With STAMPS, log which emails and threads have changed. */
void ledger_settle(struct ledger_content *c, bool stamps);

/* ---- ledger_keywords.c ---- */

uint32_t ledger_intern_keywords(struct ledger_content *c, struct bytes text);
/* The logged number of the keywords of MESSAGE, which is in M. */
uint32_t ledger_log_keywords(struct ledger_content *c, struct store_view *v, const struct mailbox *m,
                             const struct message *message);
/* The set of an email whose first copy is COPY. */
uint32_t ledger_unite_keywords(struct ledger_content *c, uint32_t copy);

/* ---- ledger_history.c ---- */

/* NULL: there is no such object. */
const struct ledger_stamp *ledger_stamp_of(const struct ledger_content *c, uint64_t type, uint64_t object);
struct ledger_op ledger_stamp_op(uint32_t type, uint32_t object, const struct ledger_stamp *s);
/* Log that an object has changed, or that a type without objects has. */
void ledger_touch(struct ledger_content *c, uint32_t type, uint32_t object, bool is_live);
void ledger_touch_type(struct ledger_content *c, uint32_t type);
/* Log the fixed types of a new ledger. */
void ledger_begin_history(struct ledger_content *c);
void ledger_track_items(struct ledger_content *c, const char *type, const struct ledger_item *items, size_t count);

/* ---- ledger_identify.c ---- */

/* Note that this round has seen MESSAGE. COPY has a logged set of keywords, and an email only if it is logged already.
 * The first time, the message is read and *BUDGET is decremented. False with WHY: it cannot be read. */
bool ledger_add_to_batch(struct ledger_content *c, struct store_view *v, const struct message *message,
                         struct ledger_copy copy, size_t *budget, struct fault *why);
/* Each round ends with one of these. The first logs the threads, emails and copies of the messages that it has seen. */
void ledger_log_batch(struct ledger_content *c);
void ledger_postpone_batch(struct ledger_content *c);
void ledger_drop_batch(struct ledger_content *c);
/* Emails that were created after this change have to pass through a batch again. UINT32_MAX: there are none. */
uint32_t ledger_topics_until(const struct ledger_content *c);
/* Log that there are none. */
void ledger_note_topics(struct ledger_content *c);

/* ---- ledger_follow.c ---- */

enum ledger_progress { LEDGER_FOLLOWED, LEDGER_HAS_MORE, LEDGER_FAILED };
/* Log what has changed in the tree ROOT of V, with a limited number of new messages. If one cannot be read, it is left
 * for the next time, and *UNREADABLE_R says why. */
enum ledger_progress ledger_follow(struct ledger_content *c, const struct mail_user *u, struct store_view *v,
                                   struct bytes root, struct fault *unreadable_r, struct mail_error *e);

/* ---- ledger_snapshot.c ---- */

/* Append the shortest log with the content of C, without what was destroyed before the day HORIZON. */
void ledger_write_snapshot(const struct ledger_content *c, uint32_t horizon, struct buffer *to);

/* ---- ledger_store.c ---- */

/* Where a ledger is stored, and what was last read or written there. */
struct ledger_storage {
	char *viewer;
	struct store_set *stores;
	mailbox_id_t mailbox; /* 0: the content has to be loaded */
	epoch_t epoch;
	struct buffer head;  /* empty: nothing is stored */
	uint32_t first, end; /* the numbers of its pieces */
	uint64_t bytes, snapshot_bytes;
	uint32_t number; /* of the last change that is stored */
	bool is_new;     /* nothing of the content is stored */
	bool is_refused; /* the last write was beyond jmap_guest_indexes */

	uint64_t image;        /* a random number that the head shares with the root of a complete image */
	uint64_t imaged_bytes; /* of the log; 0: there is no image */
	bool is_just_loaded;
	bool defers_image; /* it had no room, and is tried again when the log has grown */
};

bool ledger_is_stored(struct store_view *v, mailbox_id_t mailbox, const char *viewer);
/* Make C what MAILBOX has in V, unless it is that already. A missing or unreadable ledger begins again. */
bool ledger_load(struct ledger_content *c, struct ledger_storage *s, struct store_view *v, mailbox_id_t mailbox,
                 struct mail_error *e);
/* Journal the pending operations, if anything that a user can see has changed. On a full disk, or beyond
 * jmap_guest_indexes, they stay pending. MAY_COMPACT allows it to change the indexes of C, and to write its image. */
bool ledger_save(struct ledger_content *c, struct ledger_storage *s, bool may_compact, struct mail_task *t,
                 struct mail_error *e);

#endif
