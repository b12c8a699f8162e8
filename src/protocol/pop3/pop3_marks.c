/* pop3_marks.c - a bit for each message. */
#include "pop3_marks.h"

#include <string.h>

void pop3_marks_add(struct pop3_marks *m, uint32_t number)
{
	size_t at = (number - 1) / 8;

	if (at >= m->bits.n) {
		size_t more = at + 1 - m->bits.n;

		memset(buffer_reserve(&m->bits, more), 0, more);
		m->bits.n += more;
	}
	m->bits.p[at] |= (uint8_t)(1u << (number - 1) % 8);
}

void pop3_marks_fini(struct pop3_marks *m)
{
	buffer_fini(&m->bits);
}

bool pop3_marks_is_empty(const struct pop3_marks *m)
{
	return m->bits.n == 0;
}

static bool has_mark(const struct pop3_marks *m, uint64_t number)
{
	uint64_t at = (number - 1) / 8;

	return at < m->bits.n && (m->bits.p[at] >> (number - 1) % 8 & 1) != 0;
}

bool pop3_marks_next(const struct pop3_marks *m, uint32_t number, uint32_t *first_r, uint32_t *count_r)
{
	uint64_t first = number, end;

	while ((first - 1) / 8 < m->bits.n && !has_mark(m, first))
		first++;
	for (end = first; has_mark(m, end); end++)
		;
	*first_r = (uint32_t)first;
	*count_r = (uint32_t)(end - first);
	return end > first;
}
