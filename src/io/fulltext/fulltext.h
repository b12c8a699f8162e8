/* fulltext.h - an index that finds the messages of a mailbox which contain a string. It stores blocks (filter_block.h)
 * in SQLite, and is the only user of sqlite3.h.
 *
 * Every message that contains the string is among the hits. A hit is either certain, or the caller has to check it.
 * Texts and strings must be folded alike. Of each mailbox, all messages below some UID are indexed.
 *
 * Each page of the file has a hash, so damage is reported as FULLTEXT_DAMAGED and never hides a hit. A crash leaves
 * what was committed; a power failure may leave an earlier commit. Format: docs/internals/formats.md "Search index".
 *
 * There is one writer (struct fulltext), on one thread, and any number of readers, each used by one thread at a time.
 */
#ifndef ROOST_FULLTEXT_H
#define ROOST_FULLTEXT_H

#include "bytes.h"
#include "fault.h"
#include "filter_block.h"
#include "index_maker.h"

enum fulltext_result {
	FULLTEXT_OK,
	FULLTEXT_NO_SPACE, /* the disk is full; nothing has changed, and reading still works */
	FULLTEXT_DAMAGED,  /* the file must be rebuilt */
	FULLTEXT_OUTDATED, /* likewise, because another version wrote it; only when it is opened */
	FULLTEXT_BUSY,     /* only from fulltext_scrub() */
	FULLTEXT_FAILED,   /* anything else */
};

struct fulltext_mailbox {
	uint32_t next;  /* all messages below this UID are indexed; at least 1 */
	uint64_t count; /* of its filters, including those of messages that are gone */
};

/* Numbers that are stored for the file. */
enum fulltext_fact {
	FULLTEXT_LSN,       /* the newest state of the store on which its content depends */
	FULLTEXT_EPOCH,     /* of the entry with that LSN */
	FULLTEXT_CURRENT,   /* 1: it has once been complete */
	FULLTEXT_TEXTS,     /* fulltext_texts() */
	FULLTEXT_CONVERTER, /* identifies how the text of attachments was extracted; 0: it was not */
	/* Messages after this mailbox and UID may lack their terms, because format 5 has indexed them. 0: none do. */
	FULLTEXT_OLD_MAILBOX,
	FULLTEXT_OLD_UID,
	FULLTEXT_FACTS,
};

struct fulltext;

/* Open or create the file at PATH for writing. The first failure of any later call is remembered, and fulltext_end()
 * returns it. Unless the result is OK, *f_r is NULL and WHY is set. */
enum fulltext_result fulltext_open(const char *path, struct fulltext **f_r, struct fault *why);
/* No transaction is open. NULL is allowed. */
void fulltext_close(struct fulltext **f);
/* Free the cached pages. F may be NULL. */
void fulltext_release_memory(struct fulltext *f);

/* The sum of all mailboxes' counts. */
uint64_t fulltext_texts(const struct fulltext *f);
/* As last committed, or set since. */
uint64_t fulltext_fact(const struct fulltext *f, enum fulltext_fact fact);
/* These two may also be called outside a transaction. False: see fulltext_end(). */
bool fulltext_mailbox(struct fulltext *f, uint64_t mailbox, struct fulltext_mailbox *m_r);
/* The lowest indexed mailbox above AFTER; 0: there is none. */
bool fulltext_next_mailbox(struct fulltext *f, uint64_t after, uint64_t *mailbox_r);

/* One transaction at a time. Within it, false means that it has failed, and can only be ended. */
bool fulltext_begin(struct fulltext *f);
/* Add the next messages of MAILBOX, at most FULLTEXT_ADD_MAX, whose UIDs ascend. */
#define FULLTEXT_ADD_MAX 500
bool fulltext_add(struct fulltext *f, uint64_t mailbox, const struct entry_set *added);
/* Set up to FULLTEXT_ADD_MAX UIDS to those of the first deferred messages from FIRST to LAST. It needs no transaction.
 */
