/* test_suspect.c - the set of inputs that are left out, and the detection of hangs. Each check stands for one second.
 */
#include <semaphore.h>
#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>
#include <stdatomic.h>
#include <stddef.h>
#include <stdint.h>
#include <unistd.h>

#include <cmocka.h>

#include "suspect.h"
#include "thread.h"

#define LIMIT_S 3
#define PATIENT_CHECKS (20 * LIMIT_S)
#define MAX_CHECKS 30000

struct worker {
	enum suspect_waits waits;
	size_t size;
	bool makes_progress;
	pthread_t thread;
	int orders[2]; /* a pipe */
	sem_t has_obeyed;
};

static atomic_bool has_hung;

static void note_hang(int signo)
{
	bool is_same_step;

	has_hung = suspect_has_hung(&is_same_step) && is_same_step;
}

/* It sleeps in its scope, except for a moment after each order. */
static void *run_worker(void *arg)
{
	struct worker *w = arg;
	struct suspect_scope scope;
	char order;

	suspect_enter(&scope, &(struct suspect){ .key = 1, .size = w->size }, w->waits);
	do {
		suspect_note_progress();
		(void)sem_post(&w->has_obeyed);
	} while (read(w->orders[0], &order, 1) == 1);
	suspect_leave(&scope);
	return NULL;
}

/* The number of checks after which the worker got the signal; 0 if it did not within MAX. */
static unsigned checks_until_hang(struct worker w, unsigned max)
{
	unsigned count = 0;

	has_hung = false;
	assert_true(signal(SIGABRT, note_hang) != SIG_ERR);
	assert_int_equal(pipe(w.orders), 0);
	assert_int_equal(sem_init(&w.has_obeyed, 0, 0), 0);
	assert_int_equal(pthread_create(&w.thread, NULL, run_worker, &w), 0);
	assert_int_equal(sem_wait(&w.has_obeyed), 0);
	for (; count < max && !has_hung; count++) {
		if (w.makes_progress && count % LIMIT_S == 0) {
			assert_int_equal(write(w.orders[1], "x", 1), 1);
			assert_int_equal(sem_wait(&w.has_obeyed), 0);
		}
		assert_true(suspect_check_hangs(LIMIT_S));
		thread_sleep_us(1000);
	}
	assert_int_equal(close(w.orders[1]), 0);
	assert_int_equal(pthread_join(w.thread, NULL), 0);
	assert_int_equal(close(w.orders[0]), 0);
	assert_false(suspect_check_hangs(LIMIT_S));
	return has_hung ? count : 0;
}

static void a_thread_that_sleeps_in_one_step_is_ended(void **state)
{
	assert_true(checks_until_hang((struct worker){ .waits = WAITS_NEVER }, MAX_CHECKS) > LIMIT_S);
}

static void a_large_input_gets_more_time(void **state)
{
	assert_true(checks_until_hang((struct worker){ .waits = WAITS_NEVER, .size = 30u << 20 }, MAX_CHECKS) > 30);
}

static void progress_and_permitted_waits_are_no_hang(void **state)
{
	const struct worker busy = { .waits = WAITS_NEVER, .makes_progress = true };

	assert_int_equal(checks_until_hang(busy, PATIENT_CHECKS), 0);
	assert_int_equal(checks_until_hang((struct worker){ .waits = WAITS_FOR_ANYTHING }, PATIENT_CHECKS), 0);
}

static void only_the_latest_set_is_left_out(void **state)
{
	suspect_set_left_out((const uint64_t[]){ 0x11, 0x22 }, 2);
	suspect_set_left_out((const uint64_t[]){ 0x22, 0x33, 0x44 }, 3);
	assert_false(suspect_is_left_out(0x11));
	assert_true(suspect_is_left_out(0x22));
	assert_true(suspect_is_left_out(0x33));
	assert_true(suspect_is_left_out(0x44));
	assert_true(suspect_may_be_left_out(0x30, 0xf0));
	suspect_set_left_out((const uint64_t[]){ 0x44 }, 1);
	assert_false(suspect_is_left_out(0x22));
	assert_false(suspect_is_left_out(0));
	assert_true(suspect_is_left_out(0x44));
}

static void large_inputs_differ_by_their_size_and_both_ends(void **state)
{
	static uint8_t text[1 << 20];
	const struct bytes all = bytes_make(text, sizeof(text));
	const uint64_t key = suspect_hash(1, all);

	assert_true(suspect_hash(2, all) != key);
	assert_true(suspect_hash(1, bytes_from(all, 1)) != key);
	text[0] = 1;
	assert_true(suspect_hash(1, all) != key);
	text[0] = 0;
	text[sizeof(text) - 1] = 1;
	assert_true(suspect_hash(1, all) != key);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_thread_that_sleeps_in_one_step_is_ended),
		cmocka_unit_test(a_large_input_gets_more_time),
		cmocka_unit_test(progress_and_permitted_waits_are_no_hang),
		cmocka_unit_test(only_the_latest_set_is_left_out),
		cmocka_unit_test(large_inputs_differ_by_their_size_and_both_ends),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
