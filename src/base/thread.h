/* thread.h - the one place that starts threads, and sets their name, signal mask, stack and priority. */
#ifndef ROOST_BASE_THREAD_H
#define ROOST_BASE_THREAD_H

#include <pthread.h>
#include <stdint.h>

#include "fault.h"

/* Start a thread that calls RUN(ARG). Any thread.
 *
 * The new thread blocks every signal except those that its own faults raise, so signals sent to the process reach the
 * main thread. Its stack has at least 8 MiB, whatever `ulimit -s` is. It inherits the caller's priority.
 *
 * thread_r  for pthread_join(); NULL starts a detached thread
 * name      shown by ps and top; copied, and cut to 15 bytes
 *
 * Returns false, with a FAULT_OPERATOR in WHY (which may be NULL), if the system refuses. RUN is then not called. */
bool thread_start(pthread_t *thread_r, const char *name, void *(*run)(void *arg), void *arg, struct fault *why);

/* Rename the calling thread, if a library has started it. NAME has at most 15 bytes. */
void thread_set_name(const char *name);

/* Detach THREAD, which is blocked and may continue at any time. Any thread. */
void thread_abandon(pthread_t thread);
/* If a thread was abandoned, end the process with STATUS now. Call it before freeing what such a thread may use. It
 * skips the exit handlers, because they free the state of libraries. */
void thread_exit_if_abandoned(int status);

enum thread_priority {
	THREAD_URGENT, /* work with a deadline; needs CAP_SYS_NICE or RLIMIT_NICE */
	THREAD_BULK,   /* long work for one user, which yields to the event loops */
	THREAD_GREEDY, /* work for a domain that exceeds its share, which yields to that of other domains */
	THREAD_IDLE,   /* background work that nobody waits for; it also gets the disk last */
};

/* Set the priority of the calling thread, and of the threads that it starts later. If the system does not permit the
 * change, the priority stays as it is. */
void thread_set_priority(enum thread_priority priority);
/* Give all threads at least the main thread's priority from now on. A process that is about to join its threads needs
 * this, because a busy host can starve an idle one for minutes. It needs CAP_SYS_NICE or RLIMIT_NICE. Any thread. */
void thread_hurry_all(void);
/* Not on an event loop. A signal may end the pause early. */
void thread_sleep_us(uint64_t us);

/* Initializes a condition variable whose timed waits use the monotonic clock, as clock_deadline() does. */
void thread_cond_init(pthread_cond_t *cond);

#endif
