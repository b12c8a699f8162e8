/* fulltext_read.c - asking: the trigrams of a string, all of which a text that holds it must have. */
#include <endian.h>
#include <stdlib.h>
#include <string.h>

#include "alloc.h"
#include "fulltext_private.h"

struct fulltext_reader {
	sqlite3 *db;
	sqlite3_stmt *mailbox, *loose, *slice;
	bool is_open;
};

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
	rc = sqlite3_prepare_v3(r->db, "SELECT scope, next FROM mailbox WHERE id = ?1", -1, SQLITE_PREPARE_PERSISTENT,
	                        &r->mailbox, NULL);
	if (rc == SQLITE_OK)
		rc = sqlite3_prepare_v3(r->db, SQL_LOOSE_FILTERS, -1, SQLITE_PREPARE_PERSISTENT, &r->loose, NULL);
	if (rc == SQLITE_OK)
		rc = sqlite3_prepare_v3(r->db, "SELECT bits FROM slice WHERE id = ?1", -1, SQLITE_PREPARE_PERSISTENT,
		                        &r->slice, NULL);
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
	(void)sqlite3_finalize((*r)->mailbox);
	(void)sqlite3_finalize((*r)->loose);
	(void)sqlite3_finalize((*r)->slice);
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

enum fulltext_result fulltext_read_begin(struct fulltext_reader *r, uint64_t mailbox, struct fulltext_mailbox *m_r,
                                         struct fault *why)
{
	int rc = sqlite3_exec(r->db, "BEGIN", NULL, NULL, NULL);
	enum fulltext_result result;

	*m_r = (struct fulltext_mailbox){ 0 };
	r->is_open = rc == SQLITE_OK;
	if (rc == SQLITE_OK)
		rc = sqlite3_bind_int64(r->mailbox, 1, (int64_t)mailbox);
	if (rc == SQLITE_OK)
		rc = sqlite3_step(r->mailbox);
	if (rc == SQLITE_ROW)
		*m_r = (struct fulltext_mailbox){ (uint32_t)sqlite3_column_int64(r->mailbox, 0),
			                          (uint32_t)sqlite3_column_int64(r->mailbox, 1) };
	result = fulltext_result_of(r->db, rc, why);
	(void)sqlite3_reset(r->mailbox);
	if (result != FULLTEXT_OK)
		fulltext_read_end(r);
	return result;
}

bool fulltext_may_ask(struct bytes key)
{
	struct filter_probe probes[FILTER_PROBES_MAX];

	return filter_probes(key, probes) > 0;
}

struct candidate {
	uint64_t body;
	uint32_t at, width; /* in each slice of its block */
};

struct finding {
	struct filter_probe probes[FILTER_PROBES_MAX];
	size_t probe_count;
	struct fulltext_hits *hits;
	size_t hit_cap, limit;
	/* Of the block that is looked at: the texts that have passed all probes so far, and the size of a slice. */
	struct candidate candidates[BLOCK_WIDTH];
	size_t count;
	uint32_t width;
};

static void add_hit(struct finding *q, uint64_t body)
{
	struct fulltext_hits *hits = q->hits;

	hits->is_over = hits->count == q->limit;
	if (hits->is_over)
		return;
	if (hits->count == q->hit_cap) {
		q->hit_cap = q->hit_cap == 0 ? 256 : q->hit_cap * 2;
		hits->bodies = must_realloc(hits->bodies, q->hit_cap, sizeof(*hits->bodies));
	}
	hits->bodies[hits->count++] = body;
}

/* The first row that S has for ID. */
static int first_row(sqlite3_stmt *s, int64_t id)
{
	int rc;

	(void)sqlite3_reset(s);
	rc = sqlite3_bind_int64(s, 1, id);
	return rc != SQLITE_OK ? rc : sqlite3_step(s);
}

static bool list_candidates(struct finding *q, struct bytes list)
{
	q->count = list.n / BLOCK_LIST_ITEM;
	q->width = 0;
	if (q->count == 0 || q->count > BLOCK_WIDTH)
		return false;
	for (size_t i = 0; i < q->count; i++) {
		const uint8_t *item = list.p + i * BLOCK_LIST_ITEM;
		const uint8_t width = item[BLOCK_LIST_ITEM - 1];
		uint64_t body;

		if (width == 0)
			return false;
		memcpy(&body, item, sizeof(body));
		q->candidates[i] = (struct candidate){ le64toh(body), q->width, width };
		q->width += width;
	}
	return true;
}

