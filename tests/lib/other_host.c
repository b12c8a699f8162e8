/* other_host.c - a preloaded library that imitates another host. HOST_MEMINFO names a file that replaces /proc/meminfo,
 * and HOST_PAGE_SIZE is the size of a page for LMDB. */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

long sysconf(int name)
{
	long (*next)(int) = dlsym(RTLD_NEXT, "sysconf");
	const char *size = getenv("HOST_PAGE_SIZE");
	Dl_info caller;

	if (name == _SC_PAGESIZE && size != NULL && dladdr(__builtin_return_address(0), &caller) != 0 &&
	    strstr(caller.dli_fname, "liblmdb") != NULL)
		return strtol(size, NULL, 10);
	return next(name);
}

int open64(const char *path, int flags, unsigned mode)
{
	int (*next)(const char *, int, ...) = dlsym(RTLD_NEXT, "open64");
	const char *meminfo = getenv("HOST_MEMINFO");

	return next(meminfo != NULL && strcmp(path, "/proc/meminfo") == 0 ? meminfo : path, flags, mode);
}
