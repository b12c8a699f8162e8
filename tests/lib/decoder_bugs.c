/* decoder_bugs.c - a preloaded library that gives iconv() and memcpy() bugs, which certain words trigger until the file
 * $BUGS_FIXED exists. */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <semaphore.h>
#include <signal.h>
#include <stdbool.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <time.h>
#include <unistd.h>

#define INNOCENT_WAIT_S 9

static bool triggers(const void *text, size_t size, const char *word)
{
	return memmem(text, size, word, strlen(word)) != NULL && access(getenv("BUGS_FIXED"), F_OK) != 0 &&
	       setrlimit(RLIMIT_CORE, &(struct rlimit){ 0 }) == 0;
}

static size_t overflow_stack(size_t depth)
{
	return depth == 0 ? 0 : 1 + overflow_stack(depth + 1);
}

static void misbehave(const char *text, size_t size)
{
	sem_t lock;

	if (triggers(text, size, "ABORT"))
		abort();
	if (triggers(text, size, "RECURSE"))
		(void)overflow_stack(1);
	for (volatile bool spins = triggers(text, size, "SPIN"); spins;)
		continue;
	while (triggers(text, size, "SLEEP"))
		(void)pause();
	if (triggers(text, size, "FREEZE"))
		(void)raise(SIGSTOP);
	if (triggers(text, size, "LOCK") && sem_init(&lock, 0, 0) == 0)
		(void)sem_timedwait(&lock, &(struct timespec){ .tv_sec = time(NULL) + INNOCENT_WAIT_S });
}

size_t iconv(void *converter, char **from, size_t *from_size, char **to, size_t *to_size)
{
	__typeof__(iconv) *next = dlsym(RTLD_NEXT, "iconv");

	if (from != NULL && *from != NULL)
		misbehave(*from, *from_size);
	return next(converter, from, from_size, to, to_size);
}

static bool triggers_at_end(const char *text, size_t size, const char *word)
{
	const size_t length = strlen(word);

	return size >= length && triggers(text + size - length, length, word);
}

void *memcpy(void *to, const void *from, size_t size)
{
	if (triggers_at_end(from, size, "BadName") || triggers_at_end(from, size, "BadLine\r"))
		abort();
	return memmove(to, from, size);
}
