/* query_private.h - the state of a query, shared by the files that implement its stages. */
#ifndef ROOST_MAIL_QUERY_PRIVATE_H
#define ROOST_MAIL_QUERY_PRIVATE_H

#include "column_fill.h"
#include "query.h"

/* One mailbox of the query. Its hits are consecutive until they are sorted. */
struct query_part {
	mailbox_id_t mailbox;
	struct query_scope scope;
	struct uid_block *block; /* held; has scope.uids, unless the caller has supplied them */
	bool was_deleted;        /* at the beginning: an administrator searches a deleted mailbox that is still kept */
	size_t first_hit, hit_count;
	struct column_fill *fill; /* owned; NULL unless the hits need columns */
};

/* The ranks of all hits by one value: equal values have equal ranks, and 0 is the rank of the empty text. */
struct query_ranks {
	uint32_t *of_hit; /* owned; NULL before the first step */
	size_t done;      /* hits */

	/* Merging the columns of several mailboxes: */
	struct radix_item *items; /* owned; all hits, by part and then by their rank within it */
	struct rank_run *heap;    /* owned; one run of ITEMS for each part, the smallest value first */
	size_t heap_count;
	const struct column *last_column; /* with the next two: the value that was ranked last */
	uint32_t last_row, last_rank;

	/* Annotations: */
	struct annotation_value *values; /* in the arena */
	size_t value_count;
	struct arena arena;
};

struct query_sort {
	struct radix_item *items, *spare; /* owned; their values are hits */
	struct query_ranks ranks;
	size_t done; /* criteria */
};

enum { RANK_DATE, RANK_ARRIVAL, RANK_SUBJECT, THREAD_RANKS };

struct query_thread {
	struct threads threads;
	struct query_ranks ranks[THREAD_RANKS];
	size_t ranked;                     /* elements of RANKS that are complete */
	size_t added;                      /* hits */
	size_t subject_row, ids_row, gone; /* cursors in the columns and the expunged hits of the current part */
	unsigned step;                     /* of threads_step() */
};

enum query_stage { STAGE_SCAN, STAGE_FILL, STAGE_ORDER, STAGE_DONE };

struct query {
	struct mail_user *user;
	struct query_spec spec;
	struct matcher *matcher;
	struct prefetcher prefetcher;
	int64_t now;
	enum query_stage stage;

	struct query_part *parts; /* owned; the mailboxes with hits, and the one that is being scanned */
	size_t part_count, part_cap;
	size_t mailboxes_done;
	bool is_scanning;              /* the last part */
	size_t scan_at;                /* its next position */
	size_t window_from, window_to; /* the positions that are being scanned: all, unless spec.needs_last */
	size_t window_first_hit;
	struct message_pass pass;  /* over its scope */
	uint64_t scanned, to_scan; /* messages of all parts */
	size_t parts_filled;

	/* The hits; RESULT has their number. All arrays are owned. */
	uint32_t *positions;
	uint32_t *part_of; /* NULL if the result can only have one mailbox */
	uint8_t *scores;
	size_t hit_cap;
	struct query_result result;

	struct query_sort sort;
	struct query_thread thread;
};

static inline const struct query_part *query_part_of(const struct query *q, size_t hit)
{
	return &q->parts[q->part_of == NULL ? 0 : q->part_of[hit]];
}

static inline bool query_has_enough(const struct query *q)
{
	return q->spec.enough_hits > 0 && q->result.count >= q->spec.enough_hits;
}

/* The functions below work until about UNTIL_NS, and return QUERY_DONE when their task is complete. */

/* Search the current mailbox, or begin the next one. The task is complete when that mailbox is searched or skipped. */
enum query_state query_scan(struct query *q, uint64_t until_ns, struct fault *why);
/* Remove the last part and its hits. */
void query_drop_part(struct query *q);

/* The columns that the order needs, as a bit for each kind. */
unsigned query_sort_columns(const struct query_spec *spec);
unsigned query_thread_columns(const struct query_spec *spec);
enum query_state query_sort(struct query *q, uint64_t until_ns, struct fault *why);
enum query_state query_thread(struct query *q, uint64_t until_ns);
void query_sort_fini(struct query_sort *s);
void query_thread_fini(struct query_thread *t);

/* Fill R, which starts zeroed, by the columns of KIND, which all parts have, or by an annotation. */
enum query_state query_rank_by_column(const struct query *q, struct query_ranks *r, enum column_kind kind,
                                      uint64_t until_ns);
enum query_state query_rank_by_annotation(const struct query *q, struct query_ranks *r, const struct sort_criterion *by,
                                          uint64_t until_ns, struct fault *why);
/* R is zeroed afterwards. */
void query_ranks_fini(struct query_ranks *r);

#endif
