/* schedule.c - the main loop. */
#include "schedule.h"

#include "calls.h"
#include "faults.h"
#include "network.h"
#include "processes.h"
#include "sandbox.h"

#include <ctype.h>
#include <errno.h>
#include <inttypes.h>
#include <unistd.h>

/* This is about the speed of one real core, so a test with a constant load does a similar amount of work. */
#define STEP_NS (20 * US)
#define FIRST_PID 1000
#define MAX_TRACED_BYTES 160

static uint64_t seed;
static struct counter *total_steps;

/* A thread that need not wait keeps running, except once in this many steps. Each seed has its own value. */
static uint64_t switch_one_in;

/* On average, a thread of the product passes this many mutex operations before it offers a switch. */
static uint64_t mutexes_per_switch;

void schedule_set_seed(uint64_t value)
{
	seed = value;
	total_steps = counter("total_steps");
	total_steps->value = 0;
	random_start(seed);
	switch_one_in = UINT64_C(2) << random_below(5);
	mutexes_per_switch = UINT64_C(16) << random_below(4);
}

void schedule_begin(void)
{
	schedule_set_seed(seed);
	sandbox_set_next_pid(FIRST_PID);
	if (now() < BEGIN_NS)
		shared->now_ns = BEGIN_NS;
	if (trace != NULL && fseek(trace, 0, SEEK_SET) == 0 && ftruncate(fileno(trace), 0) != 0)
		die(EXIT_BROKEN, "cannot empty the trace:");
}

static bool is_write(long number)
{
	return number == SYS_write || number == SYS_writev || number == SYS_sendto || number == SYS_sendmsg;
}

static void trace_step(const struct thread *t)
{
	fprintf(trace, "%.6f %s[%d] %s", elapsed_s(), t->label, t->id, t->call != NULL ? t->call->name : "-");
	if (t->file >= 0)
		fprintf(trace, " fd=%d", int_argument(t, 0));
	if (t->call != NULL && is_write(t->call->number)) {
		const uint8_t *data;
		const size_t size = thread_output(t, &data);

		fprintf(trace, " size=%zu sum=%08" PRIx32 " ", size, (uint32_t)checksum(data, size));
		for (size_t i = 0; i < size && i < MAX_TRACED_BYTES; i++)
			fputc(isprint(data[i]) ? data[i] : '.', trace);
	}
	fputc('\n', trace);
}

static void poll_descriptors(void)
{
	static struct pollfd *all;
	static size_t capacity;
	size_t count = 0;

	EACH_THREAD (t) {
		if (count + t->wait.fd_count > capacity) {
			capacity = 2 * (count + t->wait.fd_count);
			all = must_realloc(all, capacity * sizeof *all);
		}
		for (size_t i = 0; i < t->wait.fd_count; i++)
			all[count++] = t->wait.fds[i];
	}
	if (TEMP_FAILURE_RETRY(poll(all, count, 0)) < 0)
		die(EXIT_BROKEN, "poll:");
	count = 0;
	EACH_THREAD (t)
		for (size_t i = 0; i < t->wait.fd_count; i++)
			t->wait.fds[i].revents = all[count++].revents;
}

static bool has_event(const struct thread *t)
{
	return !t->wait.is_active || t->wait.is_woken || thread_has_ready_fd(t);
}

/* When T can continue, unless another thread does something for it. */
static uint64_t ready_at(struct thread *t)
{
	if (t->is_held || t->process->is_frozen)
		return NEVER;
	if (!has_event(t) && !t->may_have_signal && t->wait.deadline_ns > now())
		return t->wait.deadline_ns;
	if (t->wait.is_active && !t->wait.has_been_delayed) {
		t->wait.has_been_delayed = true;
		t->delayed_until_ns = now() + faults_delay_ns(t, true);
	}
	return later(later(t->delayed_until_ns, t->stalled_until_ns), faults_hang_end_ns(t));
}

/* Returns NULL if no thread can continue before END_NS. */
static struct thread *choose_thread(uint64_t end_ns)
{
	static struct thread *ready[MAX_THREADS];

	for (bool needs_poll = true; now() < end_ns; needs_poll = false) {
		uint64_t next = earlier(processes_ring_alarms(), network_deliver(&needs_poll));
		size_t count = 0;

		if (needs_poll)
			poll_descriptors();
		EACH_THREAD (t) {
			const uint64_t at = ready_at(t);

			if (at <= now())
				ready[count++] = t;
			next = earlier(next, at);
		}
		if (count > 0)
			return ready[random_below(count)];
		if (next == NEVER)
			break;
		shared->now_ns = next;
	}
	return NULL;
}

/* Returns false if T has ended, or has to wait before it repeats its call. */
static bool perform_call(struct thread *t, enum wakeup why)
{
	const bool was_waiting = t->wait.is_active;
	const pid_t id = t->id;

	if (t->call != NULL && t->call->perform != NULL)
		t->call->perform(t, why);
	if (thread_find(id) == NULL)
		return false;
	if (was_waiting)
		thread_end_wait(t);
	thread_end_call(t);
	return !t->wait.is_active && !t->process->is_frozen;
}

/* Runs T up to its next step. Returns true if it is stopped before a call there. */
static bool advance(struct thread *t, enum wakeup why)
{
	shared->locks_until_switch = t->process->is_product ? 1 + random_below(2 * mutexes_per_switch) : 0;
	do {
		if (!perform_call(t, why) || !processes_continue(t))
			return false;
		t->call = call_of(t);
		why = WAKEUP_READY;
	} while (t->call->arrive != NULL && t->call->arrive(t) == NO_SWITCH);
	return true;
}

/* Returns true if T can take another step immediately. */
static bool take_step(struct thread *t)
{
	enum wakeup why = has_event(t) ? WAKEUP_READY : WAKEUP_DEADLINE;

	if (why == WAKEUP_DEADLINE && t->wait.deadline_ns > now()) {
		why = WAKEUP_SIGNAL;
		t->may_have_signal = thread_has_signal(t); /* another thread may have taken it */
		if (!t->may_have_signal)
			return false;
	}
	if (faults_stall(t))
		return false;
	t->may_have_signal = false;
	shared->now_ns += STEP_NS;
	t->process->used_ns += STEP_NS;
	total_steps->value++;
	t->steps->value += t->process->is_product && faults_window_is_open();
	if (trace != NULL)
		trace_step(t);
	if (!advance(t, why) || t->wait.is_active)
		return false;
	if (t->delayed_until_ns < now())
		t->delayed_until_ns = now();
	t->delayed_until_ns += faults_delay_ns(t, false);
	return ready_at(t) <= now();
}

static void describe_hang(bool is_deadlock)
{
	fprintf(stderr, "scheduler: %s after %.3f s of virtual time. The threads wait in these calls:\n",
	        is_deadlock ? "no thread can continue" : "the limit is reached", elapsed_s());
	EACH_THREAD (t)
		fprintf(stderr, "  %s[%d] %s\n", t->label, t->id, t->call != NULL ? t->call->name : "-");
}

static uint64_t extension_ns;

void schedule_extend(uint64_t ns)
{
	extension_ns += ns;
}

int schedule_run(uint64_t limit_ns)
{
	while (command_exit_code < 0) {
		const uint64_t end_ns = BEGIN_NS + limit_ns + extension_ns;
		struct thread *t = choose_thread(end_ns);

		if (t == NULL) {
			describe_hang(now() < end_ns);
			return EXIT_HUNG;
		}
		while (take_step(t) && !random_one_in(switch_one_in))
			continue;
	}
	return command_exit_code;
}
