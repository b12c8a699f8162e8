/* order.h - comparison functions for qsort() and bsearch(), in ascending order. Each also accepts structures whose
 * first member has its type. */
#ifndef ROOST_BASE_ORDER_H
#define ROOST_BASE_ORDER_H

int order_u64(const void *a, const void *b);
/* The elements are of type struct bytes, and are ordered by bytes_compare(). */
int order_bytes(const void *a, const void *b);

#endif
