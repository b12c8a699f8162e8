/* query_ranks.c - gives each hit a number by which it can be sorted.
 *
 * A column has ranks within its mailbox, so a query of one mailbox only looks them up. With several mailboxes, each
 * one's hits form a sorted run, and the runs are merged by comparing their values. Annotations have no column, because
 * they can change: their values are read and sorted for each query. */
#include "query_private.h"

#include <stdlib.h>

#include "alloc.h"
#include "clock.h"
#include "mail_user.h"
#include "order.h"

#define HITS_PER_CLOCK 256
#define ANNOTATION_BYTES 1000 /* of a value that are compared */

/* The hits of one part that have no rank yet. */
struct rank_run {
	const struct column *column;
	size_t at, end; /* in ITEMS */
	uint32_t row;   /* of the hit at AT */
};

struct annotation_value {
	struct bytes text;
	size_t hit;
};

static bool is_late(const struct query_ranks *r, uint64_t until_ns)
{
	return r->done % HITS_PER_CLOCK == 0 && clock_mono_ns() > until_ns;
}

static bool precedes(const struct rank_run *a, const struct rank_run *b)
{
	return column_compare(a->column, a->row, b->column, b->row) < 0;
}

static void sift_down(struct query_ranks *r, size_t at)
{
	for (size_t child; (child = 2 * at + 1) < r->heap_count; at = child) {
		const struct rank_run parent = r->heap[at];

		if (child + 1 < r->heap_count && precedes(&r->heap[child + 1], &r->heap[child]))
			child++;
		if (!precedes(&r->heap[child], &parent))
			return;
		r->heap[at] = r->heap[child];
		r->heap[child] = parent;
	}
}

/* Until a hit is merged, OF_HIT has its row. */
static void begin_merge(const struct query *q, struct query_ranks *r, enum column_kind kind)
{
	const size_t count = q->result.count;
	struct radix_item *spare = must_realloc(NULL, count, sizeof(*spare));

	r->items = must_realloc(NULL, count, sizeof(*r->items));
	r->heap = must_realloc(NULL, q->part_count, sizeof(*r->heap));
	for (size_t i = 0; i < q->part_count; i++) {
		const struct query_part *p = &q->parts[i];
		const struct column *c = p->fill->columns[kind];
		const size_t first = p->first_hit, end = first + p->hit_count;

		column_fill_rows(p->fill, c, r->of_hit + first);
		for (size_t hit = first; hit < end; hit++)
			r->items[hit] = (struct radix_item){ c->ranks[r->of_hit[hit]], (uint32_t)hit };
		radix_sort(r->items + first, spare, p->hit_count);
		r->heap[r->heap_count++] = (struct rank_run){ c, first, end, r->of_hit[r->items[first].value] };
	}
	for (size_t i = r->heap_count / 2; i-- > 0;)
		sift_down(r, i);
	free(spare);
}

static void merge_next(struct query_ranks *r)
{
	struct rank_run *run = &r->heap[0];

	if (r->last_column == NULL)
		r->last_rank = column_has_texts(run->column->kind) && column_text(run->column, run->row).n > 0;
	else
		r->last_rank += column_compare(r->last_column, r->last_row, run->column, run->row) != 0;
	r->last_column = run->column;
	r->last_row = run->row;
	r->of_hit[r->items[run->at++].value] = r->last_rank;
	r->done++;
	if (run->at < run->end)
		run->row = r->of_hit[r->items[run->at].value];
	else
		*run = r->heap[--r->heap_count];
	sift_down(r, 0);
}

enum query_state query_rank_by_column(const struct query *q, struct query_ranks *r, enum column_kind kind,
                                      uint64_t until_ns)
{
	if (r->of_hit == NULL) {
		r->of_hit = must_realloc(NULL, q->result.count + 1, sizeof(*r->of_hit));
		if (q->part_count > 1) {
			begin_merge(q, r, kind);
		} else if (q->part_count == 1) {
			const struct column *c = q->parts[0].fill->columns[kind];

			column_fill_rows(q->parts[0].fill, c, r->of_hit);
			for (size_t i = 0; i < q->result.count; i++)
				r->of_hit[i] = c->ranks[r->of_hit[i]];
		}
	}
	while (r->heap_count > 0) {
		merge_next(r);
		if (is_late(r, until_ns))
			return QUERY_AGAIN;
	}
	free(r->items);
	r->items = NULL;
	return QUERY_DONE;
}

static_assert(offsetof(struct annotation_value, text) == 0, "for order_bytes()");

static void read_annotation(const struct query *q, struct query_ranks *r, const struct sort_criterion *by,
                            struct store_view *v)
{
	const struct query_hit hit = query_hit(q, r->done);
	const struct attribute of = { .uid = hit.uid,
		                      .user = by->is_shared ? BYTES_NONE : q->user->names.user,
		                      .name = by->entry };
	struct buffer folded = { 0 };
	struct bytes value;

	if (store_view_attribute(v, hit.mailbox, &of, &value, NULL) == STORE_OK && value.n > 0)
		mime_casemap(value, &folded);
	if (folded.n > 0) {
		value = arena_copy(&r->arena, bytes_sub(buffer_bytes(&folded), 0, ANNOTATION_BYTES));
		r->values[r->value_count++] = (struct annotation_value){ value, r->done };
	}
	buffer_fini(&folded);
	r->done++;
}

enum query_state query_rank_by_annotation(const struct query *q, struct query_ranks *r, const struct sort_criterion *by,
                                          uint64_t until_ns, struct fault *why)
{
	struct store_view *v = mail_view(q->user, why);
	uint32_t rank = 0;

	if (v == NULL)
		return QUERY_FAILED;
	if (r->of_hit == NULL) {
		r->of_hit = must_calloc(q->result.count + 1, sizeof(*r->of_hit));
		r->values = arena_array(&r->arena, q->result.count + 1, sizeof(*r->values));
	}
	while (r->done < q->result.count) {
		read_annotation(q, r, by, v);
		if (is_late(r, until_ns))
			break;
	}
	store_view_close(&v);
	if (r->done < q->result.count)
		return QUERY_AGAIN;
	qsort(r->values, r->value_count, sizeof(*r->values), order_bytes);
	for (size_t i = 0; i < r->value_count; i++) {
		rank += i == 0 || !bytes_equal(r->values[i].text, r->values[i - 1].text);
		r->of_hit[r->values[i].hit] = rank;
	}
	return QUERY_DONE;
}

void query_ranks_fini(struct query_ranks *r)
{
	free(r->of_hit);
	free(r->items);
	free(r->heap);
	arena_fini(&r->arena);
	*r = (struct query_ranks){ 0 };
}
