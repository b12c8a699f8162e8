/* name_service.c - a preloaded resolver for the names that end with ".roost.test". The file $ROOST_TEST_DNS has the
 * milliseconds that a lookup takes, a blank, and the answer: an address, "down" or "unknown". */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <netdb.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

int getaddrinfo(const char *name, const char *service, const struct addrinfo *hints, struct addrinfo **found_r)
{
	__typeof__(getaddrinfo) *resolve = dlsym(RTLD_NEXT, "getaddrinfo");
	char line[100], *answer;
	FILE *f;

	if (name == NULL || strstr(name, ".roost.test") == NULL ||
	    (hints != NULL && (hints->ai_flags & AI_NUMERICHOST) != 0))
		return resolve(name, service, hints, found_r);
	f = fopen(getenv("ROOST_TEST_DNS"), "re");
	if (f == NULL || fgets(line, sizeof(line), f) == NULL)
		abort();
	(void)fclose(f);
	(void)poll(NULL, 0, (int)strtol(line, &answer, 10));
	if (strcmp(answer, " down") == 0)
		return EAI_AGAIN;
	return strcmp(answer, " unknown") == 0 ? EAI_NONAME : resolve(answer + 1, service, hints, found_r);
}
