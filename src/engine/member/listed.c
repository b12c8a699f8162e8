/* listed.c - Roost's directory lists in byte order. RFC 3656 promises no order, so other answers are sorted.
 *
 * BUGS: they are sorted at once, while the writer waits. */
#include "listed.h"

#include <stdlib.h>

#include "alloc.h"
#include "order.h"

static_assert(offsetof(struct listed, name) == 0, "for order_bytes()");

void listed_add(struct listed_names *l, struct listed row)
{
	l->rows = must_grow(l->rows, l->n, &l->cap, sizeof(*l->rows));
	if (l->n > 0 && order_bytes(&l->rows[l->n - 1], &row) >= 0)
		l->is_unsorted = true;
	row.name = arena_copy(&l->arena, row.name);
	row.acl = arena_copy(&l->arena, row.acl);
	row.arrival = l->n;
	l->rows[l->n++] = row;
}

void listed_finish(struct listed_names *l)
{
	size_t last = 0;

	if (!l->is_unsorted)
		return;
	qsort(l->rows, l->n, sizeof(*l->rows), order_bytes);
	for (size_t i = 1; i < l->n; i++) {
		if (!bytes_equal(l->rows[i].name, l->rows[last].name))
			l->rows[++last] = l->rows[i];
		else if (l->rows[i].arrival > l->rows[last].arrival)
			l->rows[last] = l->rows[i];
	}
	l->n = last + 1;
	l->is_unsorted = false;
}

void listed_fini(struct listed_names *l)
{
	free(l->rows);
	arena_fini(&l->arena);
	*l = (struct listed_names){ 0 };
}
