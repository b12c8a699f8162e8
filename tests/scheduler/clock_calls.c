/* clock_calls.c - the calls that return the time or random bytes, sleep, or set an alarm. */
#include "calls.h"

#include <errno.h>
#include <sys/time.h>

#define MAX_DURATION_S UINT64_C(4000000000)

/* A sleep ends this much late, as with the kernel's default timer slack. */
#define TIMER_SLACK_NS (50 * US)

uint64_t peek_duration(const struct thread *t, uint64_t address)
{
	struct timespec value = { 0 };

	(void)thread_peek(t, address, &value, sizeof value);
	return earlier((uint64_t)value.tv_sec, MAX_DURATION_S) * SECOND + (uint64_t)value.tv_nsec;
}

static uint64_t read_clock(const struct thread *t, clockid_t id)
{
	shared->now_ns += CLOCK_READING_NS;
	if (id < 0) { /* the processor time of another process or thread: see clock_getcpuclockid(3) */
		const struct thread *other = thread_find(~(id >> 3));

		return (other != NULL ? other : t)->process->used_ns;
	}
	if (id == CLOCK_PROCESS_CPUTIME_ID || id == CLOCK_THREAD_CPUTIME_ID)
		return t->process->used_ns;
	return id == CLOCK_REALTIME || id == CLOCK_REALTIME_COARSE ? now() + WALL_OFFSET_NS : now();
}

static struct timeval to_timeval(uint64_t ns)
{
	return (struct timeval){ .tv_sec = (time_t)(ns / SECOND), .tv_usec = (long)(ns % SECOND / US) };
}

static uint64_t from_timeval(struct timeval value)
{
	return (uint64_t)value.tv_sec * SECOND + (uint64_t)value.tv_usec * US;
}

static void get_time(struct thread *t, enum wakeup why)
{
	const uint64_t ns = read_clock(t, call_number(t) == SYS_clock_gettime ? int_argument(t, 0) : CLOCK_REALTIME);
	const struct timespec precise = to_timespec(ns);
	const struct timeval coarse = to_timeval(ns);

	if (call_number(t) == SYS_clock_gettime)
		(void)thread_poke(t, argument(t, 1), &precise, sizeof precise);
	else /* The pointer may be NULL. time() gets only the seconds. */
		(void)thread_poke(t, argument(t, 0), &coarse,
		                  call_number(t) == SYS_time ? sizeof(time_t) : sizeof coarse);
	thread_skip_call(t, call_number(t) == SYS_time ? coarse.tv_sec : 0);
}

void return_random_bytes(struct thread *t, uint64_t address, size_t size)
{
	static uint8_t bytes[1 << 20];

	size = earlier(size, sizeof bytes);
	random_bytes(bytes, size);
	thread_skip_call(t, thread_poke(t, address, bytes, size) ? (long)size : -EFAULT);
}

static void get_random(struct thread *t, enum wakeup why)
{
	return_random_bytes(t, argument(t, 0), argument(t, 1));
}

static enum arrival begin_sleep(struct thread *t)
{
	const bool has_clock = call_number(t) == SYS_clock_nanosleep;
	uint64_t duration = peek_duration(t, argument(t, has_clock ? 2 : 0));

	if (has_clock && (int_argument(t, 1) & TIMER_ABSTIME) != 0)
		duration -= earlier(duration, read_clock(t, int_argument(t, 0)));
	thread_wait_until(t, now() + duration + TIMER_SLACK_NS);
	return SWITCH;
}

static void end_sleep(struct thread *t, enum wakeup why)
{
	if (why == WAKEUP_SIGNAL) {
		const struct timespec left = to_timespec(t->wait.deadline_ns - earlier(t->wait.deadline_ns, now()));

		(void)thread_poke(t, argument(t, call_number(t) == SYS_nanosleep ? 1 : 3), &left, sizeof left);
	}
	thread_skip_call(t, why == WAKEUP_SIGNAL ? -EINTR : 0);
}

/* Returns the time that was left of the previous alarm. */
static uint64_t replace_alarm(struct process *p, uint64_t delay_ns, uint64_t interval_ns)
{
	const uint64_t left = p->alarm_ns == NEVER ? 0 : p->alarm_ns - earlier(p->alarm_ns, now());

	p->alarm_ns = delay_ns > 0 ? now() + delay_ns : NEVER;
	p->alarm_interval_ns = interval_ns;
	return left;
}

static void set_alarm(struct thread *t, enum wakeup why)
{
	const uint64_t left = replace_alarm(t->process, (unsigned)argument(t, 0) * SECOND, 0);

	thread_skip_call(t, (long)((left + SECOND - 1) / SECOND));
}

static void set_timer(struct thread *t, enum wakeup why)
{
	struct itimerval timer = { { 0 }, { 0 } }, old = { .it_interval = to_timeval(t->process->alarm_interval_ns) };

	if (int_argument(t, 0) != ITIMER_REAL)
		return;
	(void)thread_peek(t, argument(t, 1), &timer, sizeof timer);
	old.it_value = to_timeval(
		replace_alarm(t->process, from_timeval(timer.it_value), from_timeval(timer.it_interval)));
	(void)thread_poke(t, argument(t, 2), &old, sizeof old);
	thread_skip_call(t, 0);
}

const struct call clock_calls[] = {
	CALL(clock_gettime, without_switch, get_time),
	CALL(gettimeofday, without_switch, get_time),
	CALL(time, without_switch, get_time),
	CALL(getrandom, without_switch, get_random),
	CALL(nanosleep, begin_sleep, end_sleep),
	CALL(clock_nanosleep, begin_sleep, end_sleep),
	CALL(alarm, without_switch, set_alarm),
	CALL(setitimer, without_switch, set_timer),
	END_OF_CALLS,
};
