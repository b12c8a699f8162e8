/* typed_table.c - separators, quoted cells and the header row. */
#include "typed_table.h"

#include <string.h>

#include "words.h"

enum cell_result { CELL_TAKEN, CELL_IS_OPEN, CELL_IS_MALFORMED };

/* Between tabs, a quote is part of the value. A column that is ignored may still have line breaks there. */
static bool may_be_quoted(const struct typed_table *t, size_t index)
{
	return t->separator != '\t' || (index < t->width && t->column_at[index] == t->columns);
}

/* Take the cell number INDEX, from 0, at the start of *LINE, and its separator. */
static enum cell_result take_cell(const struct typed_table *t, size_t index, struct arena *a, struct bytes *line,
                                  struct bytes *cell_r)
{
	const struct bytes plain = bytes_sub(*line, 0, bytes_find(*line, t->separator)), trimmed = typed_trim(plain);
	struct buffer cell = { 0 };
	struct bytes rest;
	size_t end;
	bool is_closed;

	if (!may_be_quoted(t, index) || !bytes_starts(trimmed, BYTES_LIT("\""))) {
		*cell_r = t->is_padded ? trimmed : plain;
		*line = bytes_from(*line, plain.n + 1);
		return CELL_TAKEN;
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
			return CELL_IS_OPEN;
		}
	}
	*cell_r = arena_adopt(a, &cell);
	end = bytes_find(rest, t->separator);
	*line = bytes_from(rest, end + 1);
	return t->separator == '\t' || typed_trim(bytes_sub(rest, 0, end)).n == 0 ? CELL_TAKEN : CELL_IS_MALFORMED;
}

static bool ends_within_quotes(const struct typed_table *t, struct bytes line)
{
	struct arena a = { .is_secret = true };
	enum cell_result result = CELL_TAKEN;
	struct bytes cell;

	if (bytes_find(line, '"') == line.n)
		return false;
	for (size_t i = 0; line.n > 0 && result == CELL_TAKEN; i++)
		result = take_cell(t, i, &a, &line, &cell);
	arena_fini(&a);
	return result == CELL_IS_OPEN;
}

/* A quote that is never closed leaves the row at its first line, which the fault then names. */
bool typed_table_next(const struct typed_table *t, struct typed_text *text, struct bytes *line_r)
{
	struct typed_text ahead;
	struct bytes row, next;

	if (!typed_text_entry(text, line_r))
		return false;
	ahead = *text;
	row = *line_r;
	for (unsigned lines = 1; ends_within_quotes(t, row); lines++) {
		if (lines == TYPED_MAX_ROW_LINES || !typed_text_line(&ahead, &next))
			return true;
		if (next.n > 0)
			row.n = (size_t)(next.p - row.p) + next.n;
	}
	*text = ahead;
	*line_r = row;
	return true;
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
		if (cell.p[i] == 0 || strchr(" _-\r\n", cell.p[i]) == NULL)
			buffer_add_u8(&letters, cell.p[i]);
	}
	while (titles[column] != NULL && !words_have(bytes_of(titles[column]), buffer_bytes(&letters)))
		column++;
	buffer_fini(&letters);
	return column;
}

/* What a header has besides known columns. The numbers are from 1; 0: there is no such column. */
struct header_rest {
	struct arena arena;
	struct bytes titles[TYPED_MAX_WIDTH];
	size_t first_unknown, first_repeated;
	bool is_too_wide;
};

/* Make T the table that LINE is the header of. */
static void read_header(struct typed_table *t, struct bytes line, const char *const *titles, struct header_rest *rest)
{
	struct bytes cell;
	unsigned seen = 0, known = 0;
	const struct bytes after_first = bytes_from(line, bytes_find(line, t->separator) + 1);

	t->is_padded = false;
	t->width = rest->first_unknown = rest->first_repeated = 0;
	while (line.n > 0 && t->width < TYPED_MAX_WIDTH &&
	       take_cell(t, t->width, &rest->arena, &line, &cell) == CELL_TAKEN) {
		size_t column = column_of_title(cell, titles);

		if (column == t->columns && typed_trim(cell).n == 0 && line.n == 0)
			break;
		if (column == t->columns) {
			rest->first_unknown = rest->first_unknown > 0 ? rest->first_unknown : t->width + 1;
		} else if ((seen >> column & 1) != 0) {
			rest->first_repeated = rest->first_repeated > 0 ? rest->first_repeated : t->width + 1;
		} else {
			seen |= 1u << column;
			known++;
		}
		rest->titles[t->width] = typed_trim(cell);
		t->column_at[t->width++] = (uint8_t)column;
	}
	rest->is_too_wide = t->width == TYPED_MAX_WIDTH && line.n > 0;
	t->has_header = known >= 2;
	t->is_padded = t->has_header && t->separator != '\t' && bytes_starts(after_first, BYTES_LIT(" "));
}

