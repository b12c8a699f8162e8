/* sql_client.c - what the clients of the databases share. */
#include "sql_client.h"

bool sql_result_add_column(struct sql_result *r, const char *name, struct fault *why)
{
	if (r->column_count == SQL_MAX_COLUMNS)
		return fault_set(why, FAULT_OPERATOR, "the result has more than %d columns", SQL_MAX_COLUMNS);
	r->columns[r->column_count++] = arena_str(r->arena, bytes_of(name));
	return true;
}

bool sql_result_add_row(struct sql_result *r, struct fault *why)
{
	if (r->row_count == SQL_MAX_ROWS)
		return fault_set(why, FAULT_CLIENT, "the result has more than %d rows", SQL_MAX_ROWS);
	r->rows[r->row_count++] = arena_array(r->arena, r->column_count, sizeof(struct bytes));
	return true;
}

uint8_t *sql_result_add_value(struct sql_result *r, size_t column, size_t n, struct fault *why)
{
	uint8_t *room;

	if (n > SQL_MAX_RESULT - r->size) {
		(void)fault_set(why, FAULT_CLIENT, "the result is larger than %u bytes", SQL_MAX_RESULT);
		return NULL;
	}
	r->size += n;
	room = arena_alloc(r->arena, n + 1);
	r->rows[r->row_count - 1][column] = bytes_make(room, n);
	return room;
}

bool sql_parameters_are_ascii(const struct sql_statement *s)
{
	for (unsigned i = 0; i < s->count; i++) {
		if (!bytes_is_ascii(bytes_of(s->parameters[i])))
			return false;
	}
	return true;
}
