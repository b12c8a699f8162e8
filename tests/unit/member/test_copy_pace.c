/* test_copy_pace.c - the speed of a copy on a simulated disk, and its window on a slow line. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "copy_pace.h"
#include "send_window.h"

#define MS 1000000ull
#define MIB (1u << 20)

/* It copies at most 1,000 MiB a second. A commit follows every 10 ms. */
struct host {
	struct copy_pace pace;
	uint64_t now_ms, ceiling;
	uint64_t commit_ms; /* 0: there are no commits */
	uint64_t harmless;  /* MiB a second, above which commits take three times as long */
	uint64_t stall_ms;  /* a commit takes 50 ms this often, whatever is copied; 0: never */
	unsigned late;
};

/* Returns MiB a second. */
static uint64_t copy_for(struct host *h, uint64_t seconds)
{
	uint64_t copied = 0, recent = 0;

	h->late = 0;
	for (const uint64_t end = h->now_ms + seconds * 1000; h->now_ms < end; h->now_ms++) {
		const uint64_t now = (h->now_ms + 100000) * MS;

		for (int i = 0; i < 8 && copy_pace_next_ns(&h->pace) <= now; i++) {
			copy_pace_note_copy(&h->pace, MIB / 8, h->ceiling, now);
			copied += MIB / 8;
			recent += MIB / 8;
		}
		if (h->now_ms % 10 == 9 && h->commit_ms != 0) {
			const bool is_late = recent * 100 > h->harmless * MIB;
			const bool is_stalled = h->stall_ms != 0 && h->now_ms % h->stall_ms == 9;

			copy_pace_note_commit(&h->pace, now - (is_stalled ? 50 : h->commit_ms * (is_late ? 3 : 1)) * MS,
			                      now);
			h->late += is_late;
			recent = 0;
		}
	}
	return copied / MIB / seconds;
}

static void test_the_rate_follows_the_commits(void **state)
{
	struct host h = { .commit_ms = 2, .harmless = 1000 };

	(void)state;
	assert_in_range(copy_for(&h, 10), 950, 1000);
	h.harmless = 300;
	(void)copy_for(&h, 10);
	assert_in_range(copy_for(&h, 30), 220, 300);
	assert_in_range(h.late, 1, 60);
	h.harmless = 0;
	(void)copy_for(&h, 10);
	assert_in_range(copy_for(&h, 10), 56, 68);
	h.commit_ms = 0;
	(void)copy_for(&h, 6);
	assert_int_equal(copy_for(&h, 1), 1000);
}

static void test_another_cause_of_delay_does_not_slow_the_copy(void **state)
{
	struct host h = { .commit_ms = 2, .harmless = 1000 };

	(void)state;
	(void)copy_for(&h, 10);
	h.commit_ms = 9;
	assert_in_range(copy_for(&h, 10), 850, 1000);
}

static void test_rare_or_short_delays_do_not_slow_the_copy(void **state)
{
	struct host h = { .commit_ms = 1, .harmless = 1000 };

	(void)state;
	(void)copy_for(&h, 10);
	h.harmless = 0;
	h.stall_ms = 3000;
	assert_int_equal(copy_for(&h, 30), 1000);
}

static void test_the_ceiling_holds(void **state)
{
	struct host h = { .commit_ms = 2, .ceiling = 4 * MIB };

	(void)state;
	assert_in_range(copy_for(&h, 20), 3, 4);
}

static void test_a_slow_line_gets_a_short_queue(void **state)
{
	(void)state;
	for (uint64_t each_ms = 1; each_ms <= 100; each_ms *= 100) {
		struct send_window w = { .max_delay_ms = 50 };

		for (uint64_t now = 0; now < 100 * each_ms; now += each_ms) {
			while (send_window_has_room(&w))
				send_window_add(&w, MIB / 4, now);
			send_window_remove(&w, now + each_ms);
		}
		assert_true(each_ms == 1 ? w.count == SEND_WINDOW_COUNT - 1 : w.count <= 2);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_the_rate_follows_the_commits),
		cmocka_unit_test(test_another_cause_of_delay_does_not_slow_the_copy),
		cmocka_unit_test(test_rare_or_short_delays_do_not_slow_the_copy),
		cmocka_unit_test(test_the_ceiling_holds),
		cmocka_unit_test(test_a_slow_line_gets_a_short_queue),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
