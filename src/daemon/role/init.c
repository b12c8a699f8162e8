/* init.c - a small init process. The kernel drops the signals for which process 1 has no handler, gives it all orphans,
 * and kills every other process when it exits. A daemon that was process 1 itself could therefore not be stopped while
 * it starts, would collect zombies, and would take its witness and its successor with it.
 *
 * Like systemd, the init process learns of a successor from MAINPID= on the socket NOTIFY_SOCKET. */
#include "init.h"

#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/signalfd.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <sys/wait.h>
#include <unistd.h>

#include "alloc.h"
#include "clock.h"
#include "role_private.h"

/* How long other processes may continue after the last daemon. A witness needs up to 2 seconds to connect. */
#define ORPHAN_GRACE_MS 3000
#define MAIN_PID "MAINPID="

struct init {
	pid_t *daemons; /* the child and its successors that still run, oldest first */
	size_t count;
	int signals, notices; /* a signalfd, and the socket */
	int status;           /* the first that was not 0 */
};

[[noreturn]] static void init_fail(const char *call)
{
	(void)fprintf(stderr, "roost: cannot run as process 1: %s: %s\n", call, strerror(errno));
	exit(1);
}

static void init_add_daemon(struct init *init, pid_t pid)
{
	init->daemons = must_realloc(init->daemons, init->count + 1, sizeof(pid));
	init->daemons[init->count++] = pid;
}

static bool init_is_daemon(const struct init *init, pid_t pid)
{
	for (size_t i = 0; i < init->count; i++) {
		if (init->daemons[i] == pid)
			return true;
	}
	return false;
}

/* The kernel chooses an abstract name, so no file is needed. NAME_R gets it in the form of NOTIFY_SOCKET. */
static int open_notice_socket(struct sockaddr_un *name_r)
{
	const int fd = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0), on = 1;
	socklen_t size = sizeof(*name_r);

	*name_r = (struct sockaddr_un){ .sun_family = AF_UNIX };
	if (fd < 0 || setsockopt(fd, SOL_SOCKET, SO_PASSCRED, &on, sizeof(on)) != 0 ||
	    bind(fd, (struct sockaddr *)name_r, sizeof(sa_family_t)) != 0 ||
	    getsockname(fd, (struct sockaddr *)name_r, &size) != 0)
		init_fail("socket");
	name_r->sun_path[0] = '@';
	return fd;
}

/* Any process can write to the socket, so the sender is checked. False: no datagram is waiting. */
static bool receive_notice(struct init *init)
{
	union {
		struct cmsghdr header;
		char room[CMSG_SPACE(sizeof(struct ucred))];
	} control = { 0 };
	char text[256] = "";
	struct iovec data = { text, sizeof(text) - 1 };
	struct msghdr m = {
		.msg_iov = &data, .msg_iovlen = 1, .msg_control = &control, .msg_controllen = sizeof(control)
	};
	struct ucred sender;
	uint64_t pid;

	if (recvmsg(init->notices, &m, 0) < 0)
		return false;
	memcpy(&sender, CMSG_DATA(&control.header), sizeof(sender));
	if (control.header.cmsg_type != SCM_CREDENTIALS || !init_is_daemon(init, sender.pid))
		return true;
	if (!bytes_starts(bytes_of(text), BYTES_LIT(MAIN_PID)))
		supervisor_tell(text); /* the container engine may wait for READY=1 */
	else if (bytes_to_u64(bytes_of(text + strlen(MAIN_PID)), INT32_MAX, &pid) && pid > 1)
		init_add_daemon(init, (pid_t)pid);
	return true;
}

/* Returns whether any child is left. */
static bool reap_children(struct init *init)
{
	size_t running = 0;
	int status;
	pid_t pid;

	while ((pid = waitpid(-1, &status, WNOHANG)) > 0) {
		if (init->status == 0 && init_is_daemon(init, pid))
			init->status = WIFEXITED(status) ? WEXITSTATUS(status) : 128 + WTERMSIG(status);
	}
	/* A daemon may have named its successor just before it exited. */
	while (receive_notice(init))
		continue;
	/* A successor may have been reaped by its predecessor. */
	for (size_t i = 0; i < init->count; i++) {
		if (kill(init->daemons[i], 0) == 0)
			init->daemons[running++] = init->daemons[i];
	}
	init->count = running;
	return pid == 0;
}

static void forward_signal(const struct init *init)
{
	struct signalfd_siginfo s;
	bool is_stop;

	if (read(init->signals, &s, sizeof(s)) != sizeof(s) || s.ssi_signo == SIGCHLD || init->count == 0)
		return;
	/* The terminal sends Ctrl-C to the whole process group, and a second signal would cut a graceful stop short. */
	if (s.ssi_code == SI_KERNEL && s.ssi_signo != SIGHUP)
		return;
	is_stop = s.ssi_signo == SIGTERM || s.ssi_signo == SIGINT || s.ssi_signo == SIGQUIT;
	for (size_t i = is_stop ? 0 : init->count - 1; i < init->count; i++)
		(void)kill(init->daemons[i], (int)s.ssi_signo);
}

/* A successor that was started with `docker exec` is not a descendant, so its end causes no SIGCHLD. */
#define INIT_POLL_MS 500

static int supervise(struct init *init)
{
	struct pollfd events[] = { { .fd = init->signals, .events = POLLIN },
		                   { .fd = init->notices, .events = POLLIN } };
	uint64_t deadline = UINT64_MAX;

	while ((reap_children(init) || init->count > 0) && clock_mono_ms() < deadline) {
		if (init->count == 0 && deadline == UINT64_MAX)
			deadline = clock_mono_ms() + ORPHAN_GRACE_MS;
		forward_signal(init);
		(void)poll(events, 2, INIT_POLL_MS);
	}
	return init->status;
}

static void prepare_child(const sigset_t *mask, const char *socket_name)
{
	char pid[24];

	(void)snprintf(pid, sizeof(pid), "%ld", (long)getpid());
	if (setenv("NOTIFY_SOCKET", socket_name, 1) != 0 ||
	    (bytes_equal_str(bytes_of(getenv("LISTEN_PID")), "1") && setenv("LISTEN_PID", pid, 1) != 0))
		init_fail("setenv");
	(void)sigprocmask(SIG_SETMASK, mask, NULL);
}

void init_split(int argc, char **argv)
{
	static const int handled[] = { SIGCHLD, SIGTERM, SIGINT, SIGQUIT, SIGHUP, SIGUSR2 };
	struct init init = { 0 };
	struct sockaddr_un name;
	sigset_t set, before;
	pid_t child;

	if (getpid() != 1)
		return;
	(void)sigemptyset(&set);
	for (size_t i = 0; i < sizeof(handled) / sizeof(handled[0]); i++)
		(void)sigaddset(&set, handled[i]);
	(void)sigprocmask(SIG_BLOCK, &set, &before);
	(void)signal(SIGCHLD, SIG_DFL); /* if it were ignored, the child's status would be lost */
	if ((init.signals = signalfd(-1, &set, SFD_CLOEXEC | SFD_NONBLOCK)) < 0)
		init_fail("signalfd");
	init.notices = open_notice_socket(&name);
	if ((child = fork()) < 0)
		init_fail("fork");
	if (child == 0) {
		(void)close(init.signals);
		(void)close(init.notices);
		prepare_child(&before, name.sun_path);
		return;
	}
	/* An argument may be a password, which the command hides only in its own process. */
	for (int i = 2; i < argc; i++)
		memset(argv[i], 0, strlen(argv[i]));
	init_add_daemon(&init, child);
	_exit(supervise(&init));
}
