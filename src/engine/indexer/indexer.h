/* indexer.h - a member's search index. A thread of its own adds new messages, and sessions query it.
 *
 * The index is derived data: messages that it lacks are searched without it, with the same results. It is stored in
 * "search" below the partition's directory, which may be removed while the member is stopped. The thread has the lowest
 * priority, reads through views and holds one message at a time. No delivery or search waits for it. */
#ifndef ROOST_INDEXER_INDEXER_H
#define ROOST_INDEXER_INDEXER_H

#include "buffer.h"
#include "fulltext.h"
#include "mime.h"
#include "store.h"

struct attachment_texts;
struct indexer;

/* STORE is open and has no writer yet. It, LIMITS and ATTACHMENTS are borrowed until indexer_stop(). BACKLOG is what
 * that function returned when STORE was in exactly this state. If it is empty, every mailbox is examined. NULL with WHY
 * only if the thread cannot be started; problems with the files are logged and repaired. */
struct indexer *indexer_start(struct store *store, const char *partition_dir, const struct mime_limits *limits,
                              struct attachment_texts *attachments, struct bytes backlog, struct fault *why);
/* The member and all sessions have ended. Append to BACKLOG_R which mailboxes have mail that is
 * not indexed yet, or nothing if that is not known. */
void indexer_stop(struct indexer **ix, struct buffer *backlog_r);

/* Remove the index of a partition that has no indexer, because nothing would erase mail from it. */
void indexer_remove_files(const char *partition_dir);

/* These mailboxes were changed by a commit. Writer thread. */
void indexer_changed(struct indexer *ix, const struct store_changes *changes);
/* Applied entries may have been dropped, or the partition was replaced. The index is rebuilt if it depends on such
 * entries. Writer thread. */
void indexer_replaced(struct indexer *ix);

/* Erase everything that was derived from messages and mailboxes that were gone at LSN, which has been applied: from the
 * file, its free pages and its log. It returns immediately, and the indexer retries until it has succeeded. Repeating a
 * request costs nothing, but each higher LSN costs a lookup for every mailbox. Any thread, as the next three. */
void indexer_erase(struct indexer *ix, lsn_t lsn);
/* The highest LSN for which that is done. It is 0 after a start or a replacement, so repeat the request then. */
lsn_t indexer_erased(struct indexer *ix);

/* Index all mail that has been applied, drop what is gone, merge each mailbox's filters and release the free space. It
 * returns immediately. */
void indexer_compact(struct indexer *ix);
struct indexer_progress {
	bool is_done;         /* all requests so far are complete */
	bool is_stalled;      /* the disk is full or has failed; the indexer keeps trying */
	uint64_t done, total; /* messages */
	uint64_t bytes;       /* of the index's files */
};
struct indexer_progress indexer_compact_progress(struct indexer *ix);

/* One string of a search, and the messages that may contain it. */
struct indexer_key {
	struct fulltext_query query; /* fulltext_may_ask() */
	struct fulltext_hits hits;   /* the caller frees them */
};
/* Look up KEYS in RANGE. A message below UID *next_r that is not among a key's hits does not contain its string. It
 * blocks, so call it on a pool thread. */
void indexer_ask(struct indexer *ix, const struct fulltext_range *range, struct indexer_key *keys, size_t count,
                 uint32_t *next_r);

/* A search has read messages of MAILBOX from UID FIRST to LAST. Index those in that range that were skipped because
 * they are archived. It returns immediately. Any thread. */
void indexer_add_archived(struct indexer *ix, mailbox_id_t mailbox, uint32_t first, uint32_t last);

/* Append members of a JSON object / Prometheus lines. Any thread. */
void indexer_status_json(struct indexer *ix, struct buffer *to);
void indexer_metrics(struct indexer *ix, struct buffer *to);

#endif
