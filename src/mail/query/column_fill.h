/* column_fill.h - obtains the columns by which the hits in one mailbox are sorted or threaded. They come from the
 * cache, and the messages that it lacks are read from the store, in steps. */
#ifndef ROOST_MAIL_QUERY_COLUMN_FILL_H
#define ROOST_MAIL_QUERY_COLUMN_FILL_H

#include "body_reader.h"
#include "column.h"
#include "number_list.h"
#include "prefetcher.h"
#include "query.h"

struct column_draft;
struct column_repair;

struct column_fill {
	/* Set by the caller, who zeroes the rest. The pointers are borrowed while steps or column_fill_rows() follow.
	 */
	struct mail_user *user;
	mailbox_id_t mailbox;
	const struct query_scope *scope;
	const uint32_t *positions; /* of the hits in the scope, ascending */
	size_t count;
	unsigned kinds; /* a bit for each wanted kind */
	struct body_reader reader;
	struct prefetcher *prefetcher;

	size_t at; /* the number of hits that have been read */
	/* After QUERY_DONE: */
	struct column *columns[COLUMN_KINDS]; /* held; those of the wanted kinds have a row for each hit */
	struct number_list gone; /* the UIDs of hits that were expunged meanwhile, ascending; their values are empty */

	/* column_fill.c's: */
	bool has_begun;
	struct message_pass pass;
	struct column_draft *drafts[COLUMN_KINDS]; /* owned; the rows that the cache lacks */
	enum column_kind making;
	struct column_repair *repair; /* that is awaited */
	lsn_t repaired;               /* the last body for which a repair was requested */
};

/* Work until about UNTIL_NS. After QUERY_WAITS the reader's DONE function is called. */
enum query_state column_fill_step(struct column_fill *f, uint64_t until_ns, struct fault *why);
void column_fill_fini(struct column_fill *f);
/* Store the row in C of each hit in ROWS_R. */
void column_fill_rows(const struct column_fill *f, const struct column *c, uint32_t *rows_r);

/* A column whose only row is MSG's, held for the caller. KIND is not COLUMN_IDS. */
struct column *column_of_message(struct store_view *v, const struct message *msg, enum column_kind kind);

#endif
