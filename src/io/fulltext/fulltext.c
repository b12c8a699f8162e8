/* fulltext.c - the writer's side: transactions, and adding texts.
 *
 * A new filter is one row, which is cheap to write. When a series has a megabyte of such loose filters, they become a
 * block, which is cheap to search. A block never changes: what is gone stays until the index is rebuilt. */
#include "fulltext.h"

#include <stdlib.h>
#include <string.h>

#include "alloc.h"
#include "buffer.h"
#include "fulltext_private.h"

/* Pages in the log at its checkpoint. */
#define LOG_PAGES 4096

enum statement {
	S_BEGIN,
	S_COMMIT,
	S_ROLLBACK,
	S_FACT,
	S_PUT_FACT,
	S_SCOPE,
	S_NEW_SCOPE,
	S_MAILBOX,
	S_PUT_MAILBOX,
	S_HAS,
	S_ADD,
	S_LAST_FILTER,
	S_ADD_FILTER,
	S_FILTERS,
	S_DROP_FILTERS,
	S_LAST_SLICE,
	S_ADD_SLICE,
	S_COUNT,
};

static const char *const statements[S_COUNT] = {
	[S_BEGIN] = "BEGIN IMMEDIATE",
	[S_COMMIT] = "COMMIT",
	[S_ROLLBACK] = "ROLLBACK",
	[S_FACT] = "SELECT value FROM fact WHERE id = ?1",
	[S_PUT_FACT] = "INSERT OR REPLACE INTO fact(id, value) VALUES(?1, ?2)",
	[S_SCOPE] = "SELECT id FROM scope WHERE name = ?1",
	[S_NEW_SCOPE] = "INSERT INTO scope(name) VALUES(?1)",
	[S_MAILBOX] = "SELECT scope, next FROM mailbox WHERE id = ?1",
	[S_PUT_MAILBOX] = "INSERT OR REPLACE INTO mailbox(id, scope, next) VALUES(?1, ?2, ?3)",
	[S_HAS] = "SELECT 1 FROM text WHERE body = ?1 AND scope = ?2",
	[S_ADD] = "INSERT INTO text(body, scope) VALUES(?1, ?2)",
	[S_LAST_FILTER] = "SELECT ifnull(max(id), ?1) FROM filter WHERE " SQL_IN_SERIES,
	[S_ADD_FILTER] = "INSERT INTO filter(id, body, bits) VALUES(?1, ?2, ?3)",
	[S_FILTERS] = SQL_LOOSE_FILTERS,
	[S_DROP_FILTERS] = "DELETE FROM filter WHERE " SQL_IN_SERIES,
	[S_LAST_SLICE] = "SELECT ifnull(max(id), ?1 - 1) FROM slice WHERE " SQL_IN_SERIES,
	[S_ADD_SLICE] = "INSERT INTO slice(id, bits) VALUES(?1, ?2)",
};

struct fulltext {
	sqlite3 *db;
	sqlite3_stmt *s[S_COUNT];
	uint64_t facts[FULLTEXT_FACTS], facts_before[FULLTEXT_FACTS]; /* at the transaction's beginning */
	bool is_open;                                                 /* a transaction */
	enum fulltext_result result;
	struct fault why;
	struct filter_maker *maker; /* owned */
	int log_pages;              /* in the log, as of the last commit */
};

/* False always: what failed is remembered. */
static bool remember_failure(struct fulltext *f, int rc)
{
	if (f->result == FULLTEXT_OK)
		f->result = fulltext_result_of(f->db, rc, &f->why);
	return false;
}

static bool is_failed(const struct fulltext *f)
{
	return f->result != FULLTEXT_OK;
}

/* One step of a statement whose values are bound, then ready again. HAS_ROW_R (NULL allowed): it gave a row, whose
 * first two numbers are A_R and B_R. */
