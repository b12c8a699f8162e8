/* shared.h - the interface between the scheduler and the library that it preloads into every process. */
#ifndef ROOST_SCHEDULER_SHARED_H
#define ROOST_SCHEDULER_SHARED_H

#include <stdint.h>

#define STATE_DIR "/dev/shm/scheduler"
#define SHARED_FILE STATE_DIR "/shared"
#define MEMORY_FILE STATE_DIR "/memory" /* replaces /proc/self/statm */
#define HOST_MEMORY_FILE STATE_DIR "/meminfo"

/* The scheduler takes a write to this descriptor as a request (control.h). */
#define CONTROL_FD (-7000)

#define US UINT64_C(1000)
#define MS (1000 * US)
#define SECOND (1000 * MS)

/* The monotonic clock starts at BOOT_NS, when the wall clock shows 2027-01-11 12:00:00 UTC. */
#define BOOT_NS (1000 * SECOND)
#define WALL_OFFSET_NS (UINT64_C(1799668800) * SECOND - BOOT_NS)

/* Each reading advances the clock, so that a loop which only watches the clock ends. */
#define CLOCK_READING_NS 100

/* Only one thread runs at a time, so the fields need no lock. */
struct shared {
	volatile uint64_t now_ns;
	volatile uint64_t locks_until_switch; /* the running thread yields when this reaches 0; 0: never */
};

#endif
