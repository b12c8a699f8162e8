/* fulltext_connect.c - connections to the file, its tables, and what SQLite's answers mean.
 *
 * The write-ahead log is synced at its checkpoints only (synchronous=NORMAL): an indexed message is not a promise. */
#include "fulltext_private.h"

#define STRINGIFY(x) #x
#define STRING(x) STRINGIFY(x)

#define BUSY_MS 10000

/* Deleted rows are overwritten within their pages, and fulltext_scrub() releases the free pages. A negative size of the
 * cache is in KiB. */
static const char writer_settings[] = "PRAGMA cache_size = -8192; PRAGMA synchronous = NORMAL;"
				      "PRAGMA secure_delete = FAST; PRAGMA temp_store = MEMORY;"
				      "PRAGMA wal_autocheckpoint = 0; PRAGMA journal_size_limit = 5000000;";
static const char reader_settings[] = "PRAGMA cache_size = -2048; PRAGMA query_only = ON; PRAGMA temp_store = MEMORY";

/* clang-format off */
#define SQL_BODY_TABLE "CREATE TABLE body(id INTEGER PRIMARY KEY, mailbox INTEGER, uid INTEGER);"
static const char schema[] =
	"PRAGMA page_size = " STRING(FULLTEXT_PAGE) ";"
	"PRAGMA auto_vacuum = INCREMENTAL;"
	"PRAGMA journal_mode = WAL;"
	"BEGIN IMMEDIATE;"
	"CREATE TABLE fact(id INTEGER PRIMARY KEY, value INTEGER);"
	"CREATE TABLE block(mailbox INTEGER, next INTEGER, count INTEGER, header_width INTEGER, body_width INTEGER,"
	" piece INTEGER, group_count INTEGER, group_width INTEGER, group_bytes INTEGER, PRIMARY KEY(mailbox, next))"
	" WITHOUT ROWID;"
	SQL_BODY_TABLE
	"CREATE TABLE piece(id INTEGER PRIMARY KEY, owner INTEGER, bits BLOB);"
	"PRAGMA application_id = " STRING(FULLTEXT_APPLICATION) ";"
	"PRAGMA user_version = " STRING(FULLTEXT_FORMAT) ";"
	"COMMIT;";

/* The blocks of format 5 remain valid. Fact 5 is FULLTEXT_OLD_MAILBOX. */
#define FORMAT_WITHOUT_TERMS 5
static const char terms_migration[] =
	"BEGIN IMMEDIATE;"
	"ALTER TABLE block ADD COLUMN group_count INTEGER;"
	"ALTER TABLE block ADD COLUMN group_width INTEGER;"
	"ALTER TABLE block ADD COLUMN group_bytes INTEGER;"
	SQL_BODY_TABLE
	"INSERT INTO fact VALUES(5, 1);"
	"PRAGMA user_version = 6;"
	"COMMIT;";
/* clang-format on */

enum fulltext_result fulltext_result_of(sqlite3 *db, int rc, struct fault *why)
{
	const char *path = db != NULL ? sqlite3_db_filename(db, "main") : NULL;
	int extended = db != NULL ? sqlite3_extended_errcode(db) : rc;
	enum fulltext_result result;

	switch (rc & 0xff) {
	case SQLITE_OK:
	case SQLITE_ROW:
	case SQLITE_DONE:
		return FULLTEXT_OK;
	case SQLITE_FULL:
		result = FULLTEXT_NO_SPACE;
		break;
	case SQLITE_CORRUPT:
	case SQLITE_NOTADB:
	case SQLITE_FORMAT:
		result = FULLTEXT_DAMAGED;
		break;
	case SQLITE_IOERR:
		if ((extended & 0xff) != SQLITE_IOERR)
			extended = rc;
		result = extended == SQLITE_IOERR_DATA || extended == SQLITE_IOERR_READ ||
		                         extended == SQLITE_IOERR_SHORT_READ || extended == SQLITE_IOERR_CORRUPTFS
		                 ? FULLTEXT_DAMAGED
		                 : FULLTEXT_FAILED;
		break;
	default:
		result = FULLTEXT_FAILED;
	}
	(void)fault_set(why, FAULT_OPERATOR, "%s: %s (SQLite's code %d)", path != NULL ? path : "the search index",
	                db != NULL && sqlite3_extended_errcode(db) == rc ? sqlite3_errmsg(db) : sqlite3_errstr(rc),
	                extended);
	return result;
}

