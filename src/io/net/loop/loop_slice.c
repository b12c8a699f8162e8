/* loop_slice.c - the daemon counts as shared for a while after input from two different clients in a row. */
#include "loop_slice.h"

#include <stdatomic.h>
#include <time.h>

#include "clock.h"

#define SHARED_SLICE_NS 250000u
#define UNSHARED_SLICE_NS 2000000u
#define SHARED_FOR_MS 200
#define PAUSE_AFTER_NS 1000000u

static atomic_uint_fast64_t last_connection, shared_until_ms;

void loop_slice_note_input(uint64_t connection)
{
	const uint64_t now_ms = clock_mono_ms();

	/* A busy daemon only reads here, so that its loops do not contend for these variables. */
	if (now_ms + SHARED_FOR_MS / 2 < atomic_load_explicit(&shared_until_ms, memory_order_relaxed))
		return;
	if (atomic_exchange_explicit(&last_connection, connection, memory_order_relaxed) != connection)
		atomic_store_explicit(&shared_until_ms, now_ms + SHARED_FOR_MS, memory_order_relaxed);
}

static bool is_shared(void)
{
	return clock_mono_ms() < atomic_load_explicit(&shared_until_ms, memory_order_relaxed);
}

uint64_t loop_slice_ns(void)
{
	return is_shared() ? SHARED_SLICE_NS : UNSHARED_SLICE_NS;
}

void loop_slice_spent(uint64_t ns)
{
	static thread_local uint64_t since_pause_ns;

	since_pause_ns += ns;
	if (since_pause_ns < PAUSE_AFTER_NS)
		return;
	since_pause_ns = 0;
	if (is_shared())
		(void)nanosleep(&(struct timespec){ .tv_nsec = 1 }, NULL);
}
