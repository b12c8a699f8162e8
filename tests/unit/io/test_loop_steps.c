/* test_loop_steps.c - how a loop divides its turns between steps and other work. Only the work advances the clocks. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "loop_step.h"

#define MS 1000000ull
#define STEP_NS (MS / 10)
#define TURNS 4
#define MAX_JOBS 100

uint64_t __wrap_clock_mono_ns(void);
uint64_t __wrap_cpu_time_of_thread_ns(void);

static struct run {
	struct loop *loop;
	uint64_t clock_ns, cpu_ns;
	uint64_t work_ns, stall_ns; /* of each turn, beside the steps */
	struct loop_step jobs[MAX_JOBS];
	size_t turn;
	size_t steps[TURNS + 1]; /* in each turn, from 1 on */
} run;

uint64_t __wrap_clock_mono_ns(void)
{
	return run.clock_ns;
}

uint64_t __wrap_cpu_time_of_thread_ns(void)
{
	return run.cpu_ns;
}

static void compute(uint64_t ns)
{
	run.clock_ns += ns;
	run.cpu_ns += ns;
}

static void continue_endless_job(void *step)
{
	compute(STEP_NS);
	run.steps[run.turn]++;
	loop_step_queue(run.loop, step, "fred", continue_endless_job, step);
}

/* A message that it posts to its own loop arrives in the next turn. */
static void do_other_work(void *arg)
{
	if (run.turn == TURNS) {
		for (size_t i = 0; i < MAX_JOBS; i++)
			loop_step_cancel(&run.jobs[i]);
		loop_stop(run.loop);
		return;
	}
	run.turn++;
	compute(run.work_ns);
	run.clock_ns += run.stall_ns;
	loop_post(run.loop, do_other_work, NULL);
}

/* Returns the time that the steps have got in the last turn. */
static uint64_t time_of_steps(size_t jobs, uint64_t work_ns, uint64_t stall_ns)
{
	run = (struct run){ .loop = loop_new(NULL), .cpu_ns = 1, .work_ns = work_ns, .stall_ns = stall_ns };
	for (size_t i = 0; i < jobs; i++)
		loop_step_queue(run.loop, &run.jobs[i], "fred", continue_endless_job, &run.jobs[i]);
	loop_post(run.loop, do_other_work, NULL);
	loop_run(run.loop);
	loop_join(&run.loop);
	assert_int_equal(run.steps[TURNS], run.steps[TURNS - 1]);
	return run.steps[TURNS] * STEP_NS;
}

static void steps_get_a_third_of_a_turn_of_any_length(void **state)
{
	for (uint64_t work_ns = 10 * MS; work_ns <= 10000 * MS; work_ns *= 10) {
		assert_int_equal(time_of_steps(1, work_ns, 0), work_ns / 2);
		assert_int_equal(time_of_steps(MAX_JOBS, work_ns, 0), work_ns / 2);
	}
}

static void a_short_command_waits_for_one_slice_however_many_jobs_there_are(void **state)
{
	assert_int_equal(time_of_steps(1, STEP_NS, 0), loop_slice_ns());
	assert_int_equal(time_of_steps(MAX_JOBS, STEP_NS, 0), loop_slice_ns());
}

static void a_stall_earns_the_steps_nothing(void **state)
{
	assert_int_equal(time_of_steps(MAX_JOBS, STEP_NS, 30000 * MS), loop_slice_ns());
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(steps_get_a_third_of_a_turn_of_any_length),
		cmocka_unit_test(a_short_command_waits_for_one_slice_however_many_jobs_there_are),
		cmocka_unit_test(a_stall_earns_the_steps_nothing),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