static bool run_statement(struct fulltext *f, enum statement which, bool *has_row_r, int64_t *a_r, int64_t *b_r)
{
	sqlite3_stmt *s = f->s[which];
	int rc = sqlite3_step(s);

	if (has_row_r != NULL)
		*has_row_r = rc == SQLITE_ROW && sqlite3_column_type(s, 0) != SQLITE_NULL;
	if (rc == SQLITE_ROW && a_r != NULL)
		*a_r = sqlite3_column_int64(s, 0);
	if (rc == SQLITE_ROW && b_r != NULL)
		*b_r = sqlite3_column_int64(s, 1);
	if (rc != SQLITE_ROW && rc != SQLITE_DONE)
		(void)remember_failure(f, rc);
	(void)sqlite3_reset(s);
	(void)sqlite3_clear_bindings(s);
	return !is_failed(f);
}

static bool bind_number(struct fulltext *f, enum statement which, int at, int64_t v)
{
	int rc = sqlite3_bind_int64(f->s[which], at, v);

	return rc == SQLITE_OK || remember_failure(f, rc);
}

/* B is borrowed until the statement is stepped. */
static bool blob(struct fulltext *f, enum statement which, int at, struct bytes b)
{
	int rc = sqlite3_bind_blob64(f->s[which], at, b.n > 0 ? (const void *)b.p : "", b.n, SQLITE_STATIC);

	return rc == SQLITE_OK || remember_failure(f, rc);
}

static bool load_facts(struct fulltext *f)
{
	int64_t value;
	bool has;

	for (int i = 0; i < S_COUNT; i++) {
		int rc = sqlite3_prepare_v3(f->db, statements[i], -1, SQLITE_PREPARE_PERSISTENT, &f->s[i], NULL);

		if (rc != SQLITE_OK)
			return remember_failure(f, rc);
	}
	for (int i = 0; i < FULLTEXT_FACTS; i++) {
		if (!bind_number(f, S_FACT, 1, i) || !run_statement(f, S_FACT, &has, &value, NULL))
			return false;
		f->facts[i] = has ? (uint64_t)value : 0;
	}
	return true;
}

/* SQLite's wal_hook: after each commit. */
static int note_log(void *arg, sqlite3 *db, const char *name, int pages)
{
	struct fulltext *f = arg;

	(void)db;
	(void)name;
	f->log_pages = pages;
	return SQLITE_OK;
}

enum fulltext_result fulltext_checkpoint(struct fulltext *f, struct fault *why)
{
	int rc;

	if (f->log_pages < LOG_PAGES)
		return FULLTEXT_OK;
	rc = sqlite3_wal_checkpoint_v2(f->db, NULL, SQLITE_CHECKPOINT_PASSIVE, NULL, NULL);
	/* A reader that is still there keeps part of it: the next time. */
	return rc == SQLITE_BUSY ? FULLTEXT_OK : fulltext_result_of(f->db, rc, why);
}

enum fulltext_result fulltext_open(const char *path, struct fulltext **f_r, struct fault *why)
{
	struct fulltext *f = must_calloc(1, sizeof(*f));
	enum fulltext_result result;

	*f_r = NULL;
	f->db = fulltext_connect(path, true, &result, why);
	if (f->db != NULL && !load_facts(f)) {
		result = f->result;
		*why = f->why;
	}
	if (result != FULLTEXT_OK) {
		fulltext_close(&f);
		return result;
	}
	(void)sqlite3_wal_hook(f->db, note_log, f);
	f->maker = filter_maker_new();
	*f_r = f;
	return FULLTEXT_OK;
}

void fulltext_close(struct fulltext **f)
{
	if (*f == NULL)
		return;
	for (int i = 0; i < S_COUNT; i++)
		(void)sqlite3_finalize((*f)->s[i]);
	(void)sqlite3_close((*f)->db);
	free((*f)->maker);
	free(*f);
	*f = NULL;
}

uint64_t fulltext_texts(const struct fulltext *f)
{
	return f->facts[FULLTEXT_ADDED];
}

