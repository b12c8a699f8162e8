/* main.c - runs a command and all its descendants one thread at a time, in virtual time.
 *
 * The same executables, arguments, seed and faults give the same run, whatever else the machine does. The programs are
 * unchanged: a seccomp filter stops each thread before the system calls that matter (calls.h), and ptrace holds it
 * there until the schedule (schedule.h) chooses it. tests/schedule is the command that people use.
 *
 * This works on Linux 5.6 or later, on x86-64. */
#include "faults.h"
#include "processes.h"
#include "sandbox.h"
#include "schedule.h"

#include <fcntl.h>
#include <getopt.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <unistd.h>

#define USAGE \
	"usage: scheduler [--seed N] [--fault FAULT]... [--limit SECONDS] [--slot N] [--trace FILE] [--report FILE] " \
	"[--keep DIRECTORY] -- COMMAND..."
#define DEFAULT_LIMIT_S 7200
#define COMMAND_PID 100

struct options {
	uint64_t seed, limit_s;
	int slot;
	FILE *report;
	int keep; /* a directory, or -1 */
};

static uint64_t parse_number(const char *text)
{
	char *end;
	const uint64_t number = strtoull(text, &end, 10);

	if (*text == '\0' || *end != '\0' || number > UINT32_MAX)
		die(EXIT_USAGE, "\"%s\" is not a number from 0 to %u", text, UINT32_MAX);
	return number;
}

static FILE *create_output(const char *path)
{
	FILE *out = fopen(path, "we");

	if (out == NULL)
		die(EXIT_USAGE, "cannot create %s:", path);
	return out;
}

static int open_directory(const char *path)
{
	const int fd = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);

	if (fd < 0)
		die(EXIT_USAGE, "cannot open %s:", path);
	return fd;
}

static struct options parse_options(int argc, char **argv)
{
	static const struct option known[] = {
		{ "seed", required_argument, NULL, 's' },  { "fault", required_argument, NULL, 'f' },
		{ "limit", required_argument, NULL, 'l' }, { "slot", required_argument, NULL, 'p' },
		{ "trace", required_argument, NULL, 't' }, { "report", required_argument, NULL, 'r' },
		{ "keep", required_argument, NULL, 'k' },  { NULL, 0, NULL, 0 },
	};
	struct options o = { .seed = 1, .limit_s = DEFAULT_LIMIT_S, .slot = -1, .keep = -1 };
	const char *problem;

	for (int c; (c = getopt_long(argc, argv, "+", known, NULL)) != -1;) {
		if (c == 's')
			o.seed = parse_number(optarg);
		else if (c == 'l')
			o.limit_s = parse_number(optarg);
		else if (c == 'p')
			o.slot = (int)(parse_number(optarg) % INT_MAX);
		else if (c == 't')
			trace = create_output(optarg);
		else if (c == 'r')
			o.report = create_output(optarg);
		else if (c == 'k')
			o.keep = open_directory(optarg);
		else if (c != 'f')
			die(EXIT_USAGE, USAGE);
		else if ((problem = faults_add(optarg)) != NULL)
			die(EXIT_USAGE, "\"%s\" is not a fault: %s", optarg, problem);
	}
	if (optind == argc)
		die(EXIT_USAGE, USAGE);
	return o;
}

/* The library is next to this program. */
static void set_environment(void)
{
	char program[PATH_MAX] = "", library[PATH_MAX + 32];

	if (readlink("/proc/self/exe", program, sizeof program - 1) < 0)
		die(EXIT_BROKEN, "cannot find the scheduler's own file:");
	snprintf(library, sizeof library, "%s-preload.so", program);
	setenv("LD_PRELOAD", library, true);
	setenv("TMPDIR", SANDBOX_TMPDIR, true);
	setenv("ROOST_SCHEDULED", "1", true);
}

/* The scheduler holds a copy of every descriptor for which a thread waits. */
static void allow_many_descriptors(void)
{
	struct rlimit limit;

	if (getrlimit(RLIMIT_NOFILE, &limit) == 0) {
		limit.rlim_cur = limit.rlim_max;
		setrlimit(RLIMIT_NOFILE, &limit);
	}
}

static uint64_t processor_ms(int who)
{
	struct rusage usage;

	getrusage(who, &usage);
	return (uint64_t)((usage.ru_utime.tv_sec + usage.ru_stime.tv_sec) * 1000 +
	                  (usage.ru_utime.tv_usec + usage.ru_stime.tv_usec) / 1000);
}

int main(int argc, char **argv)
{
	const struct options o = parse_options(argc, argv);
	int code;

	sandbox_enter(o.slot);
	set_environment();
	faults_start();
	schedule_set_seed(o.seed);
	sandbox_set_next_pid(COMMAND_PID);
	processes_start(argv + optind);
	allow_many_descriptors();
	code = schedule_run(o.limit_s * SECOND);
	processes_kill_all();
	if (o.report != NULL) {
		counter("virtual_ms")->value = (now() - earlier(now(), BEGIN_NS)) / MS;
		counter("processor_ms")->value = processor_ms(RUSAGE_SELF) + processor_ms(RUSAGE_CHILDREN);
		counters_write(o.report);
	}
	if (fflush(NULL) != 0)
		die(EXIT_BROKEN, "cannot write the trace or the report:");
	if (o.keep >= 0 && code != 0)
		sandbox_keep_files(o.keep);
	return code;
}