int fulltext_ask_number(sqlite3 *db, const char *sql, int64_t *value_r)
{
	sqlite3_stmt *s = NULL;
	int rc = sqlite3_prepare_v2(db, sql, -1, &s, NULL);

	if (rc == SQLITE_OK) {
		rc = sqlite3_step(s);
		*value_r = sqlite3_column_int64(s, 0);
		rc = rc == SQLITE_ROW ? SQLITE_OK : rc;
	}
	(void)sqlite3_finalize(s);
	return rc;
}

static int make_tables(sqlite3 *db)
{
	int reserved = 8;
	int rc = sqlite3_file_control(db, "main", SQLITE_FCNTL_RESERVE_BYTES, &reserved);

	return rc != SQLITE_OK ? rc : sqlite3_exec(db, schema, NULL, NULL, NULL);
}

static int migrate_tables(sqlite3 *db)
{
	int64_t format = 0;
	const int rc = fulltext_ask_number(db, "PRAGMA user_version", &format);

	if (rc != SQLITE_OK || format != FORMAT_WITHOUT_TERMS)
		return rc;
	return sqlite3_exec(db, terms_migration, NULL, NULL, NULL);
}

/* Ours, of this format and with room for the hashes; made where there is nothing. */
static enum fulltext_result check_format(sqlite3 *db, const char *path, bool may_write, struct fault *why)
{
	int64_t pages = 0, application = 0, format = 0, size = 0;
	int rc = fulltext_ask_number(db, "PRAGMA page_count", &pages);

	if (rc == SQLITE_OK && pages == 0 && may_write)
		rc = make_tables(db);
	if (rc == SQLITE_OK)
		rc = fulltext_ask_number(db, "PRAGMA application_id", &application);
	if (rc == SQLITE_OK && may_write && application == FULLTEXT_APPLICATION)
		rc = migrate_tables(db);
	if (rc == SQLITE_OK)
		rc = fulltext_ask_number(db, "PRAGMA user_version", &format);
	if (rc == SQLITE_OK)
		rc = fulltext_ask_number(db, "PRAGMA page_size", &size);
	if (rc == SQLITE_OK && may_write)
		rc = sqlite3_exec(db, "PRAGMA max_page_count = " STRING(FULLTEXT_PAGES_MAX), NULL, NULL, NULL);
	if (rc != SQLITE_OK)
		return fulltext_result_of(db, rc, why);
	if (application == FULLTEXT_APPLICATION && format == FULLTEXT_FORMAT && size == FULLTEXT_PAGE)
		return FULLTEXT_OK;
	(void)fault_set(why, FAULT_OPERATOR, "%s: not a search index of format %d", path, FULLTEXT_FORMAT);
	return may_write && application == FULLTEXT_APPLICATION ? FULLTEXT_OUTDATED : FULLTEXT_DAMAGED;
}

sqlite3 *fulltext_connect(const char *path, bool may_write, enum fulltext_result *result_r, struct fault *why)
{
	const char *vfs = fulltext_vfs();
	sqlite3 *db = NULL;
	int rc;

	if (vfs == NULL) {
		(void)fault_set(why, FAULT_OPERATOR, "SQLite was built without threads (SQLITE_THREADSAFE=0) or files");
		*result_r = FULLTEXT_FAILED;
		return NULL;
	}
	/* Readers share memory with the writer, so they write as well, if not to the database. */
	rc = sqlite3_open_v2(path, &db,
	                     SQLITE_OPEN_READWRITE | (may_write ? SQLITE_OPEN_CREATE : 0) | SQLITE_OPEN_NOMUTEX, vfs);
	if (rc == SQLITE_OK) {
		(void)sqlite3_extended_result_codes(db, 1);
		(void)sqlite3_busy_timeout(db, BUSY_MS);
		rc = sqlite3_exec(db, may_write ? writer_settings : reader_settings, NULL, NULL, NULL);
	}
	*result_r = rc == SQLITE_OK ? check_format(db, path, may_write, why) : fulltext_result_of(db, rc, why);
	if (*result_r == FULLTEXT_OK)
		return db;
	(void)fault_context(why, "%s", path);
	(void)sqlite3_close(db);
	return NULL;
}
