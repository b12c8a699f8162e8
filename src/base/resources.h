/* resources.h - the cores, memory and file descriptors that this process may use. Any thread. */
#ifndef ROOST_BASE_RESOURCES_H
#define ROOST_BASE_RESOURCES_H

#include <stdint.h>

/* The cores of the affinity mask, or the cgroup's quota if that is less. At least 1. It is determined once. */
unsigned resources_cores(void);
/* The host's memory in bytes, or the cgroup's limit if that is less. It is determined once. */
uint64_t resources_memory(void);
/* Raises the soft limit of descriptors to the hard one, and returns the limit. */
uint64_t resources_claim_descriptors(void);

struct cgroup_limits {
	uint64_t cores, memory; /* UINT64_MAX: there is no limit. A part of a core counts as one */
};

/* The lowest limits of a process's cgroups and their ancestors, in version 1 or 2. MEMBERSHIP is a file like
 * /proc/self/cgroup, and TOP is a directory like /sys/fs/cgroup. A file that cannot be read sets no limit. */
struct cgroup_limits resources_of_cgroups(const char *membership, const char *top);

#endif
