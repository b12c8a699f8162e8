/* schedule.h - chooses the thread that runs next, and advances the virtual clock.
 *
 * A step lets one thread run from one traced call to its next. The seed chooses among the threads that can continue.
 * Each step takes STEP_NS, and when no thread can continue, the clock jumps to the next deadline. */
#ifndef ROOST_SCHEDULER_SCHEDULE_H
#define ROOST_SCHEDULER_SCHEDULE_H

#include "world.h"

#define BEGIN_NS (BOOT_NS + 100 * MS)

void schedule_set_seed(uint64_t seed);

/* Resets the random numbers, the process ids and the trace, and moves the clock to BEGIN_NS. */
void schedule_begin(void);

/* Returns the command's exit code, or EXIT_HUNG if it can never end or has not ended after LIMIT_NS of virtual time. */
int schedule_run(uint64_t limit_ns);
/* Raises that limit by NS. */
void schedule_extend(uint64_t ns);

#endif
