/* tracee.h - the traced processes and threads, and access to a stopped thread's memory and system call. */
#ifndef ROOST_SCHEDULER_TRACEE_H
#define ROOST_SCHEDULER_TRACEE_H

#include "world.h"

#include <poll.h>
#include <sys/stat.h>
#include <sys/types.h>
#include <sys/user.h>

#define MAX_THREADS 4096

struct process {
	pid_t id;
	int pidfd;
	size_t thread_count;
	char name[64];   /* "backend:backenda1", "command:user", "test" or a program's name */
	bool is_product; /* only Roost's own processes are delayed or crashed */
	bool is_frozen;  /* by SIGSTOP */
	bool is_exiting;
	uint64_t alarm_ns, alarm_interval_ns;
	uint64_t used_ns;
	pid_t vfork_parent; /* the thread that continues when this process executes a program or ends */
};

/* What a stopped thread waits for. It may continue when any of these has happened. */
struct wait {
	bool is_active;
	bool is_woken;
	uint64_t deadline_ns;
	struct pollfd *fds; /* the scheduler's copies of the descriptors; poll() fills in revents */
	size_t fd_count;
	uint64_t signals; /* blocked signals that end the wait, too */
	bool ends_with_any_exit;
	uint64_t futex, futex_ticket; /* the address of a private futex, or SHARED_FUTEX; 0: none */
	bool has_been_delayed;
};

struct thread {
	pid_t id;
	struct process *process;
	char label[96];  /* PROCESS/THREAD */
	uint64_t faults; /* a bit for each fault that selects this thread */
	struct counter *steps;

	const struct call *call; /* the thread is stopped before this call; NULL: elsewhere */
	struct user_regs_struct regs;
	int file; /* the scheduler's copy of the call's descriptor, or -1 */
	struct stat file_status;

	struct wait wait;
	bool may_have_signal;
	bool is_held; /* by a test, or by vfork() */
	uint64_t delayed_until_ns, stalled_until_ns;
};

/* In the order of their creation. */
extern struct thread *threads[MAX_THREADS];
extern size_t thread_count;

#define EACH_THREAD(t) for (struct thread **at_ = threads, *t; at_ < threads + thread_count && (t = *at_); at_++)

/* Without a PROCESS, the thread is the first of a new one, which inherits its name from PARENT if there is one. */
struct thread *thread_add(pid_t id, struct process *process, const struct process *parent);
void thread_remove(struct thread *t);
struct thread *thread_find(pid_t id);

static inline bool thread_is_leader(const struct thread *t)
{
	return t->id == t->process->id;
}

void thread_set_name(struct thread *t, const char *name);

/* Names the process after the program that it has just executed. */
void thread_name_program(struct thread *t);

bool thread_peek(const struct thread *t, uint64_t address, void *buffer, size_t size);
bool thread_poke(const struct thread *t, uint64_t address, const void *buffer, size_t size);
void thread_peek_string(const struct thread *t, uint64_t address, char *buffer, size_t size);

/* Copies a value to unused stack of the thread, for an argument of its call. Returns the address. */
uint64_t thread_lend(const struct thread *t, const void *value, size_t size);

/* A copy of one of the thread's descriptors, which the caller closes, or -1. */
int thread_copy_fd(const struct thread *t, int fd);

/* Sets t->file and t->file_status for the call's first argument. thread_end_call() closes the copy. */
bool thread_open_file(struct thread *t);

/* The arguments of the call are counted from 0. */
uint64_t argument(const struct thread *t, int index);
static inline int int_argument(const struct thread *t, int index)
{
	return (int)argument(t, index);
}
static inline long call_number(const struct thread *t)
{
	return (long)t->regs.orig_rax;
}
void set_argument(struct thread *t, int index, uint64_t value);

/* The data of a write or send of any kind. It is valid until the next call of this function. */
size_t thread_output(const struct thread *t, const uint8_t **data_r);

/* The kernel does not run the call, which returns RESULT or -errno. */
void thread_skip_call(struct thread *t, long result);

/* Runs a call that cannot block, and returns its result or -errno. The thread stays stopped. */
long thread_run_call(struct thread *t);

/* After thread_run_call(): the thread will make the call again, with the registers BEFORE. */
void thread_repeat_call(struct thread *t, const struct user_regs_struct *before);

void thread_wait_until(struct thread *t, uint64_t deadline_ns);
void thread_wait_for_fd(struct thread *t, int fd, short events);
bool thread_has_ready_fd(const struct thread *t);
void thread_end_wait(struct thread *t);
void thread_end_call(struct thread *t);

#endif
