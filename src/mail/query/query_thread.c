/* query_thread.c - passes the ranks and the Message-IDs of the hits to the threading algorithm (threads.h). The ids are
 * hashes with one seed for the process, so they can be compared across mailboxes. */
#include "query_private.h"

#include "clock.h"

#define HITS_PER_CLOCK_WHEN_ADDING 32

static const enum column_kind ranked_kinds[THREAD_RANKS] = {
	[RANK_DATE] = COLUMN_DATE,
	[RANK_ARRIVAL] = COLUMN_ARRIVAL,
	[RANK_SUBJECT] = COLUMN_SUBJECT,
};

unsigned query_thread_columns(const struct query_spec *spec)
{
	static const unsigned kinds[] = {
		[THREAD_ORDEREDSUBJECT] = 1u << COLUMN_SUBJECT | 1u << COLUMN_DATE,
		[THREAD_REFERENCES] = 1u << COLUMN_SUBJECT | 1u << COLUMN_DATE | 1u << COLUMN_IDS,
		[THREAD_REFS] = 1u << COLUMN_DATE | 1u << COLUMN_ARRIVAL | 1u << COLUMN_IDS,
	};

	return kinds[spec->algorithm];
}

static uint32_t rank_of(const struct query_thread *t, size_t which, size_t hit)
{
	return t->ranks[which].of_hit == NULL ? 0 : t->ranks[which].of_hit[hit];
}

static void add_to_threads(struct query *q, size_t hit)
{
	struct query_thread *t = &q->thread;
	const struct query_part *p = query_part_of(q, hit);
	const struct column_fill *f = p->fill;
	const struct column *subjects = f->columns[COLUMN_SUBJECT], *ids = f->columns[COLUMN_IDS];
	const uint32_t uid = p->scope.uids[q->positions[hit]];
	const uint64_t *first_id = NULL;
	size_t id_count = 0;
	bool is_reply;

	if (hit == p->first_hit)
		t->subject_row = t->ids_row = t->gone = 0;
	if (t->gone < f->gone.count && f->gone.at[t->gone] == uid) {
		t->gone++;
		q->result.expunged++;
		return;
	}
	is_reply = subjects != NULL && column_seek(subjects, &t->subject_row, uid) &&
	           subjects->marks[t->subject_row] != 0;
	if (ids != NULL && column_seek(ids, &t->ids_row, uid)) {
		const size_t begin = t->ids_row == 0 ? 0 : ids->ends[t->ids_row - 1];

		first_id = ids->ids + begin;
		id_count = ids->ends[t->ids_row] - begin;
	}
	threads_add(&t->threads, (uint32_t)hit + 1, rank_of(t, RANK_DATE, hit), rank_of(t, RANK_ARRIVAL, hit),
	            rank_of(t, RANK_SUBJECT, hit), is_reply, first_id, id_count);
}

static void free_ranks(struct query_thread *t)
{
	for (size_t i = 0; i < THREAD_RANKS; i++)
		query_ranks_fini(&t->ranks[i]);
}

enum query_state query_thread(struct query *q, uint64_t until_ns)
{
	struct query_thread *t = &q->thread;

	if (q->result.threads == NULL) {
		threads_init(&t->threads, q->spec.algorithm);
		q->result.threads = &t->threads;
	}
	for (; t->ranked < THREAD_RANKS; t->ranked++) {
		const enum column_kind kind = ranked_kinds[t->ranked];

		if ((query_thread_columns(&q->spec) & 1u << kind) != 0 &&
		    query_rank_by_column(q, &t->ranks[t->ranked], kind, until_ns) != QUERY_DONE)
			return QUERY_AGAIN;
	}
	while (t->added < q->result.count) {
		add_to_threads(q, t->added++);
		if (t->added % HITS_PER_CLOCK_WHEN_ADDING == 0 && clock_mono_ns() > until_ns)
			return QUERY_AGAIN;
	}
	free_ranks(t);
	do
		threads_step(&t->threads, t->step++);
	while (t->step < THREADS_STEPS && clock_mono_ns() <= until_ns);
	return t->step < THREADS_STEPS ? QUERY_AGAIN : QUERY_DONE;
}

void query_thread_fini(struct query_thread *t)
{
	free_ranks(t);
	threads_fini(&t->threads);
}
