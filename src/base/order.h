/* order.h - sorting and searching of arrays, in ascending order. A function for a type also accepts structures whose
 * first member has that type. A caller that relies on this asserts the offset of the member. */
#ifndef ROOST_BASE_ORDER_H
#define ROOST_BASE_ORDER_H

#include <stddef.h>
#include <stdint.h>

int order_u32(const void *a, const void *b);
int order_u64(const void *a, const void *b);
/* The elements are pointers to strings, and are ordered by strcmp(). */
int order_string(const void *a, const void *b);
/* The elements are of type struct bytes, and are ordered by bytes_compare(). */
int order_bytes(const void *a, const void *b);

/* Sorts as qsort() does, but an empty ARRAY may be NULL. */
void order_sort(void *array, size_t count, size_t size, int (*compare)(const void *a, const void *b));

/* Returns the number of elements below KEY in an ARRAY that is sorted by order_u64(). */
static inline size_t order_rank_u64(const void *array, size_t count, size_t size, uint64_t key)
{
	size_t low = 0, high = count;

	while (low < high) {
		const size_t middle = low + (high - low) / 2;
		const void *element = (const char *)array + middle * size;

		if (*(const uint64_t *)element < key)
			low = middle + 1;
		else
			high = middle;
	}
	return low;
}

#endif
