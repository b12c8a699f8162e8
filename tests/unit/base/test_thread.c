/* test_thread.c - the priorities of threads. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <sys/resource.h>
#include <unistd.h>

#include "thread.h"

struct worker {
	enum thread_priority priority;
	pthread_barrier_t step;
	int nice_at_start, nice_at_end;
};

static int own_nice(void)
{
	return getpriority(PRIO_PROCESS, (id_t)gettid());
}

static void *record_priorities(void *arg)
{
	struct worker *w = arg;

	thread_set_priority(w->priority);
	w->nice_at_start = own_nice();
	(void)pthread_barrier_wait(&w->step);
	(void)pthread_barrier_wait(&w->step);
	w->nice_at_end = own_nice();
	return NULL;
}

static pthread_t start_worker(struct worker *w)
{
	pthread_t thread;

	assert_int_equal(pthread_barrier_init(&w->step, NULL, 2), 0);
	assert_true(thread_start(&thread, "worker", record_priorities, w, NULL));
	(void)pthread_barrier_wait(&w->step);
	return thread;
}

static void join_worker(struct worker *w, pthread_t thread)
{
	(void)pthread_barrier_wait(&w->step);
	assert_int_equal(pthread_join(thread, NULL), 0);
	assert_int_equal(pthread_barrier_destroy(&w->step), 0);
}

static void hurrying_raises_low_priorities_and_keeps_high_ones(void **state)
{
	enum { NORMAL = -1, COUNT = 3 };
	struct worker workers[COUNT] = { { .priority = THREAD_IDLE },
		                         { .priority = THREAD_BULK },
		                         { .priority = THREAD_URGENT } };
	struct worker late = { .priority = THREAD_IDLE };
	pthread_t threads[COUNT];

	(void)state;
	if (setpriority(PRIO_PROCESS, (id_t)gettid(), NORMAL) != 0)
		skip(); /* this user may not raise a priority */
	for (size_t i = 0; i < COUNT; i++)
		threads[i] = start_worker(&workers[i]);
	thread_hurry_all();
	for (size_t i = 0; i < COUNT; i++)
		join_worker(&workers[i], threads[i]);
	join_worker(&late, start_worker(&late));

	assert_true(workers[0].nice_at_start > NORMAL && workers[1].nice_at_start > NORMAL);
	assert_int_equal(workers[0].nice_at_end, NORMAL);
	assert_int_equal(workers[1].nice_at_end, NORMAL);
	assert_int_equal(workers[2].nice_at_end, workers[2].nice_at_start);
	assert_int_equal(late.nice_at_start, NORMAL);
}

int main(void)
{
	const struct CMUnitTest tests[] = { cmocka_unit_test(hurrying_raises_low_priorities_and_keeps_high_ones) };

	return cmocka_run_group_tests(tests, NULL, NULL);
}
