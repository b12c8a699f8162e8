/* sandbox.c - namespaces, mounts and the loopback network. */
#include "sandbox.h"

#include "world.h"

#include <arpa/inet.h>
#include <fcntl.h>
#include <linux/rtnetlink.h>
#include <net/if.h>
#include <sched.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/mman.h>
#include <sys/mount.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#define MAX_RTO_MS 120000 /* the kernel's limit for the retransmission time-out */

/* The kernel's TCP timers run in real time. With these settings and the routes below, loopback needs none of them. */
static const char *const tcp_settings[][2] = {
	{ "tcp_max_tw_buckets", "0" },          { "tcp_autocorking", "0" },
	{ "tcp_moderate_rcvbuf", "0" },         { "tcp_congestion_control", "reno" },
	{ "tcp_slow_start_after_idle", "0" },   { "tcp_no_metrics_save", "1" },
	{ "tcp_rmem", "4096 2097152 2097152" }, { "tcp_wmem", "4096 1048576 1048576" },
	{ "tcp_early_retrans", "0" },           { "tcp_timestamps", "0" },
};

static void write_setting(const char *path, const char *value)
{
	const int fd = open(path, O_WRONLY | O_CLOEXEC);

	if (fd < 0 || write(fd, value, strlen(value)) < 0)
		die(EXIT_NOT_PERMITTED, "cannot write %s:", path);
	close(fd);
}

static void map_own_id(const char *path, unsigned id)
{
	char line[64];

	snprintf(line, sizeof line, "%u %u 1", id, id);
	write_setting(path, line);
}

static void create_namespaces(void)
{
	const int flags = CLONE_NEWPID | CLONE_NEWNS | CLONE_NEWNET | CLONE_NEWUTS | CLONE_NEWIPC;
	const uid_t uid = geteuid();
	const gid_t gid = getegid();

	if (unshare(uid == 0 ? flags : flags | CLONE_NEWUSER) != 0)
		die(EXIT_NOT_PERMITTED, "cannot create namespaces:");
	if (uid == 0)
		return;
	write_setting("/proc/self/setgroups", "deny");
	map_own_id("/proc/self/uid_map", uid);
	map_own_id("/proc/self/gid_map", gid);
}

static void use_one_processor(int slot)
{
	size_t chosen = (size_t)sched_getcpu();
	cpu_set_t set;

	if (slot >= 0 && sched_getaffinity(0, sizeof set, &set) == 0) {
		int skip = slot % CPU_COUNT(&set);

		for (chosen = 0; !CPU_ISSET(chosen, &set) || skip-- > 0;)
			chosen++;
	}
	CPU_ZERO(&set);
	CPU_SET(chosen, &set);
	if (sched_setaffinity(0, sizeof set, &set) != 0)
		die(EXIT_NOT_PERMITTED, "cannot select a processor:");
}

static void mount_file_systems(void)
{
	const mode_t mask = umask(0);
	int fd;

	if (mount(NULL, "/", NULL, MS_REC | MS_PRIVATE, NULL) != 0 || mount("proc", "/proc", "proc", 0, NULL) != 0 ||
	    mount("tmpfs", "/dev/shm", "tmpfs", 0, "size=8g,nr_inodes=1m") != 0)
		die(EXIT_NOT_PERMITTED, "cannot mount:");
	if (mkdir(SANDBOX_TMPDIR, 01777) != 0 || mkdir(STATE_DIR, 0755) != 0 ||
	    (fd = open(SHARED_FILE, O_RDWR | O_CREAT | O_CLOEXEC, 0666)) < 0 || ftruncate(fd, sizeof *shared) != 0 ||
	    (shared = mmap(NULL, sizeof *shared, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0)) == MAP_FAILED)
		die(EXIT_BROKEN, "cannot create " SHARED_FILE ":");
	close(fd);
	umask(mask);
	shared->now_ns = BOOT_NS;
}

static void create_file(const char *path, const char *content)
{
	if (mknod(path, S_IFREG | 0644, 0) != 0)
		die(EXIT_BROKEN, "cannot create %s:", path);
	write_setting(path, content);
}

/* sysconf() counts the processors in this file. */
static void show_two_processors(void)
{
	static const char online[] = "/sys/devices/system/cpu/online", replacement[] = STATE_DIR "/processors";

	if (access(online, F_OK) != 0)
		return;
	create_file(replacement, "0-1\n");
	if (mount(replacement, online, NULL, MS_BIND, NULL) != 0)
		die(EXIT_NOT_PERMITTED, "cannot mount %s:", online);
}

