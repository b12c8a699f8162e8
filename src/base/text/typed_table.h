/* typed_table.h - a typed file that is a table from a spreadsheet: cells separated by commas or semicolons, with the
 * quotes of RFC 4180, or by tabs, without quotes. A header row may name the columns in any order. A cell may be a
 * password, so no fault quotes one, and only those of a padded table are trimmed. */
#ifndef ROOST_BASE_TYPED_TABLE_H
#define ROOST_BASE_TYPED_TABLE_H

#include "arena.h"
#include "typed_text.h"

#define TYPED_COLUMNS_MAX 8     /* that a caller knows */
#define TYPED_MAX_WIDTH 256     /* columns of a file */
#define TYPED_MAX_TITLE_ROWS 20 /* above a header */
#define TYPED_MAX_ROW_LINES 100 /* of a row whose cells have line breaks */

struct typed_table {
	uint8_t separator; /* that of the first row; 0: it has none */
	bool has_header;
	bool is_padded; /* the header has a space after its first comma or semicolon, so cells without quotes are
	                   trimmed */
	size_t columns; /* that the caller knows */
	size_t width;   /* that the file has */
	uint8_t column_at[TYPED_MAX_WIDTH]; /* the caller's column for each of the file's; COLUMNS: it is ignored */
};

/* Examine the first entry of TEXT, and skip it if it is a header. TITLES has, for each column, the titles that it may
 * have, separated by blanks, without the spaces, '_' and '-' that a file may put in them; it ends with NULL. A row is a
 * header if it has the titles of two columns. False with WHY: a header has a further column that is unknown or
 * repeated. */
bool typed_table_begin(struct typed_table *t, struct typed_text *text, const char *const *titles, struct fault *why);
/* Reports that the column NUMBER, from 1, is ignored. TITLE is lent, and may be empty. */
typedef void typed_column_fn(void *arg, size_t number, struct bytes title);
/* Instead of that, for a table that must have a header: skip it, and the *TITLE_ROWS_R rows above it. Unknown columns
 * are ignored. True without `has_header` if there is none. False with WHY: a column is repeated, or there are too many.
 */
bool typed_table_find_header(struct typed_table *t, struct typed_text *text, const char *const *titles,
                             typed_column_fn *ignored, void *arg, unsigned *title_rows_r, struct fault *why);
/* typed_text_entry(), but the row continues on the next line while a quoted cell is open. */
bool typed_table_next(const struct typed_table *t, struct typed_text *text, struct bytes *line_r);
/* Split LINE into CELLS_R, in the order of the titles; missing cells are empty. They are lent from LINE or A. False
 * with WHY: a quote is not closed, or there are too many cells. */
bool typed_table_row(const struct typed_table *t, struct arena *a, struct bytes line, struct bytes *cells_r,
                     struct fault *why);

#endif
