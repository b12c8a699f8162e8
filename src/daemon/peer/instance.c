/* instance.c - the process's random id, and where it runs. */
#include "instance.h"

#include <assert.h>
#include <pthread.h>
#include <stdio.h>
#include <sys/random.h>
#include <unistd.h>

#include "ending.h"
#include "option_words.h"

static pthread_once_t once = PTHREAD_ONCE_INIT;
static char id[17];

static void choose(void)
{
	uint64_t random;
	ssize_t n;

	if (id[0] != '\0')
		return;
	n = getrandom(&random, sizeof(random), 0);

	/* As many bytes as these come whole, once the system has any (getrandom(2)). */
	assert(n == (ssize_t)sizeof(random));
	(void)snprintf(id, sizeof(id), "%016llx", (unsigned long long)random);
}

void instance_continue(const char *of)
{
	(void)snprintf(id, sizeof(id), "%s", of);
}

const char *instance_id(void)
{
	(void)pthread_once(&once, choose);
	return id;
}

void instance_words(const struct config *c, struct buffer *to)
{
	char host[256] = "", pid[24];

	(void)gethostname(host, sizeof(host) - 1);
	(void)snprintf(pid, sizeof(pid), "%ld", (long)getpid());
	option_words_add(to, "instance", bytes_of(instance_id()));
	option_words_add(to, "host", bytes_of(host));
	option_words_add(to, "pid", bytes_of(pid));
	if (config_switch(c, "restrict_backends"))
		option_words_add(to, "wall", BYTES_LIT("1"));
}

void instance_end_if_taken(struct bytes text)
{
	const struct bytes mark = BYTES_LIT("[XTAKEN] ");
	struct fault why;

	if (!bytes_starts(text, mark))
		return;
	(void)fault_set(&why, FAULT_TAKEN, "%.*s", BYTES_FMT(bytes_from(text, mark.n)));
	ending_begin(&why);
}
