/* resources.c - reads the limits of this process from the kernel. */
#include "resources.h"

#include <pthread.h>
#include <sched.h>
#include <sys/param.h>
#include <sys/resource.h>
#include <unistd.h>

#include "arena.h"
#include "file.h"
#include "words.h"

#define MAX_KERNEL_FILE 65536
#define MAX_PROCESSORS 8192

static struct cgroup_limits usable_resources;
static pthread_once_t resources_once = PTHREAD_ONCE_INIT;

/* The word at INDEX in the first line of DIR/NAME. UINT64_MAX: it is no positive number, like "max" and "-1". */
static uint64_t read_kernel_number(struct arena *a, const char *dir, const char *name, unsigned index)
{
	struct buffer text = { 0 };
	struct bytes rest, line, word = BYTES_NONE;
	uint64_t number;

	(void)file_read_all(arena_printf(a, "%s/%s", dir, name), MAX_KERNEL_FILE, &text, NULL, NULL);
	rest = buffer_bytes(&text);
	line = bytes_cut(&rest, '\n');
	for (unsigned i = 0; i <= index; i++)
		(void)words_next(&line, &word);
	if (!bytes_to_u64(word, INT64_MAX, &number) || number == 0)
		number = UINT64_MAX;
	buffer_fini(&text);
	return number;
}

static void apply_cpu_quota(struct cgroup_limits *l, uint64_t quota, uint64_t period)
{
	if (quota != UINT64_MAX && period != UINT64_MAX)
		l->cores = MIN(l->cores, howmany(quota, period));
}

static void apply_cgroup(struct cgroup_limits *l, struct arena *a, const char *dir)
{
	static const char *const memory_files[] = { "memory.max", "memory.high", "memory.limit_in_bytes" };

	for (size_t i = 0; i < sizeof(memory_files) / sizeof(memory_files[0]); i++) {
		const uint64_t limit = read_kernel_number(a, dir, memory_files[i], 0);

		l->memory = MIN(l->memory, limit);
	}
	apply_cpu_quota(l, read_kernel_number(a, dir, "cpu.max", 0), read_kernel_number(a, dir, "cpu.max", 1));
	apply_cpu_quota(l, read_kernel_number(a, dir, "cpu.cfs_quota_us", 0),
	                read_kernel_number(a, dir, "cpu.cfs_period_us", 0));
}

/* A container may have its own group mounted at the top, while PATH is the one on its host. */
static void apply_hierarchy(struct cgroup_limits *l, const char *top, struct bytes controller, struct bytes path)
{
	struct arena a = { 0 };
	const char *dir = arena_printf(&a, "%s/%s", top, arena_str(&a, controller));

	do {
		dir = arena_printf(&a, "%s/%s", dir, arena_str(&a, bytes_cut(&path, '/')));
		apply_cgroup(l, &a, dir);
	} while (path.n > 0);
	arena_fini(&a);
}

/* Each line is ID:CONTROLLERS:PATH. That of version 2 has no controllers. */
struct cgroup_limits resources_of_cgroups(const char *membership, const char *top)
{
	struct cgroup_limits l = { UINT64_MAX, UINT64_MAX };
	struct buffer text = { 0 };

	(void)file_read_all(membership, MAX_KERNEL_FILE, &text, NULL, NULL);
	for (struct bytes rest = buffer_bytes(&text); rest.n > 0;) {
		struct bytes line = bytes_cut(&rest, '\n'), controllers;

		(void)bytes_cut(&line, ':');
		controllers = bytes_cut(&line, ':');
		do {
			const struct bytes name = bytes_cut(&controllers, ',');

			if (name.n == 0 || bytes_equal_str(name, "cpu") || bytes_equal_str(name, "memory"))
				apply_hierarchy(&l, top, name, line);
		} while (controllers.n > 0);
	}
	buffer_fini(&text);
	return l;
}

static uint64_t count_allowed_cores(void)
{
	cpu_set_t set[MAX_PROCESSORS / CPU_SETSIZE];
	const long count = sched_getaffinity(0, sizeof(set), set) == 0 ? CPU_COUNT_S(sizeof(set), set)
	                                                               : sysconf(_SC_NPROCESSORS_ONLN);

	return (uint64_t)MAX(count, 1);
}

/* LXC shows a container's limit only in /proc/meminfo. */
static uint64_t read_host_memory(void)
{
	struct arena a = { 0 };
	const uint64_t kb = read_kernel_number(&a, "/proc", "meminfo", 1);

	arena_fini(&a);
	return kb != UINT64_MAX ? kb * 1024 : (uint64_t)sysconf(_SC_PHYS_PAGES) * (uint64_t)sysconf(_SC_PAGESIZE);
}

static void find_resources(void)
{
	const struct cgroup_limits l = resources_of_cgroups("/proc/self/cgroup", "/sys/fs/cgroup");
	const uint64_t cores = count_allowed_cores(), memory = read_host_memory();

	usable_resources = (struct cgroup_limits){ MIN(l.cores, cores), MIN(l.memory, memory) };
}

unsigned resources_cores(void)
{
	(void)pthread_once(&resources_once, find_resources);
	return (unsigned)usable_resources.cores;
}

uint64_t resources_memory(void)
{
	(void)pthread_once(&resources_once, find_resources);
	return usable_resources.memory;
}

uint64_t resources_claim_descriptors(void)
{
	struct rlimit l;

	if (getrlimit(RLIMIT_NOFILE, &l) != 0)
		return UINT64_MAX;
	if (l.rlim_cur < l.rlim_max && setrlimit(RLIMIT_NOFILE, &(struct rlimit){ l.rlim_max, l.rlim_max }) == 0)
		return l.rlim_max;
	return l.rlim_cur;
}
