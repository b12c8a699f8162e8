/* cpu_time.h - the processor time that all threads of this process have used. Any thread. */
#ifndef ROOST_BASE_CPU_TIME_H
#define ROOST_BASE_CPU_TIME_H

#include <stdint.h>

uint64_t cpu_time_ms(void);

#endif
