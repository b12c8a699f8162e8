/* typed_table.c - separators, quoted cells and the header row. */
#include "typed_table.h"

#include <string.h>

#include "words.h"

/* Take the cell at the start of *LINE, and its separator. */
static bool take_cell(struct arena *a, struct bytes *line, uint8_t separator, struct bytes *cell_r, struct fault *why)
{
	const struct bytes trimmed = typed_trim(*line);
	struct buffer cell = { 0 };
	struct bytes rest;
	size_t end;
	bool is_closed;

	if (separator == '\t' || !bytes_starts(trimmed, BYTES_LIT("\""))) {
		*cell_r = bytes_sub(*line, 0, bytes_find(*line, separator));
		*line = bytes_from(*line, cell_r->n + 1);
		return true;
	}
	for (rest = bytes_from(*line, (size_t)(trimmed.p - line->p)); bytes_starts(rest, BYTES_LIT("\""));) {
		buffer_add_str(&cell, rest.p != trimmed.p ? "\"" : "");
		rest = bytes_from(rest, 1);
		end = bytes_find(rest, '"');
		is_closed = end < rest.n;
		buffer_add(&cell, bytes_sub(rest, 0, end));
		rest = bytes_from(rest, end + 1);
		if (!is_closed) {
			buffer_fini(&cell);
			return fault_set(why, FAULT_OPERATOR, "a quote is not closed");
		}
	}
	*cell_r = arena_copy(a, buffer_bytes(&cell));
	buffer_fini(&cell);
	end = bytes_find(rest, separator);
	*line = bytes_from(rest, end + 1);
	return typed_trim(bytes_sub(rest, 0, end)).n == 0 ||
	       fault_set(why, FAULT_OPERATOR, "text follows a closing quote: write a quote within quotes twice");
}

static uint8_t find_separator(struct bytes line)
{
	bool is_quoted = false;

	if (bytes_find(typed_trim(line), '\t') < typed_trim(line).n)
		return '\t';
	for (size_t i = 0; i < line.n; i++) {
		is_quoted ^= line.p[i] == '"';
		if (!is_quoted && (line.p[i] == ',' || line.p[i] == ';'))
			return line.p[i];
	}
	return 0;
}

/* The column that CELL is a title of; the number of columns if there is none. */
static size_t column_of_title(struct bytes cell, const char *const *titles)
{
	struct buffer letters = { 0 };
	size_t column = 0;

	cell = typed_trim(cell);
	for (size_t i = 0; i < cell.n; i++) {
		if (cell.p[i] == 0 || strchr(" _-", cell.p[i]) == NULL)
			buffer_add_u8(&letters, cell.p[i]);
	}
	while (titles[column] != NULL && !words_have(bytes_of(titles[column]), buffer_bytes(&letters)))
		column++;
	buffer_fini(&letters);
	return column;
}

/* Make T the table that LINE is the header of. *UNKNOWN_R: the first cell, from 1, that is no new title; or 0. */
static void read_header(struct typed_table *t, struct bytes line, const char *const *titles, size_t *unknown_r)
{
	struct arena a = { 0 };
	struct bytes cell;
	unsigned seen = 0;

	*unknown_r = t->width = 0;
	for (size_t number = 1; line.n > 0 && take_cell(&a, &line, t->separator, &cell, NULL); number++) {
		const size_t column = column_of_title(cell, titles);

		if (column < t->columns && (seen >> column & 1) == 0) {
			seen |= 1u << column;
			t->column_at[t->width++] = column;
		} else if (*unknown_r == 0 && (typed_trim(cell).n > 0 || line.n > 0)) {
			*unknown_r = number;
		}
	}
	t->has_header = t->width >= 2;
	arena_fini(&a);
}

bool typed_table_begin(struct typed_table *t, struct typed_text *text, const char *const *titles, struct fault *why)
{
	struct typed_text ahead = *text;
	struct typed_table headed;
	struct bytes line;
	size_t unknown;

	*t = (struct typed_table){ 0 };
	for (; titles[t->columns] != NULL; t->columns++)
		t->column_at[t->columns] = t->columns;
	t->width = t->columns;
	if (!typed_text_entry(&ahead, &line))
		return true;
	/* Excel's way to name the separator. */
	if (line.n == 5 && bytes_starts(line, BYTES_LIT("sep="))) {
		*text = ahead;
		(void)typed_text_entry(&ahead, &line);
	}
	t->separator = find_separator(line);
	if (t->separator == 0)
		return true;
	headed = *t;
	read_header(&headed, line, titles, &unknown);
	if (!headed.has_header)
		return true;
	*t = headed;
	*text = ahead;
	return unknown == 0 ||
	       fault_set(why, FAULT_OPERATOR,
	                 "this looks like a header row, but column %zu is unknown or repeated: remove or rename it",
	                 unknown);
}

bool typed_table_row(const struct typed_table *t, struct arena *a, struct bytes line, struct bytes *cells_r,
                     struct fault *why)
{
	struct bytes cell;

	for (size_t i = 0; i < t->columns; i++)
		cells_r[i] = BYTES_NONE;
	for (size_t i = 0; line.n > 0; i++) {
		if (!take_cell(a, &line, t->separator, &cell, why))
			return false;
		if (i < t->width)
			cells_r[t->column_at[i]] = cell;
		else if (cell.n > 0)
			return fault_set(
				why, FAULT_OPERATOR,
				"there are more than %zu cells: put a cell that contains the separator in quotes",
				t->width);
	}
	return true;
}
