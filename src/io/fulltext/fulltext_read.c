/* fulltext_read.c - the readers' connections and snapshots. */
#include <stdlib.h>

#include "alloc.h"
#include "fulltext_private.h"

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

enum fulltext_result fulltext_find(struct fulltext_reader *r, const struct fulltext_range *range,
                                   const struct fulltext_query *q, struct fulltext_hits *hits_r, struct fault *why)
{
	const int rc = find_in_blocks(r->blocks, r->pieces, range, q, hits_r);
	const enum fulltext_result result = fulltext_result_of(r->db, rc, why);

	(void)sqlite3_reset(r->blocks);
	if (result != FULLTEXT_OK)
		fulltext_hits_fini(hits_r);
	return result;
}
