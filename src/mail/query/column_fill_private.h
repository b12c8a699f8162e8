/* column_fill_private.h - shared by the files of filling columns. */
#ifndef ROOST_MAIL_QUERY_COLUMN_FILL_PRIVATE_H
#define ROOST_MAIL_QUERY_COLUMN_FILL_PRIVATE_H

#include "column_fill.h"
#include "mime.h"
#include "mime_envelope.h"

/* What a row is sorted by: the number, or the beginning of the text, so that greater is later; then the text. */
struct sort_item {
	uint64_t key;
	uint32_t row;
};

struct column_draft {
	struct column *before; /* held; NULL: none */
	size_t before_at;      /* rows of it below the UID that is looked at */
	struct column *rows;   /* the new ones; no ranks yet */
	size_t cap, bytes_cap, ids_cap, bytes_count, ids_count;
	bool is_partial; /* a message could not be read */
	struct sort_item *items, *other;
	size_t at, width; /* sorted so far, in pieces of WIDTH */
};

/* One message, as its parts are asked for. */
struct column_source {
	struct store_view *view;
	bool uses_summaries; /* and not sort keys, which lack the fields for COLUMN_IDS */
	struct message msg;
	struct bytes blob, kept; /* empty if ENVELOPE and SENT are from sort keys */
	struct envelope envelope;
	int64_t sent; /* INT64_MIN: it has no valid date */
	bool has_kept, is_partial;
	enum body_result result; /* of the lookup of the structure */
	struct fault why;        /* with DAMAGED or FAILED */
	struct arena arena;
	struct buffer text;
	struct buffer header; /* for COLUMN_IDS without HAS_KEPT: the caller of column_read_row() has read it */
};

/* The bits of enum prefetch_part that the columns in KINDS need. */
unsigned column_prefetch_parts(unsigned kinds);
/* Read what is kept of m->msg, as far as the columns in KINDS need it. Only the first three members of M are set. */
void column_read_source(struct column_source *m, unsigned kinds);
/* Add the row of UID to D, with what it is compared by in M. */
void column_read_row(struct column_source *m, struct column_draft *d, uint32_t uid);

/* Go on sorting what D has read. Whether it is sorted by now; else the time UNTIL, by clock_mono_ns(), is over. */
bool column_merge_sort(struct column_draft *d, uint64_t until);
/* The rows of D, which is sorted, and of the column before that SCOPE still has: a new column, held by the caller. */
struct column *column_merge(const struct query_scope *scope, const struct column_draft *d);

#endif
