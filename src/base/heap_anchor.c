/* heap_anchor.c - keeps the list of all anchors, and grows and shrinks each one to shorten its heap. */
#include "heap_anchor.h"

#include <pthread.h>
#include <stdlib.h>

#include "alloc.h"

/* free() shortens a heap after a block of 64 KiB. From 128 KiB on, a block may get a mapping of its own. */
#define ANCHOR_GROWN_BYTES (96u << 10)

static pthread_mutex_t anchors_lock = PTHREAD_MUTEX_INITIALIZER; /* guards the list and the anchors in it */
static struct list anchors = { &anchors, &anchors };

void heap_anchor_init(struct heap_anchor *a)
{
	a->block = must_alloc(1);
	(void)pthread_mutex_lock(&anchors_lock);
	list_push(&anchors, &a->in_all);
	(void)pthread_mutex_unlock(&anchors_lock);
}

void heap_anchor_fini(struct heap_anchor *a)
{
	(void)pthread_mutex_lock(&anchors_lock);
	list_remove(&a->in_all);
	(void)pthread_mutex_unlock(&anchors_lock);
	free(a->block);
}

void heap_anchor_shorten_heaps(void)
{
	(void)pthread_mutex_lock(&anchors_lock);
	LIST_EACH(m, &anchors)
	{
		struct heap_anchor *a = LIST_OBJECT(m, struct heap_anchor, in_all);

		a->block = must_realloc(must_realloc(a->block, 1, ANCHOR_GROWN_BYTES), 1, 1);
	}
	(void)pthread_mutex_unlock(&anchors_lock);
}
