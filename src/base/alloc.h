/* alloc.h - allocation that cannot fail: a small, bounded request that the machine refuses ends the process with a
 * message. Sizes that the outside chose are checked against a limit before they get here. All are freed with free(). */
#ifndef ROOST_BASE_ALLOC_H
#define ROOST_BASE_ALLOC_H

#include <stddef.h>

/* N bytes, uninitialised; N of 0 gives a pointer that may be freed. */
void *must_alloc(size_t n) __attribute__((malloc, returns_nonnull));
/* COUNT times SIZE bytes of zeros; an overflow of the product ends the process. */
void *must_calloc(size_t count, size_t size) __attribute__((malloc, returns_nonnull));
/* P (or NULL) resized to COUNT times SIZE bytes. */
void *must_realloc(void *p, size_t count, size_t size) __attribute__((returns_nonnull));
/* A copy of the NUL-terminated S. */
char *must_strdup(const char *s) __attribute__((malloc, returns_nonnull));
/* printf into fresh memory. */
char *must_printf(const char *fmt, ...) __attribute__((malloc, returns_nonnull, format(printf, 1, 2)));

/* Report that a cache has freed N bytes while the process may be idle, so that they are returned to the system. Any
 * thread. */
void alloc_note_released(size_t n);
/* The sum of those reports. */
size_t alloc_released_bytes(void);

/* Makes room for one more element of SIZE bytes in ARRAY, which holds COUNT and has room for *CAP, and returns the
 * array. An empty array is NULL with a capacity of 0. The capacity begins at 16, and then doubles. */
static inline void *must_grow(void *array, size_t count, size_t *cap, size_t size)
{
	if (count < *cap)
		return array;
	*cap = *cap == 0 ? 16 : 2 * *cap;
	return must_realloc(array, *cap, size);
}

#endif
