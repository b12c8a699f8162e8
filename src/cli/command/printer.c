/* printer.c - formats rows as an aligned table, or as JSON with one row per line. */
#include "printer.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>

#include "json.h"
#include "utc.h"

struct cell cell_text(struct bytes text)
{
	return (struct cell){ .type = CELL_TEXT, .text = text };
}

struct cell cell_str(const char *text)
{
	return text != NULL ? cell_text(bytes_of(text)) : (struct cell){ .type = CELL_NULL };
}

struct cell cell_optional(struct bytes text)
{
	return text.n > 0 ? cell_text(text) : cell_str(NULL);
}

struct cell cell_time(int64_t seconds)
{
	return (struct cell){ .type = CELL_TIME, .number = (uint64_t)seconds };
}

struct cell cell_number(uint64_t number)
{
	return (struct cell){ .type = CELL_NUMBER, .number = number };
}

struct cell cell_json(const char *text)
{
	return (struct cell){ .type = CELL_JSON, .text = bytes_of(text) };
}

struct cell cell_bool(bool value)
{
	return (struct cell){ .type = CELL_BOOL, .number = value };
}

static bool is_column(const struct table_column *c)
{
	return c->key != NULL || c->heading != NULL;
}

static void flush_pending(struct printer *p)
{
	if (p->pending.n > 0)
		(void)fwrite(p->pending.p, 1, p->pending.n, stdout);
	buffer_clear(&p->pending);
	p->has_written = true;
}

static void add_cell(struct buffer *to, struct cell c, bool is_json)
{
	char time[UTC_TEXT];

	if (c.type == CELL_TIME) {
		utc_text((int64_t)c.number, UTC_READABLE, time);
		c = cell_str(time);
	}
	if (c.type == CELL_NULL)
		buffer_add_str(to, is_json ? "null" : "-");
	else if (c.type == CELL_NUMBER)
		buffer_add_u64(to, c.number);
	else if (c.type == CELL_BOOL)
		buffer_add_str(to, is_json ? (c.number != 0 ? "true" : "false") : (c.number != 0 ? "yes" : "no"));
	else if (is_json && c.type != CELL_JSON)
		json_add_text(to, c.text);
	else
		buffer_add(to, c.text);
}

/* Print CELLS, or the headings if CELLS is NULL. The end of the line is not padded. */
static void print_table_line(struct printer *p, const struct cell *cells)
{
	struct buffer text = { 0 };
	int spaces = -1; /* still to be printed before the next cell; -1 before the first */

	for (size_t i = 0; is_column(&p->columns[i]); i++) {
		const struct table_column *c = &p->columns[i];
		int padding;

		if (c->heading == NULL)
			continue;
		buffer_clear(&text);
		add_cell(&text, cells != NULL ? cells[i] : cell_str(c->heading), false);
		for (size_t k = 0; k < text.n; k++) /* a user's text must not begin another row */
			text.p[k] = text.p[k] == '\n' || text.p[k] == '\r' ? ' ' : text.p[k];
		padding = text.n < (size_t)abs(c->width) ? abs(c->width) - (int)text.n : 0;
		buffer_addf(&p->pending, "%*s", spaces + 1 + c->has_gap + (c->width > 0 ? padding : 0), "");
		buffer_add(&p->pending, buffer_bytes(&text));
		spaces = c->width > 0 ? 0 : padding;
	}
	if (spaces >= 0)
		buffer_add_u8(&p->pending, '\n');
	flush_pending(p);
	buffer_fini(&text);
}

static void close_json_list(struct printer *p)
{
	if (p->columns != NULL)
		buffer_add_str(&p->pending, p->rows > 0 ? "\n  ]" : "]");
	p->columns = NULL;
}

static void start_json_member(struct printer *p, const char *key)
{
	close_json_list(p);
	buffer_addf(&p->pending, "%c\n  \"%s\": ", p->has_members ? ',' : '{', key);
	p->has_members = true;
}

void printer_list(struct printer *p, const char *key, const struct table_column *columns)
{
	if (p->is_json) {
		start_json_member(p, key);
		buffer_add_u8(&p->pending, '[');
	}
	p->columns = columns;
	p->rows = 0;
	p->has_headings = false;
}

void printer_headings(struct printer *p)
{
	if (!p->is_json && !p->has_headings)
		print_table_line(p, NULL);
	p->has_headings = true;
}

void printer_row(struct printer *p, const struct cell *cells, size_t count)
{
	assert(p->columns != NULL && is_column(&p->columns[count - 1]) && !is_column(&p->columns[count]));
	if (p->is_json) {
		buffer_add_str(&p->pending, p->rows > 0 ? ",\n    {" : "\n    {");
		for (size_t i = 0, printed = 0; i < count; i++) {
			if (p->columns[i].key == NULL)
				continue;
			buffer_addf(&p->pending, "%s\"%s\": ", printed++ > 0 ? ", " : "", p->columns[i].key);
			add_cell(&p->pending, cells[i], true);
		}
		buffer_add_u8(&p->pending, '}');
		flush_pending(p);
	} else {
		printer_headings(p);
		print_table_line(p, cells);
	}
	p->rows++;
}

void printer_field(struct printer *p, const char *key, struct cell value)
{
	if (!p->is_json)
		return;
	start_json_member(p, key);
	add_cell(&p->pending, value, true);
	flush_pending(p);
}

void printer_text(struct printer *p, const char *format, ...)
{
	va_list ap;

	if (p->is_json && !p->copies_text)
		return;
	va_start(ap, format);
	(void)vfprintf(p->is_json ? stderr : stdout, format, ap);
	va_end(ap);
}

bool printer_finish(struct printer *p, bool has_succeeded)
{
	const bool has_object = p->has_members && (has_succeeded || p->has_written);

	if (has_object) {
		close_json_list(p);
		buffer_add_str(&p->pending, "\n}\n");
		flush_pending(p);
	}
	buffer_fini(&p->pending);
	return !has_object || (fflush(stdout) == 0 && !ferror(stdout));
}
