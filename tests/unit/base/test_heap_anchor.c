/* test_heap_anchor.c - the heap of a sleeping thread is shortened by another thread. */
#include <malloc.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>

#include <cmocka.h>

#include "alloc.h"
#include "heap_anchor.h"
#include "thread.h"

#define PEAK_BYTES (2u << 20)

static void *use_memory_and_sleep(void *barrier)
{
	void *volatile block = must_alloc(PEAK_BYTES);

	free(block);
	(void)pthread_barrier_wait(barrier);
	(void)pthread_barrier_wait(barrier);
	return NULL;
}

static void a_sleeping_thread_loses_its_peak(void **state)
{
	pthread_barrier_t barrier;
	pthread_t thread;
	size_t before, after;

	(void)state;
	(void)mallopt(M_MMAP_THRESHOLD, 2 * PEAK_BYTES);
	(void)mallopt(M_TRIM_THRESHOLD, 4 * PEAK_BYTES);
	(void)pthread_barrier_init(&barrier, NULL, 2);
	assert_true(thread_start(&thread, "sleeper", use_memory_and_sleep, &barrier, NULL));
	(void)pthread_barrier_wait(&barrier);
	(void)mallopt(M_TRIM_THRESHOLD, 64 << 10);
	before = mallinfo2().arena;
	heap_anchor_shorten_heaps();
	after = mallinfo2().arena;
	(void)pthread_barrier_wait(&barrier);
	(void)pthread_join(thread, NULL);
	(void)pthread_barrier_destroy(&barrier);
	/* A sanitizer replaces the C library's heaps. */
	assert_true(before == 0 || before > PEAK_BYTES);
	assert_true(after < PEAK_BYTES / 2);
}

int main(void)
{
	const struct CMUnitTest tests[] = { cmocka_unit_test(a_sleeping_thread_loses_its_peak) };

	return cmocka_run_group_tests(tests, NULL, NULL);
}
