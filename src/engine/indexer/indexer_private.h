/* indexer_private.h - shared by the files of the indexer. */
#ifndef ROOST_INDEXER_INDEXER_PRIVATE_H
#define ROOST_INDEXER_INDEXER_PRIVATE_H

#include <pthread.h>
#include <stdatomic.h>

#include "attachment_text.h"
#include "backoff.h"
#include "body.h"
#include "indexer.h"
#include "map.h"
#include "store_view.h"

enum { READERS_KEPT = 4, MAX_BACKFILLS = 1024 };
/* One transaction reads so much mail. Indexes are written when they have this entry_set_size(). */
#define BATCH_MAIL_BYTES (16u << 20)
#define MAX_SET_BYTES (4u << 20)

/* Messages whose deferred filters are wanted. */
struct backfill_range {
	mailbox_id_t mailbox;
	uint32_t first, last;
};

enum indexer_state {
	INDEXER_BEHIND, /* some messages are not indexed yet */
	INDEXER_CURRENT,
	INDEXER_FULL, /* the disk is full */
	INDEXER_FAILED,
};

/* Why the index is to be rebuilt. */
enum rebuild {
	REBUILD_NOT,
	REBUILD_ASKED,   /* by an operator: the old file serves meanwhile */
	REBUILD_DAMAGED, /* or of another history: the old file is not used */
};

struct indexer {
	struct store *store;
	const struct mime_limits *limits;
	struct attachment_texts *attachments;
	char *dir;
	pthread_t thread;

	pthread_mutex_t history; /* guards the next three; held while a batch is committed, and taken before LOCK */
	uint64_t generation;     /* grows when entries may have been dropped */
	lsn_t lsn;               /* FULLTEXT_LSN and FULLTEXT_EPOCH, as committed */
	epoch_t epoch;

	pthread_mutex_t lock; /* guards this group; held briefly, because the writer takes it */
	pthread_cond_t wake;
	bool is_stopping, wants_scan;
	unsigned changes; /* of mailboxes, since the last round */
	bool is_woken, is_resting;
	bool is_gathering; /* it rests after a round, and a commit does not wake it */
	enum rebuild wants_rebuild;
	lsn_t erase_to, erasing, erased;            /* requested, under way, and done; all 0 when the history changes */
	uint64_t compactions, compacted;            /* requests, and those that are done */
	struct map dirty;                           /* mailbox id -> something */
	uint64_t serving;                           /* number of the file that is asked; 0: none */
	struct fulltext_reader *idle[READERS_KEPT]; /* of that file */
	struct backfill_range backfills[MAX_BACKFILLS]; /* oldest first */
	size_t backfill_count;

	/* The thread's own. */
	struct fulltext *text;      /* NULL: cannot be opened now */
	uint64_t number;            /* of its file */
	struct batch *batch;        /* indexer_batch.c */
	struct text_reader *reader; /* indexer_text.c */
	struct message_list *list;  /* indexer_list.c */
	struct backfill *backfill;  /* indexer_backfill.c; NULL: none is running */
	uint64_t not_before_ms;     /* after a failure */
	struct backoff backoff;
	uint64_t began_ns;       /* of a file's first filling */
	enum indexer_state told; /* the last that was logged of FULL and FAILED, else CURRENT */

	atomic_int state;
	atomic_bool is_ending;
	atomic_uint_fast64_t through; /* everything up to this LSN is indexed */
	atomic_uint_fast64_t texts, bytes, asked, answered, failures, rebuilds;
	atomic_uint_fast64_t compacted_texts; /* by the current compaction */
};

/* indexer_batch.c, on the thread. False: the batch was dropped and the round ends, because of a failure, a change of
 * the history or a stop. */
typedef bool batch_mailbox_fn(struct indexer *ix, mailbox_id_t id);
/* Index the new messages. The filters of expunged ones are removed when they are the majority. */
bool batch_take_mailbox(struct indexer *ix, mailbox_id_t id);
/* Its two halves. With MERGES, the second one also merges small blocks. */
bool batch_add_new_mail(struct indexer *ix, mailbox_id_t id, bool *needs_pruning_r);
bool batch_prune_mailbox(struct indexer *ix, mailbox_id_t id, bool merges);
/* Index the new messages, remove the filters of expunged ones, and merge small blocks. */
bool batch_compact_mailbox(struct indexer *ix, mailbox_id_t id);
/* Only remove the filters of expunged messages. It reads no mail, and needs little free space. */
bool batch_erase_mailbox(struct indexer *ix, mailbox_id_t id);
/* fulltext_replace() and commit, unless the history has changed since GENERATION. */
bool batch_replace(struct indexer *ix, uint64_t generation, mailbox_id_t id, const struct entry_set *newer);
/* Whether messages remain that were indexed without their terms. */
bool batch_has_old_mail(const struct indexer *ix);
/* Index one batch of them again, and commit. Archived ones keep their filters. */
bool batch_renew_old_mail(struct indexer *ix);
bool batch_flush(struct indexer *ix);
/* Drop the batch, and report the failure of the file, if there was one. Always false. */
bool batch_abandon(struct indexer *ix);
void batch_open(struct indexer *ix);
void batch_free(struct indexer *ix);

