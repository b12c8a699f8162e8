/* fulltext_read.c - searching. Of each block it reads the list of messages, and one slice for each probe. */
#include <stdlib.h>
#include <string.h>

#include "alloc.h"
#include "fulltext_private.h"

/* Reading a message costs at least as much as reading this many slices. */
#define SLICES_PER_MESSAGE 4

struct fulltext_reader {
	sqlite3 *db;
	sqlite3_stmt *last, *blocks, *pieces;
	bool is_open;
};

static int prepare_read(struct fulltext_reader *r, const char *sql, sqlite3_stmt **s_r)
{
	return sqlite3_prepare_v3(r->db, sql, -1, SQLITE_PREPARE_PERSISTENT, s_r, NULL);
}

enum fulltext_result fulltext_reader_open(const char *path, struct fulltext_reader **r_r, struct fault *why)
{
	struct fulltext_reader *r = must_calloc(1, sizeof(*r));
	enum fulltext_result result;
	int rc;

	*r_r = NULL;
	r->db = fulltext_connect(path, false, &result, why);
	if (r->db == NULL) {
		free(r);
		return result;
	}
	rc = prepare_read(r, SQL_BLOCKS_BACKWARDS, &r->last);
	if (rc == SQLITE_OK)
		rc = prepare_read(r, SQL_BLOCKS_AFTER, &r->blocks);
	if (rc == SQLITE_OK)
		rc = prepare_read(r, SQL_PIECES, &r->pieces);
	result = fulltext_result_of(r->db, rc, why);
	if (result != FULLTEXT_OK)
		fulltext_reader_close(&r);
	*r_r = r;
	return result;
}

void fulltext_reader_close(struct fulltext_reader **r)
{
	if (*r == NULL)
		return;
	(void)sqlite3_finalize((*r)->last);
	(void)sqlite3_finalize((*r)->blocks);
	(void)sqlite3_finalize((*r)->pieces);
	(void)sqlite3_close((*r)->db);
	free(*r);
	*r = NULL;
}

void fulltext_read_end(struct fulltext_reader *r)
{
	if (r->is_open)
		(void)sqlite3_exec(r->db, "ROLLBACK", NULL, NULL, NULL);
	r->is_open = false;
}

enum fulltext_result fulltext_read_begin(struct fulltext_reader *r, uint64_t mailbox, uint32_t *next_r,
                                         struct fault *why)
{
	int rc = sqlite3_exec(r->db, "BEGIN", NULL, NULL, NULL);
	struct block_row last = { .next = 1 };
	enum fulltext_result result;

	r->is_open = rc == SQLITE_OK;
	if (rc == SQLITE_OK)
		rc = fulltext_bind(r->last, (int64_t[]){ (int64_t)mailbox }, 1);
	if (rc == SQLITE_OK)
		rc = block_row_next(r->last, &last);
	*next_r = last.next;
	result = fulltext_result_of(r->db, rc, why);
	(void)sqlite3_reset(r->last);
	if (result != FULLTEXT_OK)
		fulltext_read_end(r);
	return result;
}

bool fulltext_may_ask(struct bytes key)
{
	struct filter_probe probes[FILTER_PROBES_MAX];

	return filter_probes(key, probes) > 0;
}

/* A probe, and how useful it has been so far. */
struct rated_probe {
	struct filter_probe probe;
	uint64_t tested, removed; /* messages */
};

struct finding {
	sqlite3_stmt *pieces;
	const struct fulltext_range *range;
	unsigned kinds;
	struct rated_probe probes[FILTER_PARTS][FILTER_PROBES_MAX];
	size_t probe_count;
	struct fulltext_hits *hits;
	size_t hit_cap;

	/* Of the current block. The arrays are owned, and have room for CAP messages. */
	struct block_row block;
	struct buffer bytes;
	struct filter_entry *entries;
	uint32_t *passed; /* positions in ENTRIES */
	bool *is_hit;
	size_t cap;
};

static int read_of_block(struct finding *q, uint64_t offset, uint64_t n)
{
	buffer_clear(&q->bytes);
	(void)buffer_reserve(&q->bytes, 1);
	return block_row_read(q->pieces, &q->block, offset, n, &q->bytes);
}

static int read_entries(struct finding *q)
{
	const struct block_shape *shape = &q->block.shape;
	const int rc = read_of_block(q, 0, block_list_size(shape));

	if (rc != SQLITE_OK)
		return rc;
	if (shape->count > q->cap) {
		q->cap = shape->count;
		q->entries = must_realloc(q->entries, q->cap, sizeof(*q->entries));
		q->passed = must_realloc(q->passed, q->cap, sizeof(*q->passed));
		q->is_hit = must_realloc(q->is_hit, q->cap, sizeof(*q->is_hit));
	}
	memset(q->is_hit, 0, shape->count * sizeof(*q->is_hit));
	return block_decode(shape, buffer_bytes(&q->bytes), 0, q->entries) ? SQLITE_OK : SQLITE_CORRUPT;
}

