/* cpu_time.h - the processor time that this process or one of its threads has used. Any thread. */
#ifndef ROOST_BASE_CPU_TIME_H
#define ROOST_BASE_CPU_TIME_H

#include <stdint.h>

/* Of all threads. */
uint64_t cpu_time_ms(void);
/* Of the calling thread. It costs a system call. */
uint64_t cpu_time_of_thread_ns(void);

#endif
