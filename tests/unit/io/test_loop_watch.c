/* The watch distinguishes a loop that waits, as for a disk, from one that computes. A file is watched only
 * if all its changes are reported. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <semaphore.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "file_watch.h"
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

static void end_file_watch(void *watch)
{
	file_watch_free(watch);
	loop_stop(loop_current());
}

static void a_file_is_not_replaced_unnoticed(void **state)
{
	char top[] = "/dev/shm/roost-watch.XXXXXX";
	struct loop *l = loop_new(NULL);
	struct file_watch *w = file_watch_new(l, end_file_watch, &w);

	assert_true(mkdtemp(top) != NULL && chdir(top) == 0);
	assert_true(mkdir("dir", 0700) == 0 && mknod("dir/file", S_IFREG | 0600, 0) == 0 &&
	            symlink("dir", "link") == 0);
	assert_false(file_watch_add(w, "link/file", FILE_WATCH_CONTENT));
	assert_true(file_watch_add(w, "dir/file", FILE_WATCH_CONTENT));
	assert_int_equal(rename("dir", "old"), 0);
	loop_run(l); /* until the change is reported */
	loop_join(&l);
	assert_true(unlink("link") == 0 && unlink("old/file") == 0 && rmdir("old") == 0 && rmdir(top) == 0);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_loop_that_waits_hangs),
		cmocka_unit_test(a_loop_that_computes_for_longer_than_the_patience_does_not_hang),
		cmocka_unit_test(a_file_is_not_replaced_unnoticed),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
