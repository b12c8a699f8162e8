/* cpu_time.c - reads the process's own clock. */
#include "cpu_time.h"

#include <time.h>

uint64_t cpu_time_ms(void)
{
	struct timespec used = { 0 };

	(void)clock_gettime(CLOCK_PROCESS_CPUTIME_ID, &used);
	return (uint64_t)used.tv_sec * 1000 + (uint64_t)used.tv_nsec / 1000000;
}
