/* world.h - the virtual clock, the seeded random numbers, and the report of a run. */
#ifndef ROOST_SCHEDULER_WORLD_H
#define ROOST_SCHEDULER_WORLD_H

#include "shared.h"

#include <stddef.h>
#include <stdio.h>
#include <time.h>

#define NEVER UINT64_MAX
#define COUNT_OF(array) (sizeof(array) / sizeof *(array))

/* The scheduler's own exit codes. Any other is the command's. */
enum { EXIT_USAGE = 64, EXIT_BROKEN = 70, EXIT_HUNG = 71, EXIT_NOT_PERMITTED = 77 };

extern struct shared *shared;
extern FILE *trace; /* NULL unless a trace was requested */

static inline uint64_t now(void)
{
	return shared->now_ns;
}
static inline uint64_t later(uint64_t a, uint64_t b)
{
	return a > b ? a : b;
}

static inline uint64_t earlier(uint64_t a, uint64_t b)
{
	return a < b ? a : b;
}

struct timespec to_timespec(uint64_t ns);
double elapsed_s(void);

/* Prints the message, with errno's text if the format ends in a colon, and ends the run. */
[[noreturn]] void die(int code, const char *format, ...) __attribute__((format(printf, 2, 3)));
void *must_realloc(void *p, size_t size);

/* Decisions and the processes' random bytes are separate streams. */
void random_start(uint64_t seed);
uint64_t random_below(uint64_t bound);
bool random_one_in(uint64_t n);
void random_bytes(void *buffer, size_t size);

/* A number that depends only on the seed, TEXT and SALT. */
uint64_t random_for(const char *text, uint64_t salt);

uint64_t checksum(const void *data, size_t size);

/* A named figure of the report. It is created at its first use, and its address and name stay valid. */
struct counter {
	struct counter *next;
	uint64_t value;
	char name[];
};

struct counter *counter(const char *format, ...) __attribute__((format(printf, 1, 2)));

/* Writes "NAME VALUE" for each counter that is not 0. */
void counters_write(FILE *out);

#endif