uint64_t fulltext_fact(const struct fulltext *f, enum fulltext_fact fact)
{
	return f->facts[fact];
}

bool fulltext_begin(struct fulltext *f)
{
	memcpy(f->facts_before, f->facts, sizeof(f->facts));
	f->is_open = !is_failed(f) && run_statement(f, S_BEGIN, NULL, NULL, NULL);
	return f->is_open;
}

enum fulltext_result fulltext_end(struct fulltext *f, bool is_kept, struct fault *why)
{
	enum fulltext_result result;
	bool was_open = f->is_open;

	f->is_open = false;
	if (was_open && is_kept && !is_failed(f))
		is_kept = fulltext_set_fact(f, FULLTEXT_ADDED, fulltext_texts(f)) &&
		          run_statement(f, S_COMMIT, NULL, NULL, NULL);
	result = f->result;
	if (result != FULLTEXT_OK)
		*why = f->why;
	if (was_open && (!is_kept || result != FULLTEXT_OK)) {
		/* What failed may have rolled it back already. */
		if (sqlite3_get_autocommit(f->db) == 0)
			(void)run_statement(f, S_ROLLBACK, NULL, NULL, NULL);
		memcpy(f->facts, f->facts_before, sizeof(f->facts));
	}
	f->result = FULLTEXT_OK;
	return result;
}

bool fulltext_scope(struct fulltext *f, struct bytes name, uint32_t *scope_r)
{
	bool has;
	int64_t id;

	if (is_failed(f) || !blob(f, S_SCOPE, 1, name) || !run_statement(f, S_SCOPE, &has, &id, NULL))
		return false;
	if (!has) {
		if (!blob(f, S_NEW_SCOPE, 1, name) || !run_statement(f, S_NEW_SCOPE, NULL, NULL, NULL))
			return false;
		id = sqlite3_last_insert_rowid(f->db);
	}
	if (id < 1 || id > FULLTEXT_SCOPE_MAX)
		return remember_failure(f, SQLITE_TOOBIG);
	*scope_r = (uint32_t)id;
	return true;
}

bool fulltext_mailbox(struct fulltext *f, uint64_t mailbox, struct fulltext_mailbox *m_r)
{
	int64_t scope = 0, next = 0;
	bool has;

	*m_r = (struct fulltext_mailbox){ 0 };
	if (is_failed(f) || !bind_number(f, S_MAILBOX, 1, (int64_t)mailbox) ||
	    !run_statement(f, S_MAILBOX, &has, &scope, &next))
		return false;
	if (has)
		*m_r = (struct fulltext_mailbox){ (uint32_t)scope, (uint32_t)next };
	return true;
}

bool fulltext_put_mailbox(struct fulltext *f, uint64_t mailbox, const struct fulltext_mailbox *m)
{
	return !is_failed(f) && bind_number(f, S_PUT_MAILBOX, 1, (int64_t)mailbox) &&
	       bind_number(f, S_PUT_MAILBOX, 2, m->scope) && bind_number(f, S_PUT_MAILBOX, 3, m->next) &&
	       run_statement(f, S_PUT_MAILBOX, NULL, NULL, NULL);
}

bool fulltext_has(struct fulltext *f, uint32_t scope, uint64_t body, bool *has_r)
{
	return !is_failed(f) && bind_number(f, S_HAS, 1, (int64_t)body) && bind_number(f, S_HAS, 2, scope) &&
	       run_statement(f, S_HAS, has_r, NULL, NULL);
}

static bool run_on_series(struct fulltext *f, enum statement which, int64_t series, int64_t *row_r)
{
	return bind_number(f, which, 1, series) && run_statement(f, which, NULL, row_r, NULL);
}

struct new_block {
	uint8_t slices[FILTER_SLICES][BLOCK_WIDTH];
	size_t width;
	struct buffer list;
};

