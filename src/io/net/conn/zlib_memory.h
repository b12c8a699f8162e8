/* zlib_memory.h - the allocator for zlib's streams. Their memory is bounded, so a failure ends the process (alloc.h).
 */
#ifndef ROOST_NET_ZLIB_MEMORY_H
#define ROOST_NET_ZLIB_MEMORY_H

#include <stdlib.h>

#include "alloc.h"

static inline void *zlib_alloc(void *opaque, unsigned items, unsigned size)
{
	(void)opaque;
	return must_alloc((size_t)items * size);
}

static inline void zlib_free(void *opaque, void *p)
{
	(void)opaque;
	free(p);
}

#endif