bool fulltext_list_deferred(struct fulltext *f, uint64_t mailbox, uint32_t first, uint32_t last, uint32_t *uids,
                            size_t *count_r);
/* Like fulltext_add(), but it replaces the entries of indexed messages, and ignores the others. An entry that has an
 * index is not replaced by one without. */
bool fulltext_replace(struct fulltext *f, uint64_t mailbox, const struct entry_set *newer);

/* Where a copy of a message is indexed. */
struct fulltext_place {
	uint64_t mailbox; /* 0: no copy is known */
	uint32_t uid;
	uint32_t next; /* identifies the block within the mailbox */
	uint64_t size; /* of the block */
};
bool fulltext_locate(struct fulltext *f, uint64_t body, struct fulltext_place *place_r);
/* Append the entries of the block that has the message at PLACE to SET. */
bool fulltext_load(struct fulltext *f, const struct fulltext_place *place, struct entry_set *set);

/* Whether the message UID still exists. The calls mostly have ascending UIDs. */
typedef bool fulltext_keep_fn(void *arg, uint32_t uid);
/* Remove the filters that KEEP rejects from the next blocks of MAILBOX, at most a few megabytes. Only the blocks that
 * have such filters and their small neighbours are rewritten, unless it also MERGES all small blocks. *POSITION is 1 in
 * the first call, and 0 after the last. */
bool fulltext_prune(struct fulltext *f, uint64_t mailbox, uint32_t *position, bool merges, fulltext_keep_fn *keep,
                    void *arg);
bool fulltext_set_fact(struct fulltext *f, enum fulltext_fact fact, uint64_t value);
/* Bytes of blocks that the transaction has written or deleted. */
uint64_t fulltext_changed(const struct fulltext *f);
/* End it, and commit if nothing has failed and IS_KEPT. WHY is set unless OK. Outside a transaction, it returns the
 * remembered failure. */
enum fulltext_result fulltext_end(struct fulltext *f, bool is_kept, struct fault *why);

/* If the log has become long, copy it into the file, with a sync before and after. No transaction is open. */
enum fulltext_result fulltext_checkpoint(struct fulltext *f, struct fault *why);
/* One step of releasing the free pages and emptying the log, after which the files have no trace of removed filters.
 * BUSY: call it again, because more is left or a reader still uses the log. No transaction is open. */
enum fulltext_result fulltext_scrub(struct fulltext *f, struct fault *why);

struct fulltext_reader;

enum fulltext_result fulltext_reader_open(const char *path, struct fulltext_reader **r_r, struct fault *why);
void fulltext_reader_close(struct fulltext_reader **r);
/* Begin a snapshot, in which the messages of MAILBOX below UID *next_r are indexed. */
enum fulltext_result fulltext_read_begin(struct fulltext_reader *r, uint64_t mailbox, uint32_t *next_r,
                                         struct fault *why);
void fulltext_read_end(struct fulltext_reader *r);

/* Where to search. */
struct fulltext_range {
	uint64_t mailbox;
	uint32_t first, last; /* UIDs */
};

struct fulltext_query {
	struct bytes string;   /* folded and squeezed */
	bool is_loose;         /* it is a key of mime_loose.h */
	enum term_field field; /* where it is looked for; TERM_FIELDS: only where IN_HEADER applies */
	bool in_header;        /* it may also be anywhere in the header */
};

struct fulltext_hits {
	uint32_t *uids;   /* ascending */
	bool *is_certain; /* for each: the query's field contains the string */
	size_t count;
};
/* Leave them empty. */
void fulltext_hits_fini(struct fulltext_hits *hits);

/* Whether the index can decide any message for Q. */
bool fulltext_may_ask(const struct fulltext_query *q);
/* The indexed messages in RANGE that may contain the string. HITS_R is empty unless the result is OK. */
enum fulltext_result fulltext_find(struct fulltext_reader *r, const struct fulltext_range *range,
                                   const struct fulltext_query *q, struct fulltext_hits *hits_r, struct fault *why);

#endif
