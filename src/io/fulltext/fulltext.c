/* fulltext.c - the writer's connection: transactions, the log and the free pages. */
#include "fulltext.h"

#include <stdlib.h>
#include <string.h>

#include "alloc.h"
#include "fulltext_private.h"

/* Pages in the log at its checkpoint. */
#define LOG_PAGES 1000
#define SQL_RELEASE_PAGES "PRAGMA incremental_vacuum(1000)"

static const char *const statements[S_COUNT] = {
	[S_BEGIN] = "BEGIN IMMEDIATE",
	[S_COMMIT] = "COMMIT",
	[S_ROLLBACK] = "ROLLBACK",
	[S_FACT] = "SELECT value, 0 FROM fact WHERE id = ?1",
	[S_PUT_FACT] = "INSERT OR REPLACE INTO fact VALUES(?1, ?2)",
	[S_MAILBOX] = "SELECT ifnull(max(next), 1), sum(count) FROM block WHERE mailbox = ?1",
	[S_NEXT_MAILBOX] = "SELECT mailbox, 0 FROM block WHERE mailbox > ?1 ORDER BY mailbox LIMIT 1",
	[S_BLOCKS_AFTER] = SQL_BLOCKS_AFTER,
	[S_BLOCKS_BACKWARDS] = SQL_BLOCKS_BACKWARDS,
	[S_ADD_BLOCK] = "INSERT INTO block VALUES(?1, ?2, ?3, ?4, ?5, ?6, ?7, ?8, ?9)",
	[S_DROP_BLOCK] = "DELETE FROM block WHERE mailbox = ?1 AND next = ?2",
	[S_PIECES] = SQL_PIECES,
	[S_ADD_PIECE] = "INSERT INTO piece(owner, bits) VALUES(?1, ?2)",
	[S_DROP_PIECES] = "DELETE FROM piece WHERE id BETWEEN ?1 AND ?2",
	[S_BODY] = "SELECT mailbox, uid FROM body WHERE id = ?1",
	[S_PUT_BODY] = "INSERT OR REPLACE INTO body VALUES(?1, ?2, ?3)",
	[S_DROP_BODY] = "DELETE FROM body WHERE id = ?1 AND mailbox = ?2 AND uid = ?3",
};

bool fulltext_check(struct fulltext *f, int rc)
{
	if (f->result == FULLTEXT_OK && rc != SQLITE_OK && rc != SQLITE_ROW && rc != SQLITE_DONE)
		f->result = fulltext_result_of(f->db, rc, &f->why);
	return f->result == FULLTEXT_OK;
}

bool fulltext_run(struct fulltext *f, enum statement which, const int64_t *values, int count, int64_t row_r[2])
{
	sqlite3_stmt *s = f->s[which];
	int rc;

	if (!fulltext_check(f, fulltext_bind(s, values, count)))
		return false;
	rc = sqlite3_step(s);
	for (int i = 0; row_r != NULL && i < 2; i++)
		row_r[i] = rc == SQLITE_ROW ? sqlite3_column_int64(s, i) : 0;
	(void)fulltext_check(f, rc);
	(void)sqlite3_reset(s);
	return f->result == FULLTEXT_OK;
}

static bool load_facts(struct fulltext *f)
{
	int64_t row[2];

	for (int i = 0; i < S_COUNT; i++) {
		if (!fulltext_check(f, sqlite3_prepare_v3(f->db, statements[i], -1, SQLITE_PREPARE_PERSISTENT, &f->s[i],
		                                          NULL)))
			return false;
	}
	for (int i = 0; i < FULLTEXT_FACTS; i++) {
		if (!fulltext_run(f, S_FACT, (int64_t[]){ i }, 1, row))
			return false;
		f->facts[i] = (uint64_t)row[0];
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
	/* The part that a reader still uses is copied the next time. */
	return rc == SQLITE_BUSY ? FULLTEXT_OK : fulltext_result_of(f->db, rc, why);
}

enum fulltext_result fulltext_scrub(struct fulltext *f, struct fault *why)
{
	int64_t free_pages = 0;
	int rc = fulltext_ask_number(f->db, "PRAGMA freelist_count", &free_pages);

	if (rc == SQLITE_OK && free_pages > 0)
		rc = sqlite3_exec(f->db, SQL_RELEASE_PAGES, NULL, NULL, NULL);
	if (rc == SQLITE_OK)
		rc = sqlite3_wal_checkpoint_v2(f->db, NULL, SQLITE_CHECKPOINT_TRUNCATE, NULL, NULL);
	if (rc == SQLITE_BUSY || (rc == SQLITE_OK && free_pages > 0))
		return FULLTEXT_BUSY;
	f->log_pages = 0;
	return fulltext_result_of(f->db, rc, why);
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
	free(*f);
	*f = NULL;
}

void fulltext_release_memory(struct fulltext *f)
{
	if (f != NULL)
		(void)sqlite3_db_release_memory(f->db);
}

uint64_t fulltext_texts(const struct fulltext *f)
{
	return f->facts[FULLTEXT_TEXTS];
}

uint64_t fulltext_fact(const struct fulltext *f, enum fulltext_fact fact)
{
	return f->facts[fact];
}

uint64_t fulltext_changed(const struct fulltext *f)
{
	return f->changed;
}

bool fulltext_begin(struct fulltext *f)
{
	memcpy(f->facts_before, f->facts, sizeof(f->facts));
	f->changed = 0;
	f->is_open = fulltext_run(f, S_BEGIN, NULL, 0, NULL);
	return f->is_open;
}

enum fulltext_result fulltext_end(struct fulltext *f, bool is_kept, struct fault *why)
{
	const bool is_committed = f->is_open && is_kept && fulltext_set_fact(f, FULLTEXT_TEXTS, fulltext_texts(f)) &&
	                          fulltext_run(f, S_COMMIT, NULL, 0, NULL);
	const enum fulltext_result result = f->result;

	if (result != FULLTEXT_OK)
		*why = f->why;
	f->result = FULLTEXT_OK;
	if (f->is_open && !is_committed) {
		/* The failure may have rolled it back already. */
		if (sqlite3_get_autocommit(f->db) == 0)
			(void)fulltext_run(f, S_ROLLBACK, NULL, 0, NULL);
		memcpy(f->facts, f->facts_before, sizeof(f->facts));
	}
	f->is_open = false;
	f->result = FULLTEXT_OK;
	return result;
}

bool fulltext_mailbox(struct fulltext *f, uint64_t mailbox, struct fulltext_mailbox *m_r)
{
	int64_t row[2] = { 1, 0 };
	const bool ok = fulltext_run(f, S_MAILBOX, (int64_t[]){ (int64_t)mailbox }, 1, row);

	*m_r = (struct fulltext_mailbox){ (uint32_t)row[0], (uint64_t)row[1] };
	return ok;
}

bool fulltext_next_mailbox(struct fulltext *f, uint64_t after, uint64_t *mailbox_r)
{
	int64_t row[2] = { 0, 0 };
	const bool ok = fulltext_run(f, S_NEXT_MAILBOX, (int64_t[]){ (int64_t)after }, 1, row);

	*mailbox_r = (uint64_t)row[0];
	return ok;
}

bool fulltext_set_fact(struct fulltext *f, enum fulltext_fact fact, uint64_t value)
{
	if (!fulltext_run(f, S_PUT_FACT, (int64_t[]){ fact, (int64_t)value }, 2, NULL))
		return false;
	f->facts[fact] = value;
	return true;
}