static bool read_loose(struct fulltext *f, int64_t series, struct new_block *b)
{
	sqlite3_stmt *s = f->s[S_FILTERS];
	int rc;

	if (!bind_number(f, S_FILTERS, 1, series))
		return false;
	while ((rc = sqlite3_step(s)) == SQLITE_ROW) {
		const struct bytes filter = fulltext_column(s, 1);
		const size_t width = filter.n / FILTER_SLICES;

		if (width == 0 || width > FILTER_WIDTH_MAX || b->width + width > BLOCK_WIDTH) {
			rc = SQLITE_CORRUPT;
			break;
		}
		for (size_t i = 0; i < FILTER_SLICES; i++)
			memcpy(b->slices[i] + b->width, filter.p + i * width, width);
		b->width += width;
		buffer_add_u64le(&b->list, (uint64_t)sqlite3_column_int64(s, 0));
		buffer_add_u8(&b->list, (uint8_t)width);
	}
	if (rc != SQLITE_DONE)
		(void)remember_failure(f, rc);
	(void)sqlite3_reset(s);
	return !is_failed(f);
}

/* The loose filters go first, so that the block takes their pages. */
static bool make_block(struct fulltext *f, int64_t series)
{
	struct new_block *b = must_calloc(1, sizeof(*b));
	int64_t row = 0;
	bool ok = read_loose(f, series, b) && run_on_series(f, S_DROP_FILTERS, series, NULL) &&
	          run_on_series(f, S_LAST_SLICE, series, &row);

	if (ok && row - series > UINT32_MAX - 2 * BLOCK_ROWS)
		ok = remember_failure(f, SQLITE_TOOBIG);
	for (size_t i = 0; ok && i < BLOCK_ROWS; i++)
		ok = bind_number(f, S_ADD_SLICE, 1, ++row) &&
		     blob(f, S_ADD_SLICE, 2,
		          i == BLOCK_LIST ? buffer_bytes(&b->list) : bytes_make(b->slices[i], b->width)) &&
		     run_statement(f, S_ADD_SLICE, NULL, NULL, NULL);
	buffer_fini(&b->list);
	free(b);
	return ok;
}

/* A loose filter's row is the sum of the widths up to its own, so the last row tells when a block is due. */
static bool add_filter(struct fulltext *f, int64_t series, uint64_t body, struct bytes filter)
{
	const int64_t width = (int64_t)(filter.n / FILTER_SLICES);
	int64_t last = series;

	if (!run_on_series(f, S_LAST_FILTER, series, &last))
		return false;
	if (last - series + width > BLOCK_WIDTH) {
		if (!make_block(f, series))
			return false;
		last = series;
	}
	return bind_number(f, S_ADD_FILTER, 1, last + width) && bind_number(f, S_ADD_FILTER, 2, (int64_t)body) &&
	       blob(f, S_ADD_FILTER, 3, filter) && run_statement(f, S_ADD_FILTER, NULL, NULL, NULL);
}

bool fulltext_add(struct fulltext *f, uint32_t scope, uint64_t body, struct bytes header, struct bytes text,
                  bool is_whole)
{
	if (is_failed(f) || !bind_number(f, S_ADD, 1, (int64_t)body) || !bind_number(f, S_ADD, 2, scope) ||
	    !run_statement(f, S_ADD, NULL, NULL, NULL) ||
	    !add_filter(f, SERIES_ROW(scope, FULLTEXT_HEADER), body, filter_make(f->maker, header, is_whole, body)) ||
	    !add_filter(f, SERIES_ROW(scope, FULLTEXT_BODY), body, filter_make(f->maker, text, is_whole, body)))
		return false;
	f->facts[FULLTEXT_ADDED]++;
	return true;
}

bool fulltext_set_fact(struct fulltext *f, enum fulltext_fact fact, uint64_t value)
{
	if (is_failed(f) || !bind_number(f, S_PUT_FACT, 1, fact) || !bind_number(f, S_PUT_FACT, 2, (int64_t)value) ||
	    !run_statement(f, S_PUT_FACT, NULL, NULL, NULL))
		return false;
	f->facts[fact] = value;
	return true;
}
