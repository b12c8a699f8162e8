/* wait_calls.c - futexes, polling and file locks. */
#include "calls.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/futex.h>
#include <sys/file.h>
#include <sys/select.h>

/* Futexes that processes can share have different addresses in each, and the kernel wakes them when a thread ends. They
 * are treated as one, which is correct because their users allow for spurious wake-ups. */
#define SHARED_FUTEX 1

#define LOCK_RETRY_NS (10 * MS)

static int futex_operation(const struct thread *t)
{
	return int_argument(t, 1) & FUTEX_CMD_MASK;
}

static uint64_t futex_key(const struct thread *t)
{
	return (int_argument(t, 1) & FUTEX_PRIVATE_FLAG) != 0 ? argument(t, 0) : SHARED_FUTEX;
}

static uint64_t futex_deadline(const struct thread *t)
{
	uint64_t limit;

	if (argument(t, 3) == 0)
		return NEVER;
	limit = peek_duration(t, argument(t, 3));
	if (futex_operation(t) == FUTEX_WAIT)
		return now() + limit;
	return (int_argument(t, 1) & FUTEX_CLOCK_REALTIME) != 0 ? limit - earlier(limit, WALL_OFFSET_NS) : limit;
}

static enum arrival arrive_at_futex(struct thread *t)
{
	static uint64_t tickets;
	uint32_t value;

	if (futex_operation(t) == FUTEX_WAKE || futex_operation(t) == FUTEX_WAKE_BITSET)
		return SWITCH;
	if (futex_operation(t) != FUTEX_WAIT && futex_operation(t) != FUTEX_WAIT_BITSET)
		die(EXIT_BROKEN, "%s uses futex operation %d, which is not implemented", t->label, futex_operation(t));
	thread_wait_until(t, futex_deadline(t));
	t->wait.futex = futex_key(t);
	t->wait.futex_ticket = tickets++;
	t->wait.ends_with_any_exit = t->wait.futex == SHARED_FUTEX;
	t->wait.is_woken = !thread_peek(t, argument(t, 0), &value, sizeof value) || value != (uint32_t)argument(t, 2);
	return SWITCH;
}

static struct thread *first_waiter(const struct thread *waker, uint64_t key)
{
	struct thread *first = NULL;

	EACH_THREAD (t)
		if (t->wait.futex == key && !t->wait.is_woken &&
		    (key == SHARED_FUTEX || t->process == waker->process) &&
		    (first == NULL || t->wait.futex_ticket < first->wait.futex_ticket))
			first = t;
	return first;
}

static void perform_futex(struct thread *t, enum wakeup why)
{
	const uint64_t key = futex_key(t);
	struct thread *waiter;
	long woken = 0;

	if (t->wait.is_active) {
		thread_skip_call(t, why == WAKEUP_READY ? 0 : why == WAKEUP_DEADLINE ? -ETIMEDOUT : -EINTR);
		return;
	}
	for (; (key == SHARED_FUTEX || woken < int_argument(t, 2)) && (waiter = first_waiter(t, key)) != NULL; woken++)
		waiter->wait.is_woken = true;
	thread_skip_call(t, woken);
}

static uint64_t deadline_after_ms(int timeout_ms)
{
	return timeout_ms < 0 ? NEVER : now() + (uint64_t)timeout_ms * MS;
}

static uint64_t deadline_after_timespec(const struct thread *t, uint64_t address)
{
	return address == 0 ? NEVER : now() + peek_duration(t, address);
}

static enum arrival begin_epoll(struct thread *t)
{
	if (int_argument(t, 3) != 0) {
		thread_wait_until(t, deadline_after_ms(int_argument(t, 3)));
		thread_wait_for_fd(t, int_argument(t, 0), POLLIN);
	}
	return SWITCH;
}

static void end_epoll(struct thread *t, enum wakeup why)
{
	if (why == WAKEUP_SIGNAL)
		thread_skip_call(t, -EINTR);
	else
		set_argument(t, 3, 0);
}

static enum arrival begin_poll(struct thread *t)
{
	struct pollfd entry;

	thread_wait_until(t, call_number(t) == SYS_poll ? deadline_after_ms(int_argument(t, 2))
	                                                : deadline_after_timespec(t, argument(t, 2)));
	for (uint64_t i = 0;
	     i < argument(t, 1) && thread_peek(t, argument(t, 0) + i * sizeof entry, &entry, sizeof entry); i++)
		if (entry.fd >= 0)
			thread_wait_for_fd(t, entry.fd, entry.events);
	return SWITCH;
}

static enum arrival begin_select(struct thread *t)
{
	static const short events[] = { POLLIN, POLLOUT, POLLPRI };
	const size_t count = earlier((size_t)int_argument(t, 0), FD_SETSIZE);

	thread_wait_until(t, deadline_after_timespec(t, argument(t, 4)));
	for (int i = 0; i < (int)COUNT_OF(events); i++) {
		fd_set set;

		FD_ZERO(&set);
		(void)thread_peek(t, argument(t, 1 + i), &set, (count + 7) / 8); /* the pointer may be NULL */
		for (int fd = 0; fd < (int)count; fd++)
			if (FD_ISSET(fd, &set))
				thread_wait_for_fd(t, fd, events[i]);
	}
	return SWITCH;
}

/* Without a time-out, these calls report ready descriptors and pending signals as usual. */
static void end_poll(struct thread *t, enum wakeup why)
{
	const struct timespec zero = { 0 };

	if (call_number(t) == SYS_poll)
		set_argument(t, 2, 0);
	else
		set_argument(t, call_number(t) == SYS_ppoll ? 2 : 4, thread_lend(t, &zero, sizeof zero));
}

static void try_lock(struct thread *t, enum wakeup why)
{
	const struct user_regs_struct before = t->regs;
	long result;

	if (call_number(t) == SYS_flock && (int_argument(t, 1) & (LOCK_NB | LOCK_UN)) != 0)
		return;
	set_argument(t, 1, call_number(t) == SYS_flock ? argument(t, 1) | LOCK_NB : F_SETLK);
	result = thread_run_call(t);
	if (result != -EAGAIN && result != -EACCES)
		return;
	thread_repeat_call(t, &before);
	thread_wait_until(t, now() + LOCK_RETRY_NS);
}

static void skip_yield(struct thread *t, enum wakeup why)
{
	thread_skip_call(t, 0);
}

const struct call wait_calls[] = {
	CALL(futex, arrive_at_futex, perform_futex),
	CALL(epoll_wait, begin_epoll, end_epoll),
	CALL(epoll_pwait, begin_epoll, end_epoll),
	CALL(poll, begin_poll, end_poll),
	CALL(ppoll, begin_poll, end_poll),
	CALL(pselect6, begin_select, end_poll), /* the C library's select() uses it, too */
	CALL(flock, NULL, try_lock),
	CALL(fcntl, NULL, try_lock), /* only F_SETLKW */
	CALL(sched_yield, NULL, skip_yield),
	END_OF_CALLS,
};