/* Of the COUNT messages in q->passed, keep those that pass PROBE, whose slice has been read. Returns their number. */
static size_t sift_entries(struct finding *q, enum filter_part part, struct filter_probe probe, size_t count)
{
	const uint64_t start = block_slice_offset(&q->block.shape, part, 0);
	size_t kept = 0;

	for (size_t i = 0; i < count; i++) {
		const struct filter_entry *e = &q->entries[q->passed[i]];

		q->passed[kept] = q->passed[i];
		kept += filter_passes(q->bytes.p + (e->at[part] - start), e->width[part], e->seed, probe);
	}
	return kept;
}

/* The share of messages that P is expected to remove. It is a half for a probe that has not been used. */
static double usefulness(const struct rated_probe *p)
{
	return (double)(p->removed + 1) / (double)(p->tested + 2);
}

static int compare_probes(const void *a, const void *b)
{
	return (usefulness(a) < usefulness(b)) - (usefulness(a) > usefulness(b));
}

/* The rarest trigrams are tried first, and the slice of a common one is not read for a few messages. */
static int find_in_part(struct finding *q, enum filter_part part)
{
	const struct block_shape *shape = &q->block.shape;
	struct rated_probe *probes = q->probes[part];
	size_t count = shape->count;

	for (uint32_t i = 0; i < count; i++)
		q->passed[i] = i;
	qsort(probes, q->probe_count, sizeof(*probes), compare_probes);
	for (struct rated_probe *p = probes;
	     p < probes + q->probe_count && usefulness(p) * (double)count * SLICES_PER_MESSAGE >= 1; p++) {
		const int rc = read_of_block(q, block_slice_offset(shape, part, p->probe.slice), shape->width[part]);
		const size_t before = count;

		if (rc != SQLITE_OK)
			return rc;
		count = sift_entries(q, part, p->probe, count);
		p->tested += before;
		p->removed += before - count;
	}
	for (size_t i = 0; i < count; i++)
		q->is_hit[q->passed[i]] = true;
	return SQLITE_OK;
}

static void add_hit(struct finding *q, uint32_t uid)
{
	struct fulltext_hits *hits = q->hits;

	if (uid < q->range->first || uid > q->range->last)
		return;
	hits->is_over = hits->count == q->range->limit;
	if (hits->is_over)
		return;
	hits->uids = must_grow(hits->uids, hits->count, &q->hit_cap, sizeof(*hits->uids));
	hits->uids[hits->count++] = uid;
}

static int find_in_block(struct finding *q)
{
	int rc = read_entries(q);

	for (enum filter_part part = 0; rc == SQLITE_OK && part < FILTER_PARTS; part++) {
		if ((q->kinds & 1u << part) != 0)
			rc = find_in_part(q, part);
	}
	for (size_t i = 0; rc == SQLITE_OK && i < q->block.shape.count; i++) {
		if (q->is_hit[i])
			add_hit(q, q->entries[i].uid);
	}
	return rc;
}

enum fulltext_result fulltext_find(struct fulltext_reader *r, const struct fulltext_range *range, unsigned kinds,
                                   struct bytes key, struct fulltext_hits *hits_r, struct fault *why)
{
	struct finding q = { .pieces = r->pieces, .range = range, .kinds = kinds, .hits = hits_r };
	int rc = fulltext_bind(r->blocks, (int64_t[]){ (int64_t)range->mailbox, range->first }, 2);
	struct filter_probe probes[FILTER_PROBES_MAX];
	enum fulltext_result result;

	*hits_r = (struct fulltext_hits){ 0 };
	q.probe_count = filter_probes(key, probes);
	for (size_t i = 0; i < q.probe_count; i++)
		q.probes[FILTER_HEADER][i].probe = q.probes[FILTER_BODY][i].probe = probes[i];
	while (rc == SQLITE_OK && !hits_r->is_over && q.block.next <= range->last &&
	       (rc = block_row_next(r->blocks, &q.block)) == SQLITE_ROW)
		rc = find_in_block(&q);
	result = fulltext_result_of(r->db, rc, why);
	(void)sqlite3_reset(r->blocks);
	buffer_fini(&q.bytes);
	free(q.entries);
	free(q.passed);
	free(q.is_hit);
	if (result != FULLTEXT_OK || hits_r->is_over) {
		free(hits_r->uids);
		*hits_r = (struct fulltext_hits){ .is_over = hits_r->is_over };
	}
	return result;
}
