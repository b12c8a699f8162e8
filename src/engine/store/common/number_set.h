/* number_set.h - a set of 64-bit numbers in eight bytes each. It is sorted when it is first read after an addition, so
 * it suits sets that are filled first and read afterwards. Zero-initialize it. */
#ifndef ROOST_STORE_COMMON_NUMBER_SET_H
#define ROOST_STORE_COMMON_NUMBER_SET_H

#include <stddef.h>
#include <stdint.h>

struct number_set {
	uint64_t *at;
	size_t count; /* includes duplicates until it is sorted */
	size_t capacity;
	bool is_unsorted;
};

void number_set_add(struct number_set *s, uint64_t number);
/* Afterwards AT ascends and has no duplicates. */
void number_set_sort(struct number_set *s);
/* How many numbers are below NUMBER. */
size_t number_set_rank(struct number_set *s, uint64_t number);
bool number_set_has(struct number_set *s, uint64_t number);
/* The lowest number from FROM on; 0: there is none. */
uint64_t number_set_next(struct number_set *s, uint64_t from);
void number_set_remove(struct number_set *s, uint64_t number);
/* S is empty afterwards, and may be used again. */
void number_set_fini(struct number_set *s);

#endif
