/* query.c - a query passes through three stages: it scans each mailbox for hits (query_scan.c), obtains the columns
 * with the values that the hits are ordered by (column_fill.c), and sorts or threads them (query_sort.c,
 * query_thread.c). A query without an order ends after the first stage. */
#include "query_private.h"

#include <stdlib.h>

#include "alloc.h"
#include "clock.h"
#include "loop_slice.h"
#include "mail_user.h"
#include "matcher_private.h"

static bool has_order(const struct query *q)
{
	return q->spec.mode == QUERY_THREADS || (q->spec.mode == QUERY_LIST && q->spec.criterion_count > 0);
}

static enum query_state scan_stage(struct query *q, uint64_t until_ns, struct fault *why)
{
	enum query_state state;

	if (q->spec.mode == QUERY_EACH && !q->is_scanning && q->part_count > 0)
		query_drop_part(q);
	if (q->mailboxes_done < q->spec.mailbox_count) {
		state = query_scan(q, until_ns, why);
		if (state != QUERY_DONE)
			return state;
		q->mailboxes_done++;
		if (q->spec.mode == QUERY_EACH && q->part_count > 0)
			return QUERY_MAILBOX_DONE;
		if (q->part_count > 0 && q->parts[q->part_count - 1].hit_count == 0)
			query_drop_part(q);
	}
	if (q->mailboxes_done == q->spec.mailbox_count || query_has_enough(q))
		q->stage = has_order(q) ? STAGE_FILL : STAGE_DONE;
	return QUERY_DONE;
}

static enum query_state fill_part(struct query *q, struct query_part *p, uint64_t until_ns, struct fault *why)
{
	if (p->fill == NULL) {
		p->fill = must_alloc(sizeof(*p->fill));
		*p->fill = (struct column_fill){
			.user = q->user,
			.mailbox = p->mailbox,
			.scope = &p->scope,
			.positions = q->positions + p->first_hit,
			.count = p->hit_count,
			.kinds = q->spec.mode == QUERY_THREADS ? query_thread_columns(&q->spec)
			                                       : query_sort_columns(&q->spec),
			.prefetcher = &q->prefetcher,
			.reader = { .client = q->user->client, .done = q->spec.filter.wake, .arg = q->spec.filter.arg },
		};
	}
	return column_fill_step(p->fill, until_ns, why);
}

static enum query_state fill_stage(struct query *q, uint64_t until_ns, struct fault *why)
{
	if (q->parts_filled < q->part_count) {
		const enum query_state state = fill_part(q, &q->parts[q->parts_filled], until_ns, why);

		if (state != QUERY_DONE)
			return state;
		q->parts_filled++;
	}
	if (q->parts_filled == q->part_count)
		q->stage = STAGE_ORDER;
	return QUERY_DONE;
}

static enum query_state order_stage(struct query *q, uint64_t until_ns, struct fault *why)
{
	const enum query_state state = q->spec.mode == QUERY_THREADS ? query_thread(q, until_ns)
	                                                             : query_sort(q, until_ns, why);

	if (state == QUERY_DONE)
		q->stage = STAGE_DONE;
	return state;
}

struct query *query_new(struct mail_user *user, const struct query_spec *spec, struct fault *why)
{
	struct matcher *matcher = matcher_new(user, &spec->filter, why);
	struct query *q;

	if (matcher == NULL)
		return NULL;
	q = must_alloc(sizeof(*q));
	*q = (struct query){ .user = user, .spec = *spec, .matcher = matcher, .now = clock_wall_s() };
	if (spec->needs_last && matcher->is_fuzzy) {
		q->spec.needs_last = false;
		q->spec.enough_hits = 0;
	}
	q->prefetcher =
		(struct prefetcher){ .client = user->client, .done = spec->filter.wake, .arg = spec->filter.arg };
	return q;
}

void query_free(struct query **qp)
{
	struct query *q = *qp;

	if (q == NULL)
		return;
	*qp = NULL;
	prefetcher_cancel(&q->prefetcher);
	while (q->part_count > 0)
		query_drop_part(q);
	query_sort_fini(&q->sort);
	query_thread_fini(&q->thread);
	matcher_free(&q->matcher);
	free(q->parts);
	free(q->positions);
	free(q->part_of);
	free(q->scores);
	free(q);
}

enum query_state query_step(struct query *q, struct fault *why)
{
	const uint64_t until_ns = clock_mono_ns() + loop_slice_ns();
	enum query_state state = QUERY_DONE;

	while (state == QUERY_DONE && q->stage != STAGE_DONE) {
		state = q->stage == STAGE_SCAN   ? scan_stage(q, until_ns, why)
		        : q->stage == STAGE_FILL ? fill_stage(q, until_ns, why)
		                                 : order_stage(q, until_ns, why);
		if (state == QUERY_DONE && q->stage != STAGE_DONE && clock_mono_ns() > until_ns)
			state = QUERY_AGAIN;
	}
	q->result.positions = q->positions;
	q->result.scores = q->scores;
	return state;
}

/* Each stage counts as much as the scan. */
struct query_progress query_progress(const struct query *q)
{
	struct query_progress progress = { q->mailboxes_done, q->scanned, (has_order(q) ? 3 : 1) * q->to_scan };

	if (q->stage == STAGE_FILL && q->parts_filled < q->part_count) {
		const struct query_part *p = &q->parts[q->parts_filled];

		progress.done = q->to_scan +
		                q->to_scan * (p->first_hit + (p->fill == NULL ? 0 : p->fill->at)) / q->result.count;
	} else if (q->stage == STAGE_ORDER && q->spec.mode == QUERY_THREADS) {
		progress.done = 2 * q->to_scan + q->to_scan * q->thread.step / THREADS_STEPS;
	} else if (q->stage == STAGE_ORDER) {
		progress.done = 2 * q->to_scan + q->to_scan * q->sort.done / q->spec.criterion_count;
	} else if (q->stage == STAGE_DONE) {
		progress.done = progress.total;
	}
	return progress;
}

const struct query_result *query_result(const struct query *q)
{
	return &q->result;
}

struct query_hit query_hit(const struct query *q, size_t index)
{
	const struct query_part *p = query_part_of(q, index);

	return (struct query_hit){ p->mailbox, p->scope.uids[q->positions[index]] };
}
