/* free_memory.c - returns the free parts of the C library's heaps to the system while the daemon is calm. */
#include <malloc.h>

#include "alloc.h"
#include "charset_iconv.h"
#include "clock.h"
#include "cpu_time.h"
#include "heap_anchor.h"
#include "loop_memory.h"
#include "role_private.h"

#define HEAP_WORK_MS 20                     /* of processor time, after which there may be memory to return */
#define HEAP_RELEASED_BYTES (256u << 10)    /* the same for a cache that drains, which takes almost no time */
#define HEAP_BUSY_MS (TRAFFIC_STEP_S * 100) /* in one step; such a daemon will use the memory again */
#define HEAP_PAUSE_FACTOR 1000
#define HEAP_CALM_STEPS (60 / TRAFFIC_STEP_S)

/* The C library has up to eight heaps for each core, and malloc_trim() does not shorten them. Only free() does that,
 * above a threshold that the library raises with each large block and never lowers, so each heap would keep its peak.
 * Low thresholds cost page faults, which only a calm daemon can afford. */
static void adapt_heap_thresholds(bool is_calm)
{
	static unsigned calm_steps;
	const bool were_low = calm_steps == HEAP_CALM_STEPS;
	bool are_low;

	calm_steps = !is_calm ? 0 : were_low ? calm_steps : calm_steps + 1;
	are_low = calm_steps == HEAP_CALM_STEPS;
	if (are_low == were_low)
		return;
	(void)mallopt(M_MMAP_THRESHOLD, are_low ? 128 << 10 : 4 << 20);
	(void)mallopt(M_TRIM_THRESHOLD, are_low ? 64 << 10 : 8 << 20);
	(void)mallopt(M_TOP_PAD, are_low ? 0 : 128 << 10);
	if (are_low)
		heap_anchor_shorten_heaps();
}

/* The C library keeps the memory of a peak. Returning it takes longer in a large heap, so it is then done rarely. */
void role_return_free_memory(void)
{
	static uint64_t sampled_ms, trimmed_ms, not_before_ms;
	static size_t trimmed_bytes;
	const uint64_t used_ms = cpu_time_ms();
	const size_t released_bytes = alloc_released_bytes();
	const bool is_calm = used_ms < sampled_ms + HEAP_BUSY_MS;
	const bool is_due = used_ms >= trimmed_ms + HEAP_WORK_MS ||
	                    released_bytes - trimmed_bytes >= HEAP_RELEASED_BYTES;

	adapt_heap_thresholds(is_calm);
	if (is_calm && is_due && clock_mono_ms() >= not_before_ms) {
		charset_iconv_release_memory();
		loop_release_memory();
		(void)malloc_trim(0);
		trimmed_bytes = released_bytes;
		trimmed_ms = cpu_time_ms();
		not_before_ms = clock_mono_ms() + (trimmed_ms - used_ms) * HEAP_PAUSE_FACTOR;
	}
	sampled_ms = used_ms;
}
