/* query_sort.c - sorts the hits by their ranks, from the last criterion to the first. The sort is stable, so each pass
 * keeps the order of the passes before it among equal values. */
#include "query_private.h"

#include <stdlib.h>

#include "alloc.h"
#include "clock.h"
#include "matcher_private.h"

static bool has_column(enum sort_by by)
{
	return by != SORT_RELEVANCY && by != SORT_ANNOTATION;
}

static enum column_kind column_for(enum sort_by by)
{
	static const enum column_kind kinds[] = {
		[SORT_ARRIVAL] = COLUMN_ARRIVAL,
		[SORT_CC] = COLUMN_CC,
		[SORT_DATE] = COLUMN_DATE,
		[SORT_FROM] = COLUMN_FROM,
		[SORT_SIZE] = COLUMN_SIZE,
		[SORT_SUBJECT] = COLUMN_SUBJECT,
		[SORT_TO] = COLUMN_TO,
		[SORT_DISPLAYFROM] = COLUMN_DISPLAYFROM,
		[SORT_DISPLAYTO] = COLUMN_DISPLAYTO,
	};

	return kinds[by];
}

unsigned query_sort_columns(const struct query_spec *spec)
{
	unsigned kinds = 0;

	for (size_t i = 0; i < spec->criterion_count; i++) {
		if (has_column(spec->criteria[i].by))
			kinds |= 1u << column_for(spec->criteria[i].by);
	}
	return kinds;
}

static enum query_state rank_hits(struct query *q, const struct sort_criterion *by, uint64_t until_ns,
                                  struct fault *why)
{
	struct query_ranks *r = &q->sort.ranks;

	if (has_column(by->by))
		return query_rank_by_column(q, r, column_for(by->by), until_ns);
	if (by->by == SORT_ANNOTATION)
		return query_rank_by_annotation(q, r, by, until_ns, why);
	r->of_hit = must_calloc(q->result.count + 1, sizeof(*r->of_hit));
	for (size_t i = 0; q->scores != NULL && i < q->result.count; i++)
		r->of_hit[i] = SCORE_EXACT - q->scores[i];
	return QUERY_DONE;
}

/* Put the hits into the order of the items. */
static void reorder_hits(struct query *q)
{
	const size_t count = q->result.count;
	struct radix_item *items = q->sort.items;

	for (size_t i = 0; i < count; i++)
		items[i].key = q->positions[items[i].value];
	for (size_t i = 0; i < count; i++)
		q->positions[i] = (uint32_t)items[i].key;
	if (q->part_of != NULL) {
		for (size_t i = 0; i < count; i++)
			items[i].key = q->part_of[items[i].value];
		for (size_t i = 0; i < count; i++)
			q->part_of[i] = (uint32_t)items[i].key;
	}
	if (q->scores != NULL) {
		for (size_t i = 0; i < count; i++)
			items[i].key = q->scores[items[i].value];
		for (size_t i = 0; i < count; i++)
			q->scores[i] = (uint8_t)items[i].key;
	}
}

enum query_state query_sort(struct query *q, uint64_t until_ns, struct fault *why)
{
	struct query_sort *s = &q->sort;
	const size_t count = q->result.count;

	if (s->items == NULL) {
		s->items = must_realloc(NULL, count + 1, sizeof(*s->items));
		s->spare = must_realloc(NULL, count + 1, sizeof(*s->spare));
		for (size_t i = 0; i < count; i++)
			s->items[i].value = (uint32_t)i;
	}
	do {
		const struct sort_criterion *by = &q->spec.criteria[q->spec.criterion_count - 1 - s->done];
		const enum query_state state = rank_hits(q, by, until_ns, why);
		const uint32_t flip = by->is_reverse ? UINT32_MAX : 0;

		if (state != QUERY_DONE)
			return state;
		for (size_t i = 0; i < count; i++)
			s->items[i].key = s->ranks.of_hit[s->items[i].value] ^ flip;
		query_ranks_fini(&s->ranks);
		radix_sort(s->items, s->spare, count);
	} while (++s->done < q->spec.criterion_count && clock_mono_ns() <= until_ns);
	if (s->done < q->spec.criterion_count)
		return QUERY_AGAIN;
	reorder_hits(q);
	query_sort_fini(s);
	return QUERY_DONE;
}

void query_sort_fini(struct query_sort *s)
{
	free(s->items);
	free(s->spare);
	s->items = s->spare = NULL;
	query_ranks_fini(&s->ranks);
}

bool query_can_place(const struct sort_criterion *criteria, size_t criterion_count)
{
	for (size_t i = 0; i < criterion_count; i++) {
		if (!has_column(criteria[i].by))
			return false;
	}
	return true;
}

/* A message that is being placed, with a column of one row for each criterion. */
struct placing {
	const struct sort_criterion *criteria;
	size_t criterion_count;
	struct column *values[SORT_CRITERIA_MAX];
	uint32_t uid;
};

static bool belongs_after(const struct placing *p, struct store_view *v, const struct message *other)
{
	for (size_t i = 0; i < p->criterion_count; i++) {
		struct column *value = column_of_message(v, other, column_for(p->criteria[i].by));
		const int order = column_compare(p->values[i], 0, value, 0);

		column_release(&value);
		if (order != 0)
			return (order > 0) != p->criteria[i].is_reverse;
	}
	return p->uid > other->uid;
}

size_t query_place(struct store_view *v, mailbox_id_t mailbox, const struct sort_criterion *criteria,
                   size_t criterion_count, const uint32_t *uids, size_t count, const struct message *msg)
{
	struct placing p = { .criteria = criteria, .criterion_count = criterion_count, .uid = msg->uid };
	size_t low = 0, high = count;
	struct message other;

	for (size_t i = 0; i < criterion_count; i++)
		p.values[i] = column_of_message(v, msg, column_for(criteria[i].by));
	while (low < high) {
		const size_t middle = low + (high - low) / 2;
		size_t probe = middle;

		/* The list may still have expunged messages, which cannot be compared. */
		while (probe < high && store_view_message(v, mailbox, uids[probe], &other, NULL) != STORE_OK)
			probe++;
		if (probe < high && belongs_after(&p, v, &other))
			low = probe + 1;
		else
			high = middle;
	}
	for (size_t i = 0; i < criterion_count; i++)
		column_release(&p.values[i]);
	return low;
}
