/* number_set.c - a sorted array that is searched by bisection. */
#include "number_set.h"

#include <stdlib.h>
#include <string.h>

#include "alloc.h"
#include "order.h"

void number_set_add(struct number_set *s, uint64_t number)
{
	if (s->count == s->capacity) {
		s->capacity += s->capacity / 2 + 16;
		s->at = must_realloc(s->at, s->capacity, sizeof(*s->at));
	}
	s->is_unsorted = s->is_unsorted || (s->count > 0 && number <= s->at[s->count - 1]);
	s->at[s->count++] = number;
}

void number_set_sort(struct number_set *s)
{
	size_t kept = 0;

	if (!s->is_unsorted)
		return;
	qsort(s->at, s->count, sizeof(*s->at), order_u64);
	for (size_t i = 0; i < s->count; i++) {
		if (kept == 0 || s->at[i] != s->at[kept - 1])
			s->at[kept++] = s->at[i];
	}
	s->count = kept;
	s->is_unsorted = false;
}

size_t number_set_rank(struct number_set *s, uint64_t number)
{
	number_set_sort(s);
	return order_rank_u64(s->at, s->count, sizeof(*s->at), number);
}

bool number_set_has(struct number_set *s, uint64_t number)
{
	const size_t i = number_set_rank(s, number);

	return i < s->count && s->at[i] == number;
}

uint64_t number_set_next(struct number_set *s, uint64_t from)
{
	const size_t i = number_set_rank(s, from);

	return i < s->count ? s->at[i] : 0;
}

void number_set_remove(struct number_set *s, uint64_t number)
{
	const size_t i = number_set_rank(s, number);

	if (i < s->count && s->at[i] == number)
		memmove(s->at + i, s->at + i + 1, (--s->count - i) * sizeof(*s->at));
}

void number_set_fini(struct number_set *s)
{
	free(s->at);
	*s = (struct number_set){ 0 };
}
