/* descriptors.c - the system always assigns the lowest free number, so the reserve is simply the highest numbers and
 * nothing has to be counted. */
#include "descriptors.h"

#include <fcntl.h>
#include <sys/resource.h>
#include <unistd.h>

#define MAX_RESERVE 512
#define NEARLY_EXHAUSTED 4

uint64_t descriptors_capacity(enum descriptor_use use)
{
	struct rlimit limit;
	uint64_t reserve;

	if (getrlimit(RLIMIT_NOFILE, &limit) != 0)
		return UINT64_MAX;
	reserve = limit.rlim_cur / 8 < MAX_RESERVE ? limit.rlim_cur / 8 : MAX_RESERVE;
	return limit.rlim_cur - (use == DESCRIPTOR_FOR_USER ? 2 * reserve : reserve);
}

bool descriptor_is_reserved(int fd, enum descriptor_use use)
{
	return (uint64_t)fd >= descriptors_capacity(use);
}

bool descriptors_are_exhausted(enum descriptor_use use)
{
	const int fd = open("/", O_PATH | O_CLOEXEC);

	if (fd >= 0)
		(void)close(fd);
	return fd < 0 || (uint64_t)fd + NEARLY_EXHAUSTED >= descriptors_capacity(use);
}
