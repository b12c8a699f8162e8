/* fulltext.h - an index that finds the messages of a mailbox which may contain a string. It stores blocks of filters
 * (filter_block.h) in SQLite, and is the only user of sqlite3.h.
 *
 * The hits are a superset: every message that contains the string is among them, and the caller checks each one. Texts
 * and strings must be folded alike. Of each mailbox, all messages below some UID are indexed.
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

enum fulltext_result {
	FULLTEXT_OK,
	FULLTEXT_NO_SPACE, /* the disk is full; nothing has changed, and reading still works */
	FULLTEXT_DAMAGED,  /* the file must be rebuilt */
	FULLTEXT_OUTDATED, /* likewise, because another version wrote it; only when it is opened */
	FULLTEXT_BUSY,     /* only from fulltext_scrub() */
	FULLTEXT_FAILED,   /* anything else */
};

/* Bits of KINDS. */
enum fulltext_kind { FULLTEXT_HEADER = 1 << FILTER_HEADER, FULLTEXT_BODY = 1 << FILTER_BODY };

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
/* Add the next COUNT messages of MAILBOX, at most FULLTEXT_ADD_MAX, whose UIDs ascend and whose filters are in BITS. */
#define FULLTEXT_ADD_MAX 500
bool fulltext_add(struct fulltext *f, uint64_t mailbox, const struct filter_entry *entries, size_t count,
                  struct bytes bits);
/* An entry without filters that has this seed is deferred: it may get them later. */
#define FULLTEXT_DEFERRED_SEED 255
/* Set the UIDs of up to FULLTEXT_ADD_MAX ENTRIES to those of the first deferred messages from FIRST to LAST. It needs
 * no transaction. */
bool fulltext_list_deferred(struct fulltext *f, uint64_t mailbox, uint32_t first, uint32_t last,
                            struct filter_entry *entries, size_t *count_r);
/* Like fulltext_add(), but it replaces the filters of indexed messages, and ignores the other ENTRIES. */
bool fulltext_replace(struct fulltext *f, uint64_t mailbox, const struct filter_entry *entries, size_t count,
                      struct bytes bits);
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
	size_t limit;         /* of the hits */
};

struct fulltext_hits {
	uint32_t *uids; /* ascending; the caller frees them */
	size_t count;
	bool is_over; /* there are more than the limit, so none is returned */
};
/* Whether the index can exclude any message for KEY. */
bool fulltext_may_ask(struct bytes key);
/* The indexed messages in RANGE whose parts of KINDS may contain KEY. HITS_R is empty unless the result is OK. */
enum fulltext_result fulltext_find(struct fulltext_reader *r, const struct fulltext_range *range, unsigned kinds,
                                   struct bytes key, struct fulltext_hits *hits_r, struct fault *why);

#endif
