/* process_calls.c - the calls that send or await signals, await children, end a process or name a thread. */
#include "calls.h"
#include "processes.h"

#include <errno.h>
#include <signal.h>
#include <sys/wait.h>
#include <unistd.h>

/* Every run sees two processors, so that daemons have two loops. */
#define PROCESSOR_MASK UINT64_C(3)

static void send_signal(struct thread *t, enum wakeup why)
{
	const pid_t target = int_argument(t, 0), group = target == 0 ? getpgid(t->id) : -target;
	const int signal = int_argument(t, 1);
	static pid_t targets[MAX_THREADS];
	size_t count = 0;

	EACH_THREAD (other)
		if (thread_is_leader(other) && (target > 0 ? other->id == target : getpgid(other->id) == group))
			targets[count++] = other->id;
	if (signal == 0 || count == 0)
		return;
	thread_skip_call(t, 0);
	for (size_t i = 0; i < count; i++) {
		const struct thread *leader = thread_find(targets[i]);

		if (leader != NULL)
			process_signal(leader->process, signal);
	}
}

static void send_signal_to_thread(struct thread *t, enum wakeup why)
{
	struct thread *target = thread_find(int_argument(t, 1));
	const int signal = int_argument(t, 2);

	if (target == NULL)
		return;
	if (signal != SIGKILL && signal != SIGSTOP) {
		target->may_have_signal = true;
		return;
	}
	thread_skip_call(t, 0);
	process_signal(target->process, signal);
}

static enum arrival begin_signal_wait(struct thread *t)
{
	const bool has_timeout = call_number(t) == SYS_rt_sigtimedwait && argument(t, 2) != 0;
	uint64_t set = 0;

	thread_wait_until(t, has_timeout ? now() + peek_duration(t, argument(t, 2)) : NEVER);
	if (call_number(t) != SYS_pause && thread_peek(t, argument(t, 0), &set, sizeof set))
		t->wait.signals = call_number(t) == SYS_rt_sigsuspend ? ~set : set;
	t->may_have_signal = true;
	return SWITCH;
}

static void end_timed_signal_wait(struct thread *t, enum wakeup why)
{
	const struct timespec zero = { 0 };

	set_argument(t, 2, thread_lend(t, &zero, sizeof zero));
}

static void try_to_reap(struct thread *t, enum wakeup why)
{
	const struct user_regs_struct before = t->regs;
	const int options = call_number(t) == SYS_wait4 ? 2 : 3;
	siginfo_t child = { 0 };

	if ((argument(t, options) & WNOHANG) != 0)
		return;
	set_argument(t, options, argument(t, options) | WNOHANG);
	if (thread_run_call(t) != 0 ||
	    (call_number(t) == SYS_waitid && thread_peek(t, argument(t, 2), &child, sizeof child) && child.si_pid != 0))
		return;
	thread_repeat_call(t, &before);
	thread_wait_until(t, NEVER);
	t->wait.ends_with_any_exit = true;
}

static void begin_exit(struct thread *t, enum wakeup why)
{
	t->process->is_exiting = true;
}

static void set_name(struct thread *t, enum wakeup why)
{
	char name[16];

	thread_peek_string(t, argument(t, 1), name, sizeof name);
	thread_set_name(t, name);
}

static void get_processors(struct thread *t, enum wakeup why)
{
	const uint64_t mask = PROCESSOR_MASK;

	thread_skip_call(t, thread_poke(t, argument(t, 2), &mask, sizeof mask) ? (long)sizeof mask : -EFAULT);
}

const struct call process_calls[] = {
	CALL(kill, NULL, send_signal),
	CALL(tgkill, NULL, send_signal_to_thread),
	CALL(pause, begin_signal_wait, NULL),
	CALL(rt_sigsuspend, begin_signal_wait, NULL),
	CALL(rt_sigtimedwait, begin_signal_wait, end_timed_signal_wait),
	CALL(wait4, NULL, try_to_reap),
	CALL(waitid, NULL, try_to_reap),
	CALL(exit_group, NULL, begin_exit),
	CALL(prctl, without_switch, set_name), /* only PR_SET_NAME */
	CALL(sched_getaffinity, without_switch, get_processors),
	END_OF_CALLS,
};
