/* printer.h - prints a command's result on standard output, as text or, with --json, as one JSON object.
 *
 * A command describes its result once, and does not check for --json:
 *
 *                     text                              JSON
 *   printer_list()    selects the columns               starts an array member
 *   PRINTER_ROW()     a table row, if the columns       an object in that array
 *                     have headings
 *   printer_field()   nothing                           a member
 *   printer_text()    the text                          nothing
 *
 * Rows are written immediately, so a list may have any length. JSON output is valid for any bytes: those that are not
 * UTF-8 are read as Latin-1. A command that fails before its first row or field prints no JSON. Main thread only. */
#ifndef ROOST_CLI_PRINTER_H
#define ROOST_CLI_PRINTER_H

#include "buffer.h"

/* An array of columns ends with { 0 }. */
struct table_column {
	const char *key;     /* in JSON; NULL: the column is only in the table */
	const char *heading; /* in the table; NULL: the column is only in JSON */
	int width;           /* as in printf: a negative width aligns to the left */
	bool has_gap;        /* two spaces precede it instead of one */
};

struct cell {
	enum { CELL_NULL, CELL_TEXT, CELL_NUMBER, CELL_BOOL, CELL_TIME, CELL_JSON } type;
	struct bytes text; /* borrowed */
	uint64_t number;
};

/* Initialize IS_JSON, and leave the rest zero. */
struct printer {
	bool is_json;
	bool copies_text;                   /* with IS_JSON, text goes to standard error */
	const struct table_column *columns; /* of the open list; NULL if there is none */
	size_t rows;                        /* printed so far in the latest list */
	bool has_headings, has_members, has_written;
	struct buffer pending;
};

struct cell cell_text(struct bytes text);
/* NULL is printed as "-" in a table and as null in JSON. */
struct cell cell_str(const char *text);
/* An empty TEXT is printed like NULL. */
struct cell cell_optional(struct bytes text);
/* SECONDS since 1970 are printed as a date and time in UTC. */
struct cell cell_time(int64_t seconds);
struct cell cell_number(uint64_t number);
struct cell cell_bool(bool value);
/* TEXT is valid JSON. It is for a column without a heading. */
struct cell cell_json(const char *text);

/* Start the list KEY. It ends at the next list or field. COLUMNS is borrowed until the list's last row. */
void printer_list(struct printer *p, const char *key, const struct table_column *columns);
/* Print the headings now. By default they precede the first row, and an empty table prints nothing. */
void printer_headings(struct printer *p);
/* Print a row with one cell for each column. */
void printer_row(struct printer *p, const struct cell *cells, size_t count);
#define PRINTER_ROW(p, ...) \
	printer_row(p, (struct cell[]){ __VA_ARGS__ }, sizeof((struct cell[]){ __VA_ARGS__ }) / sizeof(struct cell))
void printer_field(struct printer *p, const char *key, struct cell value);
void printer_text(struct printer *p, const char *format, ...) __attribute__((format(printf, 2, 3)));

/* For the dispatcher: complete the JSON object and free P. Returns false with errno if it could not be written. */
bool printer_finish(struct printer *p, bool has_succeeded);

#endif
