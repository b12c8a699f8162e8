/* local_socket.c - who may connect is told by the file's mode and, for the moment before it has one, by the kernel's
 * word on who is at the other end. */
#include "local_socket.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include "alloc.h"
#include "file.h"
#include "inherited.h"
#include "loop_private.h"

static bool address_of(const char *path, struct sockaddr_un *to)
{
	*to = (struct sockaddr_un){ .sun_family = AF_UNIX };
	if (strlen(path) >= sizeof(to->sun_path))
		return false;
	memcpy(to->sun_path, path, strlen(path));
	return true;
}

int local_listen(const char *path, int type, struct fault *why)
{
	struct sockaddr_un at;
	int fd, rc;

	if (!address_of(path, &at)) {
		(void)fault_set(why, FAULT_OPERATOR, "%s: the path of a socket has at most %zu bytes", path,
		                sizeof(at.sun_path) - 1);
		return -1;
	}
	fd = socket(AF_UNIX, type | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
	(void)unlink(path);
	if (fd >= 0 && bind(fd, (const struct sockaddr *)&at, sizeof(at)) == 0 && chmod(path, 0600) == 0 &&
	    listen(fd, 16) == 0) {
		file_give(path);
		return fd;
	}
	rc = errno;
	if (fd >= 0)
		(void)close(fd);
	(void)fault_errno(why, FAULT_OPERATOR, rc, "%s: cannot listen", path);
	return -1;
}

bool local_check_path(const char *path, struct fault *why)
{
	struct sockaddr_un at;

	return (path[0] == '/' && address_of(path, &at)) ||
	       fault_set(why, FAULT_OPERATOR, "wants an absolute path of at most %zu bytes", sizeof(at.sun_path) - 1);
}

static bool is_vacant(const struct sockaddr_un *at, struct fault *why)
{
	struct stat file;
	int fd, rc;

	if (lstat(at->sun_path, &file) != 0)
		return true;
	if (!S_ISSOCK(file.st_mode))
		return fault_set(why, FAULT_OPERATOR, "%s is not a socket: choose another path", at->sun_path);
	fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
	rc = fd >= 0 && connect(fd, (const struct sockaddr *)at, sizeof(*at)) == 0 ? 0 : errno;
	file_close(&fd);
	return rc == ECONNREFUSED ||
	       fault_set(why, FAULT_OPERATOR, "%s is another program's socket: stop it, or choose another path",
	                 at->sun_path);
}

int local_listen_for_all(const char *path, struct fault *why)
{
	struct sockaddr_un at;
	int fd;

	if (!local_check_path(path, why) || !address_of(path, &at))
		return -1;
	fd = inherited_find(-1, (const struct sockaddr *)&at,
	                    (socklen_t)(offsetof(struct sockaddr_un, sun_path) + strlen(path) + 1));
	if (fd >= 0 || !is_vacant(&at, why))
		return fd;
	fd = local_listen(path, SOCK_STREAM, why);
	if (fd >= 0 && (listen(fd, SOMAXCONN) != 0 || chmod(path, 0666) != 0)) {
		(void)fault_errno(why, FAULT_OPERATOR, errno, "%s: cannot listen", path);
		file_close(&fd);
	}
	return fd;
}

ino_t local_file(const char *path)
{
	struct stat file;

	return lstat(path, &file) == 0 ? file.st_ino : 0;
}

int local_connect(const char *path, int type, unsigned timeout_ms)
{
	const struct timeval patience = { .tv_sec = timeout_ms / 1000, .tv_usec = timeout_ms % 1000 * 1000L };
	struct sockaddr_un at;
	int fd;

	if (!address_of(path, &at))
		return -1;
	fd = socket(AF_UNIX, type | SOCK_CLOEXEC, 0);
	if (fd >= 0 && setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &patience, sizeof(patience)) == 0 &&
	    setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &patience, sizeof(patience)) == 0 &&
	    connect(fd, (const struct sockaddr *)&at, sizeof(at)) == 0)
		return fd;
	if (fd >= 0)
		(void)close(fd);
	return -1;
}