struct route_attribute {
	struct rtattr header;
	uint32_t value;
};

static struct route_attribute route_attribute(unsigned short type, uint32_t value)
{
	return (struct route_attribute){ { sizeof(struct route_attribute), type }, value };
}

/* Replaces a local route by one that acknowledges immediately and has no slow start. Its time-out is as long as
 * possible, because a probe of a full window would move data at a moment that depends on the machine's load. */
static void tune_route(int netlink, uint32_t destination, unsigned char prefix_length)
{
	const struct {
		struct nlmsghdr header;
		struct rtmsg route;
		struct route_attribute attributes[3];
		struct rtattr metrics_header;
		struct route_attribute metrics[5];
	} request = {
		{ sizeof request, RTM_NEWROUTE, NLM_F_REQUEST | NLM_F_REPLACE | NLM_F_ACK, 0, 0 },
		{ AF_INET, prefix_length, 0, 0, RT_TABLE_LOCAL, RTPROT_KERNEL, RT_SCOPE_HOST, RTN_LOCAL, 0 },
		{ route_attribute(RTA_DST, htonl(destination)), route_attribute(RTA_OIF, if_nametoindex("lo")),
		  route_attribute(RTA_PREFSRC, htonl(INADDR_LOOPBACK)) },
		{ RTA_LENGTH(sizeof request.metrics), RTA_METRICS },
		{ route_attribute(RTAX_QUICKACK, 1), route_attribute(RTAX_INITCWND, 1000),
		  route_attribute(RTAX_INITRWND, 1000), route_attribute(RTAX_RTO_MIN, MAX_RTO_MS),
		  route_attribute(RTAX_LOCK, 1u << RTAX_RTO_MIN) },
	};
	struct {
		struct nlmsghdr header;
		struct nlmsgerr result;
	} answer;

	if (send(netlink, &request, sizeof request, 0) < 0 || recv(netlink, &answer, sizeof answer, 0) < 0)
		die(EXIT_NOT_PERMITTED, "cannot change a route:");
	if (answer.result.error != 0)
		die(EXIT_NOT_PERMITTED, "cannot change a route: %s", strerror(-answer.result.error));
}

static void set_up_network(void)
{
	struct ifreq loopback = { .ifr_name = "lo", .ifr_flags = IFF_UP };
	const int netlink = socket(AF_NETLINK, SOCK_RAW | SOCK_CLOEXEC, NETLINK_ROUTE);
	char path[128];

	if (ioctl(netlink, SIOCSIFFLAGS, &loopback) != 0 || sethostname("localhost", strlen("localhost")) != 0)
		die(EXIT_NOT_PERMITTED, "cannot set up the network:");
	tune_route(netlink, INADDR_LOOPBACK, 32);
	tune_route(netlink, INADDR_LOOPBACK & IN_CLASSA_NET, 8);
	close(netlink);
	for (size_t i = 0; i < COUNT_OF(tcp_settings); i++) {
		snprintf(path, sizeof path, "/proc/sys/net/ipv4/%s", tcp_settings[i][0]);
		write_setting(path, tcp_settings[i][1]);
	}
}

static int exit_code_of(pid_t child)
{
	int status;

	if (child < 0 || waitpid(child, &status, 0) < 0)
		die(EXIT_BROKEN, "cannot start a process:");
	return WIFEXITED(status) ? WEXITSTATUS(status) : EXIT_BROKEN;
}

void sandbox_enter(int slot)
{
	pid_t init;

	create_namespaces();
	if ((init = fork()) != 0)
		_exit(exit_code_of(init));
	prctl(PR_SET_PDEATHSIG, SIGKILL);
	use_one_processor(slot);
	mount_file_systems();
	show_two_processors();
	create_file(MEMORY_FILE, "25000 2500 1000 1000 0 1500 0\n");
	create_file(HOST_MEMORY_FILE, "MemTotal: 16777216 kB\n");
	set_up_network();
}

void sandbox_set_next_pid(pid_t pid)
{
	char number[16];

	snprintf(number, sizeof number, "%d", pid - 1);
	write_setting("/proc/sys/kernel/ns_last_pid", number);
}

void sandbox_keep_files(int directory)
{
	const pid_t child = fork();

	if (child == 0) {
		if (fchdir(directory) == 0)
			execlp("cp", "cp", "-r", "--sparse=always", SANDBOX_TMPDIR "/.", ".", (char *)NULL);
		_exit(127);
	}
	if (exit_code_of(child) != 0)
		fputs("scheduler: not all files of the run could be kept\n", stderr);
}