/* indexer_text.c. Each thread has its own reader. */
struct text_reader *text_reader_new(void);
void text_reader_free(struct text_reader *r);
/* Free the text that it has kept. */
void text_reader_forget(struct text_reader *r);
/* Append the entry of message UID to SET, and return it. H may be empty. NULL: the partition is unavailable. */
const struct filter_entry *text_index(struct indexer *ix, struct text_reader *r, uint32_t uid,
                                      const struct body_handle *h, struct entry_set *set);

/* indexer_list.c, on the thread. */
struct list_request {
	mailbox_id_t mailbox;
	uint32_t from;        /* the first UID */
	uint64_t *mail_bytes; /* grows by the mail that must be read; the list ends at BATCH_MAIL_BYTES */
	size_t count;         /* the result: the number of listed messages, */
	bool is_over;         /* and whether the mailbox has no more */
};
struct message_list *message_list_new(void);
void message_list_free(struct message_list *l);
/* Free the indexes that it has kept. */
void message_list_forget(struct message_list *l);
/* False: the store or the index has failed. */
bool message_list_fill(struct indexer *ix, struct store_view *v, struct list_request *request);
/* The indexes of the listed messages, lent until the next call. If they are only the first ones, it clears *IS_OVER.
 * Close the view first. NULL: the partition is unavailable, or the indexer stops. */
const struct entry_set *message_list_index(struct indexer *ix, bool *is_over);

/* indexer_backfill.c, on the thread. */
bool backfill_has_work(struct indexer *ix);
/* Store the filters that are ready, and start on the next ones. It never waits for the archive. False as for a batch.
 */
bool backfill_step(struct indexer *ix);
/* Wait for the running job, and drop its result. */
void backfill_end(struct indexer *ix);

/* indexer_tidy.c, on the thread. False as for a batch. */
/* Call FN for each mailbox that the index has, and commit. */
bool tidy_mailboxes(struct indexer *ix, batch_mailbox_fn *fn);
bool tidy_must_erase(struct indexer *ix);
/* Do the requested erasure, if there is one. */
bool tidy_erase(struct indexer *ix);
/* The same for an index that cannot be written: it is removed, and rebuilt later. */
void tidy_erase_by_force(struct indexer *ix);
bool tidy_compact(struct indexer *ix);

/* indexer_files.c */
/* Open the newest file, or a new one; what is older is removed. What cannot be used is rebuilt. On the thread, or
 * before it is there. */
void files_open(struct indexer *ix);
/* Begin a new file. The present one is asked until that has everything, if it KEEPS_SERVING. */
void files_rebuild(struct indexer *ix, bool keeps_serving);
/* The file that is written is asked from now on, and the others are removed. */
void files_serve(struct indexer *ix);
/* Close and remove all files. False: one remains. */
bool files_discard(struct indexer *ix);
void files_close(struct indexer *ix);
/* The path of file NUMBER, to be freed. */
char *files_path(const struct indexer *ix, uint64_t number);
/* File NUMBER is asked from now on; 0: none is. With the lock. */
void files_set_serving(struct indexer *ix, uint64_t number);
/* file_version() of the newest file. */
uint64_t files_version(const struct indexer *ix);
/* Bytes of the file and its log. */
uint64_t files_bytes(const struct indexer *ix);
/* Whether an operator asks for it to be rebuilt; once. The cached text of attachments is removed then. */
bool files_take_request(struct indexer *ix);
/* Delay the next round. The delay grows with the duration of the failure. */
void files_rest(struct indexer *ix);
/* Whether the file is damaged or of another history, and waits to be replaced. */
bool files_need_rebuild(struct indexer *ix);
/* Whether the last attempt to write has found the disk full or broken. */
bool files_are_stalled(struct indexer *ix);
/* RESULT is a failure: log it, count it, and see that it is repaired. */
void files_failed(struct indexer *ix, enum fulltext_result result, const struct fault *why);

/* indexer.c: free the text that the thread has kept from its last messages. On the thread. */
void indexer_forget_text(struct indexer *ix);
/* indexer.c: let the thread look for work. Under the lock. */
void indexer_wake(struct indexer *ix);

#endif
