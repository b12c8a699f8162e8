/* calls.h - the system calls at which threads stop.
 *
 * These are the calls that wait, communicate, change a file, or return the time or random bytes. Each has a row in the
 * table of its subject. No thread may block in the kernel: it waits in front of its call, and the scheduler lets it
 * continue only when the call returns immediately. */
#ifndef ROOST_SCHEDULER_CALLS_H
#define ROOST_SCHEDULER_CALLS_H

#include "tracee.h"

#include <sys/syscall.h>

/* Why a thread continues. */
enum wakeup { WAKEUP_READY, WAKEUP_DEADLINE, WAKEUP_SIGNAL };

enum arrival {
	SWITCH,    /* other threads may run before the call */
	NO_SWITCH, /* the call is no step of the schedule: it takes no time, and is not in the trace */
};

struct call {
	long number;
	const char *name;

	/* The thread has stopped before the call. This function may begin a wait. NULL: SWITCH. */
	enum arrival (*arrive)(struct thread *t);

	/* The thread is about to continue. This function may change, skip or run the call, or end any process. It
	 * begins another wait if it has arranged to repeat the call. NULL: the call runs unchanged. */
	void (*perform)(struct thread *t, enum wakeup why);
};

#define CALL(name, arrive, perform) \
	{ \
		SYS_##name, #name, arrive, perform \
	}
#define END_OF_CALLS \
	{ \
		-1, NULL, NULL, NULL \
	}

extern const struct call clock_calls[], disk_calls[], io_calls[], network_calls[], process_calls[], wait_calls[];

enum arrival without_switch(struct thread *t);

/* In the command's process, before it executes the command. */
void calls_install_filter(void);

const struct call *call_of(const struct thread *t);

/* The time in a timespec of T, in nanoseconds. */
uint64_t peek_duration(const struct thread *t, uint64_t address);

/* Answers a read or getrandom() with seeded bytes. */
void return_random_bytes(struct thread *t, uint64_t address, size_t size);

#endif
