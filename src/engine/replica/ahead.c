/* ahead.c - the newest numbers, by the entries that use them, in rows of some hundreds so that there are few. */
#include "ahead.h"

#include <string.h>

void ahead_begin(struct ahead *a, uint64_t most, uint64_t lsn)
{
	a->most = most;
	a->begin = lsn;
	a->count = 0;
	a->numbers = 0;
}

uint64_t ahead_note(struct ahead *a, uint64_t lsn, uint64_t numbers)
{
	size_t gone = 0;

	/* Two rows beside each other have more than one may, so no more than twice 128 fit, and the one that is added.
	 */
	if (a->count > 0 && a->rows[a->count - 1].numbers + numbers <= a->most / 128) {
		a->rows[a->count - 1].lsn = lsn;
		a->rows[a->count - 1].numbers += numbers;
	} else {
		a->rows[a->count].lsn = lsn;
		a->rows[a->count++].numbers = numbers;
	}
	a->numbers += numbers;
	while (a->numbers > a->most) {
		a->begin = a->rows[gone].lsn;
		a->numbers -= a->rows[gone++].numbers;
	}
	a->count -= gone;
	memmove(a->rows, a->rows + gone, a->count * sizeof(a->rows[0]));
	return a->begin;
}
