/* heap_anchor.h - lets one thread shorten the C library's heaps of all other threads, without waking them.
 *
 * malloc_trim() shortens only the main heap. Another heap is shortened only when a large block is freed in it, so the
 * heap of a sleeping thread would keep its peak. Each thread therefore has a small block, its anchor, and realloc()
 * works in the heap of the block that it is given. Any thread. */
#ifndef ROOST_BASE_HEAP_ANCHOR_H
#define ROOST_BASE_HEAP_ANCHOR_H

#include "list.h"

struct heap_anchor {
	struct list in_all;
	void *block;
};

/* Place A in the heap of the calling thread. thread_start() does this. */
void heap_anchor_init(struct heap_anchor *a);
void heap_anchor_fini(struct heap_anchor *a);
/* Return the free end of each heap with an anchor to the system, if that end exceeds M_TRIM_THRESHOLD. */
void heap_anchor_shorten_heaps(void);

#endif
