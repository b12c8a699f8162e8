/* thread.c - see thread.h. A new thread sets its own name, because a detached one may have ended by the time
 * pthread_create() returns. */
#include "thread.h"

#include <dirent.h>
#include <sched.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/resource.h>
#include <sys/syscall.h>
#include <unistd.h>
#include <time.h>

#include "alloc.h"
#include "heap_anchor.h"

#define MIN_STACK_SIZE ((size_t)8 << 20)

#define URGENT_NICE (-10)
#define BULK_NICE_INCREMENT 5 /* added to the main thread's value */
#define GREEDY_NICE_INCREMENT 19
#define YIELDING_SLICE_NS 3100000 /* just above the kernel's largest default */
#define IDLE_NICE 15
#define IOPRIO_DEFAULT 0
#define IOPRIO_IDLE (3 << 13)
#define IOPRIO_WHO_PROCESS 1

static atomic_bool has_abandoned;
static atomic_bool is_hurrying;

struct thread_launch {
	char name[16];
	void *(*run)(void *arg);
	void *arg;
};

static void *launch_thread(void *arg)
{
	const struct thread_launch launch = *(struct thread_launch *)arg;
	struct heap_anchor anchor;
	void *result;

	free(arg);
	(void)pthread_setname_np(pthread_self(), launch.name);
	heap_anchor_init(&anchor);
	result = launch.run(launch.arg);
	heap_anchor_fini(&anchor);
	return result;
}

/* A blocked fault signal would end the process before its handler can report the damaged file or the command that was
 * running. */
static void block_process_signals(sigset_t *previous_r)
{
	static const int faults[] = { SIGABRT, SIGBUS, SIGFPE, SIGILL, SIGSEGV };
	sigset_t blocked;

	(void)sigfillset(&blocked);
	for (size_t i = 0; i < sizeof(faults) / sizeof(faults[0]); i++)
		(void)sigdelset(&blocked, faults[i]);
	(void)pthread_sigmask(SIG_SETMASK, &blocked, previous_r);
}

bool thread_start(pthread_t *thread_r, const char *name, void *(*run)(void *arg), void *arg, struct fault *why)
{
	struct thread_launch *launch = must_alloc(sizeof(*launch));
	pthread_attr_t attributes;
	pthread_t detached;
	size_t stack_size = 0;
	sigset_t mask;
	int error;

	*launch = (struct thread_launch){ .run = run, .arg = arg };
	(void)snprintf(launch->name, sizeof(launch->name), "%s", name);
	(void)pthread_attr_init(&attributes);
	(void)pthread_attr_getstacksize(&attributes, &stack_size);
	if (stack_size < MIN_STACK_SIZE)
		(void)pthread_attr_setstacksize(&attributes, MIN_STACK_SIZE);
	if (thread_r == NULL)
		(void)pthread_attr_setdetachstate(&attributes, PTHREAD_CREATE_DETACHED);
	block_process_signals(&mask); /* the new thread inherits the mask */
	error = pthread_create(thread_r != NULL ? thread_r : &detached, &attributes, launch_thread, launch);
	(void)pthread_sigmask(SIG_SETMASK, &mask, NULL);
	(void)pthread_attr_destroy(&attributes);
	if (error == 0)
		return true;
	free(launch);
	return fault_errno(why, FAULT_OPERATOR, error, "cannot start the thread \"%s\"", name);
}

void thread_set_name(const char *name)
{
	(void)pthread_setname_np(pthread_self(), name);
}

void thread_sleep_us(uint64_t us)
{
	(void)nanosleep(&(const struct timespec){ (time_t)(us / 1000000), (long)(us % 1000000) * 1000 }, NULL);
}

void thread_abandon(pthread_t thread)
{
	has_abandoned = true;
	(void)pthread_detach(thread);
}

void thread_exit_if_abandoned(int status)
{
	if (!has_abandoned)
		return;
	(void)fflush(stdout);
	_exit(status);
}

/* Whatever its nice value is, a thread may finish its time slice before one that wakes up can run. Since Linux 6.12 it
 * is preempted if its slice is the longer one. Earlier kernels ignore the slice. */
static void lower_own_priority(int increment)
{
	struct {
		uint32_t size, policy;
		uint64_t flags;
		int32_t nice;
		uint32_t priority;
		uint64_t runtime, deadline, period;
	} attributes = { .size = sizeof(attributes),
		         .policy = SCHED_OTHER,
		         .nice = getpriority(PRIO_PROCESS, (id_t)getpid()) + increment,
		         .runtime = YIELDING_SLICE_NS };

	if (syscall(SYS_sched_setattr, 0, &attributes, 0) != 0)
		(void)setpriority(PRIO_PROCESS, (id_t)gettid(), attributes.nice);
}

void thread_set_priority(enum thread_priority priority)
{
	const id_t self = (id_t)gettid();

	if (priority != THREAD_URGENT && is_hurrying)
		return;
	switch (priority) {
	case THREAD_URGENT:
		(void)setpriority(PRIO_PROCESS, self, URGENT_NICE);
		break;
	case THREAD_BULK:
		lower_own_priority(BULK_NICE_INCREMENT);
		break;
	case THREAD_GREEDY:
		lower_own_priority(GREEDY_NICE_INCREMENT);
		break;
	case THREAD_IDLE:
		(void)setpriority(PRIO_PROCESS, self, IDLE_NICE);
		(void)syscall(SYS_ioprio_set, IOPRIO_WHO_PROCESS, 0, IOPRIO_IDLE);
		break;
	}
}

void thread_hurry_all(void)
{
	const int normal = getpriority(PRIO_PROCESS, (id_t)getpid());
	DIR *threads = opendir("/proc/self/task");

	is_hurrying = true;
	if (threads == NULL)
		return;
	for (const struct dirent *entry; (entry = readdir(threads)) != NULL;) {
		const id_t thread = (id_t)strtoul(entry->d_name, NULL, 10);

		if (thread == 0 || getpriority(PRIO_PROCESS, thread) <= normal)
			continue;
		(void)setpriority(PRIO_PROCESS, thread, normal);
		(void)syscall(SYS_ioprio_set, IOPRIO_WHO_PROCESS, thread, IOPRIO_DEFAULT);
	}
	(void)closedir(threads);
}

void thread_cond_init(pthread_cond_t *cond)
{
	pthread_condattr_t monotonic;

	(void)pthread_condattr_init(&monotonic);
	(void)pthread_condattr_setclock(&monotonic, CLOCK_MONOTONIC);
	(void)pthread_cond_init(cond, &monotonic);
	(void)pthread_condattr_destroy(&monotonic);
}
