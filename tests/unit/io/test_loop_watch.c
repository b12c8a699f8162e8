/* The watch distinguishes a loop that waits, as for a disk, from one that computes. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <semaphore.h>
#include <stdatomic.h>

#include "loop_watch.h"

#define PATIENCE_MS 1000

struct scene {
	struct loop *home;
	struct loop_watch *watch;
	sem_t released;
	atomic_bool is_over;
	unsigned hangs, spins;
};

static void end_scene(struct scene *s)
{
	atomic_store(&s->is_over, true);
	(void)sem_post(&s->released);
	loop_watch_stop(s->watch);
	loop_stop(s->home);
}

static void on_hang(void *arg)
{
	struct scene *s = arg;

	s->hangs++;
	end_scene(s);
}

static bool on_spin(void *arg)
{
	struct scene *s = arg;

	s->spins++;
	end_scene(s);
	return false;
}

static void block(void *arg)
{
	struct scene *s = arg;

	(void)sem_wait(&s->released);
}

static void compute(void *arg)
{
	const struct scene *s = arg;

	while (!atomic_load(&s->is_over))
		continue;
}

/* Keep a watched loop in WORK until the watch reports it. */
static void watch_until_reported(struct scene *s, loop_fn *work)
{
	static const struct loop_watch_events events = { .hangs = on_hang,
		                                         .spins = on_spin,
		                                         .spin_ms = PATIENCE_MS * 3 / 2 };
	struct loops loops = { 0 };
	struct fault why;

	assert_int_equal(sem_init(&s->released, 0, 0), 0);
	s->home = loop_new(&why);
	assert_non_null(s->home);
	assert_true(loops_start(&loops, 1, &why));
	loop_post(loops.at[0], work, s);
	s->watch = loop_watch_new(s->home, &loops, PATIENCE_MS, &events, s);
	loop_run(s->home);
	loops_stop(&loops);
	loop_watch_free(&s->watch);
	loop_join(&s->home);
	(void)sem_destroy(&s->released);
}

static void a_loop_that_waits_hangs(void **state)
{
	struct scene s = { 0 };

	watch_until_reported(&s, block);
	assert_int_equal(s.hangs, 1);
	assert_int_equal(s.spins, 0);
}

static void a_loop_that_computes_for_longer_than_the_patience_does_not_hang(void **state)
{
	struct scene s = { 0 };

	watch_until_reported(&s, compute);
	assert_int_equal(s.hangs, 0);
	assert_int_equal(s.spins, 1);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_loop_that_waits_hangs),
		cmocka_unit_test(a_loop_that_computes_for_longer_than_the_patience_does_not_hang),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
