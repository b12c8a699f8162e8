/* monitoring.c - what every role tells monitoring systems: who it is, its process, its log and its events. */
#include "role_private.h"

#include <dirent.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <unistd.h>

#include "alloc.h"
#include "clock.h"
#include "events.h"
#include "file.h"
#include "kv.h"
#include "log.h"
#include "metric.h"
#include "version.h"
#include "words.h"

#define STAT_MAJOR_FAULTS 12 /* the field in /proc/PID/stat */

/* Set before the admin port has threads. */
static struct {
	const struct config *config;
	struct event_origin origin;
	int64_t started_s;
} monitored;

static void add_memory_metrics(struct buffer *to)
{
	static const char *const names[] = { "process_virtual_memory_bytes", "process_resident_memory_bytes" };
	struct buffer text = { 0 };
	int error;

	if (file_read_all("/proc/self/statm", 4096, &text, &error, NULL)) {
		struct bytes rest = buffer_bytes(&text), word;
		uint64_t pages;

		for (size_t i = 0; i < 2 && words_next(&rest, &word) && bytes_to_u64(word, UINT64_MAX, &pages); i++)
			metric_add(to, names[i], pages * (uint64_t)sysconf(_SC_PAGESIZE));
	}
	buffer_fini(&text);
}

/* 0: unknown. */
static uint64_t open_descriptors(void)
{
	uint64_t count = 0;
	struct stat is;
	DIR *dir;

	/* Newer kernels tell the number without listing them all. */
	if (stat("/proc/self/fd", &is) == 0 && is.st_size > 0)
		return (uint64_t)is.st_size;
	if ((dir = opendir("/proc/self/fd")) == NULL)
		return 0;
	for (const struct dirent *e; (e = readdir(dir)) != NULL;)
		count += e->d_name[0] != '.';
	(void)closedir(dir);
	return count;
}

/* The major page faults of the thread TID, if it is an event loop or a writer. */
static uint64_t faults_of_loop(const char *tid)
{
	char *path = must_printf("/proc/self/task/%s/stat", tid);
	struct buffer text = { 0 };
	uint64_t faults = 0;
	int error;

	if (file_read_all(path, 4096, &text, &error, NULL)) {
		struct bytes rest = bytes_from(buffer_bytes(&text), bytes_find(buffer_bytes(&text), '(')), word;
		const bool is_loop = bytes_starts(rest, BYTES_LIT("(loop-")) ||
		                     bytes_starts(rest, BYTES_LIT("(writer)"));

		for (size_t field = 2; is_loop && words_next(&rest, &word); field++) {
			if (field == STAT_MAJOR_FAULTS)
				(void)bytes_to_u64(word, UINT64_MAX, &faults);
		}
	}
	buffer_fini(&text);
	free(path);
	return faults;
}

static void add_loop_faults(struct buffer *to)
{
	DIR *dir = opendir("/proc/self/task");
	uint64_t faults = 0;

	if (dir == NULL)
		return;
	for (const struct dirent *e; (e = readdir(dir)) != NULL;)
		faults += e->d_name[0] != '.' ? faults_of_loop(e->d_name) : 0;
	(void)closedir(dir);
	metric_add(to, "roost_loop_disk_waits_total", faults);
}

/* Under the names that Prometheus's own libraries use. What the system does not tell is left out. */
static void add_process_metrics(struct buffer *to)
{
	uint64_t descriptors = open_descriptors();
	struct timespec cpu;
	struct rlimit limit;

	if (clock_gettime(CLOCK_PROCESS_CPUTIME_ID, &cpu) == 0)
		buffer_addf(to, "process_cpu_seconds_total %lld.%03ld\n", (long long)cpu.tv_sec, cpu.tv_nsec / 1000000);
	if (descriptors > 0)
		metric_add(to, "process_open_fds", descriptors);
	if (getrlimit(RLIMIT_NOFILE, &limit) == 0)
		metric_add(to, "process_max_fds", limit.rlim_cur);
	metric_add(to, "process_start_time_seconds", (uint64_t)monitored.started_s);
	add_memory_metrics(to);
	add_loop_faults(to);
}

void monitoring_finish_metrics(struct buffer *page)
{
	const struct event_origin *o = &monitored.origin;
	const struct metric_label labels[] = { { "server", o->server }, { "member", o->member } };

	buffer_addf(page, "roost_build_info{version=\"%s\",role=\"%s\"} 1\n", roost_version, o->role);
	metric_add(page, "roost_log_errors_total", log_count(LOG_ERROR));
	metric_add(page, "roost_log_warnings_total", log_count(LOG_WARNING));
	metric_add(page, "roost_records_read_total", kv_total_reads());
	add_process_metrics(page);
	events_metrics(page);
	metric_page(page, labels, config_switch(monitored.config, "metrics_labels") ? 2 : 0);
}

void monitoring_start(const struct role *r, const char *identity)
{
	monitored.config = r->config;
	monitored.started_s = clock_wall_s();
	monitored.origin = (struct event_origin){ .role = r->class->name,
		                                  .member = identity != NULL ? identity : r->class->name };
	if (strcmp(r->class->name, "backend") == 0)
		monitored.origin.server = config_string(r->config, "servername");
	events_start(r->config, monitored.origin);
}