/* Keep the candidates that pass probe I. */
static bool sift_candidates(struct finding *q, size_t i, struct bytes slice)
{
	const struct filter_probe probe = q->probes[i];
	size_t kept = 0;

	if (slice.n != q->width)
		return false;
	for (size_t k = 0; k < q->count; k++) {
		const struct candidate c = q->candidates[k];

		q->candidates[kept] = c;
		kept += filter_passes(slice.p + c.at, c.width, c.body, probe.trigram);
	}
	/* A rare trigram goes first in the next block. */
	if (kept < q->count / 2) {
		memmove(q->probes + 1, q->probes, i * sizeof(probe));
		q->probes[0] = probe;
	}
	q->count = kept;
	return true;
}

/* SQLITE_OK; SQLITE_DONE: no block begins at ROW. */
static int find_in_block(sqlite3_stmt *s, int64_t row, struct finding *q)
{
	int rc = first_row(s, row + BLOCK_LIST);

	if (rc != SQLITE_ROW)
		return rc;
	if (!list_candidates(q, fulltext_column(s, 0)))
		return SQLITE_CORRUPT;
	for (size_t i = 0; i < q->probe_count && q->count > 0; i++) {
		rc = first_row(s, row + q->probes[i].slice);
		if (rc != SQLITE_ROW && rc != SQLITE_DONE)
			return rc;
		if (rc == SQLITE_DONE || !sift_candidates(q, i, fulltext_column(s, 0)))
			return SQLITE_CORRUPT;
	}
	for (size_t i = 0; i < q->count; i++)
		add_hit(q, q->candidates[i].body);
	return SQLITE_OK;
}

static int find_in_loose(sqlite3_stmt *s, int64_t series, struct finding *q)
{
	int rc;

	for (rc = first_row(s, series); rc == SQLITE_ROW; rc = sqlite3_step(s)) {
		const uint64_t body = (uint64_t)sqlite3_column_int64(s, 0);
		const struct bytes filter = fulltext_column(s, 1);
		const size_t width = filter.n / FILTER_SLICES;
		bool passes = true;

		if (width == 0)
			return SQLITE_CORRUPT;
		for (size_t i = 0; passes && i < q->probe_count; i++)
			passes = filter_passes(filter.p + q->probes[i].slice * width, width, body,
			                       q->probes[i].trigram);
		if (passes)
			add_hit(q, body);
	}
	return rc == SQLITE_DONE ? SQLITE_OK : rc;
}

static int find_in_series(struct fulltext_reader *r, int64_t series, struct finding *q)
{
	int rc = SQLITE_OK;

	for (int64_t row = series; rc == SQLITE_OK && !q->hits->is_over; row += BLOCK_ROWS)
		rc = find_in_block(r->slice, row, q);
	return rc == SQLITE_DONE ? find_in_loose(r->loose, series, q) : rc;
}

static int compare_bodies(const void *a, const void *b)
{
	uint64_t x = *(const uint64_t *)a, y = *(const uint64_t *)b;

	return x < y ? -1 : x > y;
}

/* Ascending, each once. Mostly they are already: bodies grow as texts are added. */
static void sort_hits(struct fulltext_hits *hits)
{
	bool is_tidy = true;
	size_t n = 0;

	for (size_t i = 1; is_tidy && i < hits->count; i++)
		is_tidy = hits->bodies[i - 1] < hits->bodies[i];
	if (is_tidy)
		return;
	qsort(hits->bodies, hits->count, sizeof(*hits->bodies), compare_bodies);
	for (size_t i = 0; i < hits->count; i++) {
		if (n == 0 || hits->bodies[n - 1] != hits->bodies[i])
			hits->bodies[n++] = hits->bodies[i];
	}
	hits->count = n;
}

enum fulltext_result fulltext_find(struct fulltext_reader *r, uint32_t scope, unsigned kinds, struct bytes key,
                                   size_t limit, struct fulltext_hits *hits_r, struct fault *why)
{
	struct finding *q = must_calloc(1, sizeof(*q));
	enum fulltext_result result;
	int rc = SQLITE_OK;

	*hits_r = (struct fulltext_hits){ 0 };
	q->probe_count = filter_probes(key, q->probes);
	q->hits = hits_r;
	q->limit = limit;
	if ((kinds & FULLTEXT_HEADER) != 0)
		rc = find_in_series(r, SERIES_ROW(scope, FULLTEXT_HEADER), q);
	if (rc == SQLITE_OK && (kinds & FULLTEXT_BODY) != 0)
		rc = find_in_series(r, SERIES_ROW(scope, FULLTEXT_BODY), q);
	result = fulltext_result_of(r->db, rc, why);
	(void)sqlite3_reset(r->slice);
	(void)sqlite3_reset(r->loose);
	free(q);
	if (result != FULLTEXT_OK || hits_r->is_over) {
		free(hits_r->bodies);
		*hits_r = (struct fulltext_hits){ .is_over = hits_r->is_over };
		return result;
	}
	sort_hits(hits_r);
	return FULLTEXT_OK;
}