static void begin_without_header(struct typed_table *t, const char *const *titles)
{
	*t = (struct typed_table){ 0 };
	for (; titles[t->columns] != NULL; t->columns++)
		t->column_at[t->columns] = (uint8_t)t->columns;
	t->width = t->columns;
}

/* Excel's way to name the separator. */
static void skip_separator_line(struct typed_text *text)
{
	struct typed_text ahead = *text;
	struct bytes line;

	if (typed_text_entry(&ahead, &line) && line.n == 5 && bytes_starts(line, BYTES_LIT("sep=")))
		*text = ahead;
}

bool typed_table_begin(struct typed_table *t, struct typed_text *text, const char *const *titles, struct fault *why)
{
	struct header_rest rest = { .arena.is_secret = true };
	struct typed_table headed;
	struct typed_text ahead;
	struct bytes line;
	size_t bad;

	begin_without_header(t, titles);
	skip_separator_line(text);
	ahead = *text;
	if (!typed_text_entry(&ahead, &line) || (t->separator = find_separator(line)) == 0)
		return true;
	headed = *t;
	read_header(&headed, line, titles, &rest);
	arena_fini(&rest.arena);
	if (!headed.has_header)
		return true;
	*t = headed;
	*text = ahead;
	bad = rest.first_unknown == 0 || (rest.first_repeated > 0 && rest.first_repeated < rest.first_unknown)
	              ? rest.first_repeated
	              : rest.first_unknown;
	return bad == 0 ||
	       fault_set(why, FAULT_OPERATOR,
	                 "this looks like a header row, but column %zu is unknown or repeated: remove or rename it",
	                 bad);
}

/* Read the next row as a header. False at the end of the text. */
static bool try_header(struct typed_table *t, struct typed_text *text, const char *const *titles,
                       struct header_rest *rest)
{
	struct typed_text ahead = *text;
	struct bytes line;

	if (!typed_text_entry(&ahead, &line))
		return false;
	t->width = 0;
	t->separator = find_separator(line);
	if (t->separator == 0)
		t->separator = ',';
	(void)typed_table_next(t, text, &line);
	read_header(t, line, titles, rest);
	return true;
}

bool typed_table_find_header(struct typed_table *t, struct typed_text *text, const char *const *titles,
                             typed_column_fn *ignored, void *arg, unsigned *title_rows_r, struct fault *why)
{
	struct header_rest rest = { .arena.is_secret = true };
	bool ok = true;

	begin_without_header(t, titles);
	skip_separator_line(text);
	*title_rows_r = 0;
	while (*title_rows_r <= TYPED_MAX_TITLE_ROWS && try_header(t, text, titles, &rest) && !t->has_header)
		++*title_rows_r;
	if (t->has_header && rest.first_repeated > 0)
		ok = fault_set(why, FAULT_OPERATOR, "column %zu repeats an earlier one: remove or rename it",
		               rest.first_repeated);
	else if (t->has_header && rest.is_too_wide)
		ok = fault_set(why, FAULT_OPERATOR, "the table has more than %d columns", TYPED_MAX_WIDTH);
	for (size_t i = 0; ok && t->has_header && i < t->width; i++) {
		if (t->column_at[i] == t->columns)
			ignored(arg, i + 1, rest.titles[i]);
	}
	arena_fini(&rest.arena);
	return ok;
}

bool typed_table_row(const struct typed_table *t, struct arena *a, struct bytes line, struct bytes *cells_r,
                     struct fault *why)
{
	struct bytes cell;

	for (size_t i = 0; i < t->columns; i++)
		cells_r[i] = BYTES_NONE;
	for (size_t i = 0; line.n > 0; i++) {
		const enum cell_result result = take_cell(t, i, a, &line, &cell);

		if (result != CELL_TAKEN)
			return fault_set(why, FAULT_OPERATOR, "%s",
			                 result == CELL_IS_OPEN
			                         ? "a quote is not closed"
			                         : "text follows a closing quote: write a quote within quotes twice");
		if (i < t->width && t->column_at[i] < t->columns)
			cells_r[t->column_at[i]] = cell;
		else if (i >= t->width && cell.n > 0)
			return fault_set(
				why, FAULT_OPERATOR,
				"there are more than %zu cells: put a cell that contains the separator in quotes",
				t->width);
	}
	return true;
}
