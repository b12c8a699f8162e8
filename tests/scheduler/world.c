/* world.c - errors, random numbers and counters. */
#include "world.h"

#include <errno.h>
#include <inttypes.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>

struct shared *shared;
FILE *trace;

static uint64_t run_seed, decisions, data, data_seeded_ns;
static struct counter *counters[1024];

struct timespec to_timespec(uint64_t ns)
{
	return (struct timespec){ .tv_sec = (time_t)(ns / SECOND), .tv_nsec = (long)(ns % SECOND) };
}

double elapsed_s(void)
{
	return (double)(now() - BOOT_NS) / (double)SECOND;
}

void die(int code, const char *format, ...)
{
	const int error = errno;
	va_list arguments;

	va_start(arguments, format);
	fputs("scheduler: ", stderr);
	vfprintf(stderr, format, arguments);
	va_end(arguments);
	if (format[strlen(format) - 1] == ':')
		fprintf(stderr, " %s", strerror(error));
	fputc('\n', stderr);
	exit(code);
}

void *must_realloc(void *p, size_t size)
{
	void *larger = realloc(p, size > 0 ? size : 1);

	if (larger == NULL)
		die(EXIT_BROKEN, "out of memory");
	return larger;
}

/* SplitMix64. */
static uint64_t next_random(uint64_t *state)
{
	uint64_t z = *state += UINT64_C(0x9e3779b97f4a7c15);

	z = (z ^ (z >> 30)) * UINT64_C(0xbf58476d1ce4e5b9);
	z = (z ^ (z >> 27)) * UINT64_C(0x94d049bb133111eb);
	return z ^ (z >> 31);
}

void random_start(uint64_t seed)
{
	run_seed = next_random(&seed);
	decisions = next_random(&seed);
	data_seeded_ns = NEVER;
}

uint64_t random_below(uint64_t bound)
{
	return bound > 0 ? next_random(&decisions) % bound : 0;
}

bool random_one_in(uint64_t n)
{
	return random_below(n) == 0;
}

/* The stream starts again whenever the clock has advanced. mkstemp() sometimes asks for more bytes, depending on the
 * address of its stack, and so on the length of the clone's path. That must not shift all later bytes. */
void random_bytes(void *buffer, size_t size)
{
	if (data_seeded_ns != now()) {
		data_seeded_ns = now();
		data = random_for("bytes", now());
	}
	for (size_t at = 0; at < size; at += sizeof(uint64_t)) {
		const uint64_t word = next_random(&data);

		memcpy((char *)buffer + at, &word, earlier(sizeof word, size - at));
	}
}

uint64_t random_for(const char *text, uint64_t salt)
{
	uint64_t state = run_seed ^ checksum(text, strlen(text)) ^ next_random(&salt);

	return next_random(&state);
}

/* FNV-1a. */
uint64_t checksum(const void *bytes, size_t size)
{
	uint64_t sum = UINT64_C(0xcbf29ce484222325);

	for (size_t i = 0; i < size; i++)
		sum = (sum ^ ((const uint8_t *)bytes)[i]) * UINT64_C(0x100000001b3);
	return sum;
}

struct counter *counter(const char *format, ...)
{
	struct counter **slot;
	va_list arguments;
	char name[256];
	size_t size;

	va_start(arguments, format);
	vsnprintf(name, sizeof name, format, arguments);
	va_end(arguments);
	size = strlen(name) + 1;
	for (slot = &counters[checksum(name, size) % COUNT_OF(counters)]; *slot != NULL; slot = &(*slot)->next)
		if (strcmp((*slot)->name, name) == 0)
			return *slot;
	*slot = must_realloc(NULL, sizeof **slot + size);
	**slot = (struct counter){ .value = 0 };
	memcpy((*slot)->name, name, size);
	return *slot;
}

void counters_write(FILE *out)
{
	for (size_t i = 0; i < COUNT_OF(counters); i++)
		for (const struct counter *c = counters[i]; c != NULL; c = c->next)
			if (c->value > 0)
				fprintf(out, "%s %" PRIu64 "\n", c->name, c->value);
}