bool local_is_ours(int fd, pid_t *pid_r)
{
	struct ucred who = { 0 };
	socklen_t len = sizeof(who);

	if (getsockopt(fd, SOL_SOCKET, SO_PEERCRED, &who, &len) != 0)
		return false;
	*pid_r = who.pid;
	return who.uid == geteuid() || who.uid == 0;
}

/* Room for the most descriptors that one message can hold, aligned as the system wants it. */
union control {
	struct cmsghdr head;
	char room[CMSG_SPACE(INHERITED_MAX * sizeof(int))];
};

bool local_send(int fd, const char *text, const int *fds, size_t count)
{
	union control control = { .room = { 0 } };
	struct iovec data = { .iov_base = (void *)(uintptr_t)text, .iov_len = strlen(text) };
	struct msghdr m = { .msg_iov = &data, .msg_iovlen = 1 };
	ssize_t n;

	if (count > 0) {
		control.head.cmsg_level = SOL_SOCKET;
		control.head.cmsg_type = SCM_RIGHTS;
		control.head.cmsg_len = CMSG_LEN(count * sizeof(int));
		memcpy(CMSG_DATA(&control.head), fds, count * sizeof(int));
		m.msg_control = &control;
		m.msg_controllen = CMSG_SPACE(count * sizeof(int));
	}
	do {
		n = sendmsg(fd, &m, MSG_NOSIGNAL);
	} while (n < 0 && errno == EINTR);
	return n == (ssize_t)data.iov_len;
}

/* Descriptors of M into FDS, at most MAX; others are closed. How many there are. */
static size_t keep_descriptors(struct msghdr *m, int *fds, size_t max)
{
	size_t kept = 0;

	for (struct cmsghdr *c = CMSG_FIRSTHDR(m); c != NULL; c = CMSG_NXTHDR(m, c)) {
		size_t n = c->cmsg_level == SOL_SOCKET && c->cmsg_type == SCM_RIGHTS
		                   ? (c->cmsg_len - CMSG_LEN(0)) / sizeof(int)
		                   : 0;

		for (size_t i = 0; i < n; i++) {
			int fd;

			memcpy(&fd, CMSG_DATA(c) + i * sizeof(int), sizeof(fd));
			if (kept < max)
				fds[kept++] = fd;
			else
				(void)close(fd);
		}
	}
	return kept;
}

bool local_receive(int fd, char *text, size_t size, int *fds, size_t *count)
{
	union control control = { .room = { 0 } };
	struct iovec data = { .iov_base = text, .iov_len = size - 1 };
	struct msghdr m = {
		.msg_iov = &data, .msg_iovlen = 1, .msg_control = &control, .msg_controllen = sizeof(control)
	};
	ssize_t n;

	do {
		n = recvmsg(fd, &m, MSG_CMSG_CLOEXEC);
	} while (n < 0 && errno == EINTR);
	*count = n < 0 ? 0 : keep_descriptors(&m, fds, *count);
	text[n > 0 ? n : 0] = '\0';
	return n > 0;
}

struct readable {
	uv_poll_t poll;
	int fd;
	loop_fn *fn;
	void *arg;
};

static void on_event(uv_poll_t *poll, int status, int events)
{
	const struct readable *r = poll->data;

	(void)status;
	(void)events;
	r->fn(r->arg);
}

struct readable *readable_new(struct loop *l, int fd, loop_fn *fn, void *arg)
{
	struct readable *r = must_calloc(1, sizeof(*r));

	r->fd = fd;
	r->fn = fn;
	r->arg = arg;
	r->poll.data = r;
	(void)uv_poll_init(loop_uv(l), &r->poll, fd);
	(void)uv_poll_start(&r->poll, UV_READABLE, on_event);
	return r;
}

int readable_fd(const struct readable *r)
{
	return r->fd;
}

static void on_closed(uv_handle_t *h)
{
	struct readable *r = h->data;

	(void)close(r->fd);
	free(r);
}

void readable_free(struct readable **rp)
{
	struct readable *r = *rp;

	if (r == NULL)
		return;
	*rp = NULL;
	uv_close((uv_handle_t *)&r->poll, on_closed);
}
