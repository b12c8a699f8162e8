/* fulltext_private.h - shared by the files of fulltext/. */
#ifndef ROOST_FULLTEXT_PRIVATE_H
#define ROOST_FULLTEXT_PRIVATE_H

#include <sqlite3.h>

#include "fulltext.h"
#include "trigram_filter.h"

#define FULLTEXT_APPLICATION 0x52544658 /* "RTFX", PRAGMA application_id */
#define FULLTEXT_FORMAT 3               /* PRAGMA user_version; it grows when mime_each_text() gives other texts */
#define FULLTEXT_PAGE 4096

/* The filters of one scope and kind are a series: one range of rows in the table "filter", and one in "slice". */
#define SERIES_ROW(scope, kind) ((int64_t)(scope) << 33 | (int64_t)((kind) == FULLTEXT_BODY) << 32)
#define SQL_IN_SERIES "id BETWEEN ?1 AND (?1 | 0xffffffff)"
#define FULLTEXT_SCOPE_MAX 0x3fffffffu

/* A block has a row for each slice, and behind them the list of its texts: for each u64 body, u8 width. */
#define BLOCK_LIST FILTER_SLICES
#define BLOCK_ROWS (FILTER_SLICES + 1)
#define BLOCK_LIST_ITEM 9
/* The sum of a block's widths at most: a slice fits a page. */
#define BLOCK_WIDTH 4040

/* The filters of series ?1 that are in no block yet. */
#define SQL_LOOSE_FILTERS "SELECT body, bits FROM filter WHERE " SQL_IN_SERIES " ORDER BY id"

/* Open a connection through the file layer that checks each page. MAY_WRITE: made where missing. NULL with WHY and
 * *result_r. */
sqlite3 *fulltext_connect(const char *path, bool may_write, enum fulltext_result *result_r, struct fault *why);
/* What RC of DB means, with WHY set; OK where it is no failure. */
enum fulltext_result fulltext_result_of(sqlite3 *db, int rc, struct fault *why);
/* fulltext_vfs.c: the layer's name; registered at the first call. NULL: it cannot be. */
const char *fulltext_vfs(void);
/* Lent until S is stepped or reset. */
struct bytes fulltext_column(sqlite3_stmt *s, int column);

#endif
