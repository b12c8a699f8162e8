/* fulltext_private.h - shared by the files of fulltext/. */
#ifndef ROOST_FULLTEXT_PRIVATE_H
#define ROOST_FULLTEXT_PRIVATE_H

#include <sqlite3.h>

#include "fulltext.h"

#define FULLTEXT_APPLICATION 0x52544658 /* "RTFX", PRAGMA application_id */
#define FULLTEXT_FORMAT 6               /* PRAGMA user_version; it grows when mime_each_text() gives other texts */
#define FULLTEXT_PAGE 4096
/* 640 GiB. Below this, a page that begins with a page number cannot be mistaken for a leaf (fulltext_vfs.c). */
#define FULLTEXT_PAGES_MAX 167772159

/* A block is stored in pieces with consecutive ids, so that any part of it can be read alone. A piece fills a page. */
#define PIECE_SIZE 4040
/* Blocks are merged up to this size. The terms that they share make the result smaller, so a block of half the size
 * gets no more messages. */
#define BLOCK_FULL (2u << 20)
/* No block is larger. */
#define BLOCK_MAX (16u << 20)

/* A row of the table "block". It has the messages below UID NEXT that are in no earlier block of the mailbox. */
struct block_row {
	uint64_t mailbox;
	uint32_t next;
	struct block_shape shape;
	int64_t piece; /* the id of the first one */
};

#define SQL_BLOCK_COLUMNS "mailbox, next, count, header_width, body_width, piece, group_count, group_width, group_bytes"
#define SQL_BLOCKS "SELECT " SQL_BLOCK_COLUMNS " FROM block WHERE mailbox = ?1"
#define SQL_BLOCKS_AFTER SQL_BLOCKS " AND next > ?2 ORDER BY next"
#define SQL_BLOCKS_BACKWARDS SQL_BLOCKS " ORDER BY next DESC"
#define SQL_PIECES "SELECT id, owner, bits FROM piece WHERE id >= ?1 ORDER BY id"

enum statement {
	S_BEGIN,
	S_COMMIT,
	S_ROLLBACK,
	S_FACT,
	S_PUT_FACT,
	S_MAILBOX,
	S_NEXT_MAILBOX,
	S_BLOCKS_AFTER,
	S_BLOCKS_BACKWARDS,
	S_ADD_BLOCK,
	S_DROP_BLOCK,
	S_PIECES,
	S_ADD_PIECE,
	S_DROP_PIECES,
	S_BODY,
	S_PUT_BODY,
	S_DROP_BODY,
	S_COUNT,
};

struct fulltext {
	sqlite3 *db;
	sqlite3_stmt *s[S_COUNT];
	uint64_t facts[FULLTEXT_FACTS], facts_before[FULLTEXT_FACTS]; /* at the transaction's beginning */
	bool is_open;                                                 /* a transaction */
	uint64_t changed;                                             /* fulltext_changed() */
	enum fulltext_result result;
	struct fault why;
	int log_pages; /* in the log, as of the last commit */
};

/* fulltext.c */
/* Remember RC if it is the first failure. False: there has been one. */
bool fulltext_check(struct fulltext *f, int rc);
/* Run a statement with the COUNT parameters in VALUES. If it returns a row, ROW_R (NULL allowed) gets two columns. */
bool fulltext_run(struct fulltext *f, enum statement which, const int64_t *values, int count, int64_t row_r[2]);

/* fulltext_connect.c */
/* Open a connection through the file layer that checks each page. MAY_WRITE: the file is created if it is missing. NULL
 * with WHY and *result_r. */
sqlite3 *fulltext_connect(const char *path, bool may_write, enum fulltext_result *result_r, struct fault *why);
/* The meaning of RC, with WHY set unless it is OK. */
enum fulltext_result fulltext_result_of(sqlite3 *db, int rc, struct fault *why);
/* The number in the one row that SQL returns. */
int fulltext_ask_number(sqlite3 *db, const char *sql, int64_t *value_r);

/* fulltext_rows.c. The results are SQLite's. */
/* Reset S, and set its first COUNT parameters. */
int fulltext_bind(sqlite3_stmt *s, const int64_t *values, int count);
/* The next row of one of the SQL_BLOCKS statements. SQLITE_ROW, SQLITE_DONE or a failure. */
int block_row_next(sqlite3_stmt *s, struct block_row *b_r);
/* The number that marks the pieces of B, so that those of another block are noticed. */
int64_t block_row_owner(const struct block_row *b);
/* Append N bytes of B from OFFSET to TO. PIECES is the statement SQL_PIECES. */
int block_row_read(sqlite3_stmt *pieces, const struct block_row *b, uint64_t offset, uint64_t n, struct buffer *to);
/* Replace TO by the sections of B from FIRST to the one before END. */
int block_row_sections(sqlite3_stmt *pieces, const struct block_row *b, enum block_section first,
                       enum block_section end, struct buffer *to);

/* fulltext_find.c: fulltext_find() with the statements SQL_BLOCKS_AFTER and SQL_PIECES. The result is SQLite's, and the
 * caller resets BLOCKS. */
int find_in_blocks(sqlite3_stmt *blocks, sqlite3_stmt *pieces, const struct fulltext_range *range,
                   const struct fulltext_query *query, struct fulltext_hits *hits_r);

/* fulltext_vfs.c: the layer's name; registered at the first call. NULL: it cannot be. */
const char *fulltext_vfs(void);

#endif
