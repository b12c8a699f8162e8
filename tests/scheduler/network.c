/* network.c - assigns ports, and holds data that is on its way. */
#include "network.h"

#include "calls.h"
#include "faults.h"

#include <errno.h>
#include <fcntl.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#define FIRST_PORT 41000
#define PORT_COUNT 19000

/* When the receiver's buffer is full, the next attempt follows after this time. */
#define RESEND_NS (10 * MS)

union address {
	struct sockaddr any;
	struct sockaddr_in v4; /* the port is at the same place in both */
	struct sockaddr_in6 v6;
};

struct segment {
	struct segment *next;
	uint64_t due_ns;
	bool is_end; /* shutdown() */
	size_t size, sent;
	uint8_t data[];
};

/* The data of one socket that is on its way. */
struct flight {
	struct flight *next;
	int fd;
	ino_t inode;
	struct segment *first, *last;
};

static struct flight *flights;

/* The name of the process that last listened at each port, or connected from it. */
static const char *port_owners[UINT16_MAX + 1];

static bool is_internet(const union address *a)
{
	return a->any.sa_family == AF_INET || a->any.sa_family == AF_INET6;
}

static union address address_of(int fd, bool is_peer)
{
	union address a = { .v6 = { .sin6_family = AF_UNSPEC } };
	socklen_t size = sizeof a;

	if ((is_peer ? getpeername(fd, &a.any, &size) : getsockname(fd, &a.any, &size)) != 0)
		a.any.sa_family = AF_UNSPEC;
	return a;
}

/* The kernel would choose a port at random. Returns 0 or -errno. */
static long bind_next_port(int fd, union address *a)
{
	static unsigned next;

	for (int i = 0; i < PORT_COUNT; i++) {
		a->v4.sin_port = htons((uint16_t)(FIRST_PORT + next++ % PORT_COUNT));
		if (bind(fd, &a->any, a->any.sa_family == AF_INET ? sizeof a->v4 : sizeof a->v6) == 0)
			return 0;
		if (errno != EADDRINUSE)
			break;
	}
	return -errno;
}

static void perform_bind(struct thread *t, enum wakeup why)
{
	union address a = { .v6 = { .sin6_family = AF_UNSPEC } };

	if (thread_peek(t, argument(t, 1), &a, earlier((socklen_t)argument(t, 2), sizeof a)) && is_internet(&a) &&
	    a.v4.sin_port == 0 && thread_open_file(t))
		thread_skip_call(t, bind_next_port(t->file, &a));
}

/* Before connect() and listen(). Accepted sockets inherit TCP_NODELAY, without which Nagle's timer would run. */
static void prepare_socket(struct thread *t, enum wakeup why)
{
	union address a;

	if (!thread_open_file(t))
		return;
	a = address_of(t->file, false);
	if (!is_internet(&a) || (a.v4.sin_port == 0 && bind_next_port(t->file, &a) != 0))
		return;
	setsockopt(t->file, IPPROTO_TCP, TCP_NODELAY, &(int){ 1 }, sizeof(int));
	port_owners[ntohs(a.v4.sin_port)] = counter("%s", t->process->name)->name;
}

/* Keepalives are sent in real time, and their answers can open the sender's window. */
static void perform_setsockopt(struct thread *t, enum wakeup why)
{
	if (int_argument(t, 1) == SOL_SOCKET && int_argument(t, 2) == SO_KEEPALIVE)
		thread_skip_call(t, 0);
}

static struct flight **flight_of(const struct thread *t)
{
	struct flight **f = &flights;

	while (*f != NULL && (*f)->inode != t->file_status.st_ino)
		f = &(*f)->next;
	return f;
}

static void enqueue(const struct thread *t, uint64_t due_ns, const uint8_t *data, size_t size)
{
	struct segment *s = must_realloc(NULL, sizeof *s + size);
	struct flight **f = flight_of(t);

	*s = (struct segment){ .due_ns = due_ns, .is_end = data == NULL, .size = size };
	if (data != NULL)
		memcpy(s->data, data, size);
	if (*f == NULL) {
		*f = must_realloc(NULL, sizeof **f);
		**f = (struct flight){ .fd = fcntl(t->file, F_DUPFD_CLOEXEC, 0),
			               .inode = t->file_status.st_ino,
			               .first = s };
	} else {
		(*f)->last->next = s;
	}
	(*f)->last = s;
}

static const char *peer_of(const struct thread *t)
{
	const union address peer = address_of(t->file, true);
	socklen_t size = sizeof(int);
	int type = 0;

	getsockopt(t->file, SOL_SOCKET, SO_TYPE, &type, &size);
	return is_internet(&peer) && type == SOCK_STREAM ? port_owners[ntohs(peer.v4.sin_port)] : NULL;
}

/* The other process at a UNIX-domain socket, or NULL. */
static const char *local_peer_of(const struct thread *t)
{
	struct ucred peer = { 0 };
	socklen_t size = sizeof peer;
	const struct thread *leader;

	getsockopt(t->file, SOL_SOCKET, SO_PEERCRED, &peer, &size);
	leader = thread_find(peer.pid);
	return leader != NULL && leader->process != t->process ? leader->process->name : NULL;
}

bool network_intercepts_send(struct thread *t)
{
	const uint8_t *data;
	const char *peer;
	uint64_t due_ns = 0;
	size_t size;

	if (!S_ISSOCK(t->file_status.st_mode) || (!faults_concern_network() && flights == NULL))
		return false;
	if ((peer = peer_of(t)) == NULL) {
		peer = local_peer_of(t);
	} else if (!faults_at_send(t->process->name, peer, &due_ns)) {
		/* This sends RST, and the write then fails with ECONNRESET. */
		(void)connect(t->file, &(struct sockaddr){ .sa_family = AF_UNSPEC }, sizeof(struct sockaddr));
		return false;
	}
	if (peer != NULL && faults_mute(t->process->name, peer))
		due_ns = NEVER;
	if (due_ns <= now() && *flight_of(t) == NULL)
		return false;
	size = thread_output(t, &data);
	enqueue(t, due_ns, data, size);
	thread_skip_call(t, (long)size);
	return true;
}

static void perform_shutdown(struct thread *t, enum wakeup why)
{
	if (int_argument(t, 1) == SHUT_RD || !thread_open_file(t) || *flight_of(t) == NULL)
		return;
	enqueue(t, now(), NULL, 0);
	if (int_argument(t, 1) == SHUT_RDWR)
		set_argument(t, 1, SHUT_RD);
	else
		thread_skip_call(t, 0);
}

/* Returns false if a part remains. After an error the data is lost, and the sender learns it from its next call. */
static bool send_segment(int fd, struct segment *s)
{
	const ssize_t n = s->is_end ? shutdown(fd, SHUT_WR)
	                            : send(fd, s->data + s->sent, s->size - s->sent, MSG_DONTWAIT | MSG_NOSIGNAL);

	if (n < 0 && errno != EAGAIN)
		return true;
	s->sent += n > 0 ? (size_t)n : 0;
	s->due_ns = now() + RESEND_NS;
	return s->sent == s->size;
}

/* A sender sets this option just before it closes the socket, so that the kernel discards the unsent data. */
static bool is_aborted(int fd)
{
	struct linger linger = { 0 };
	socklen_t size = sizeof linger;

	getsockopt(fd, SOL_SOCKET, SO_LINGER, &linger, &size);
	return linger.l_onoff != 0 && linger.l_linger == 0;
}

uint64_t network_deliver(bool *has_sent_r)
{
	uint64_t next = NEVER;

	for (struct flight **at = &flights, *f; (f = *at) != NULL;) {
		struct segment *s = f->first;

		if (s == NULL) {
			*at = f->next;
			close(f->fd);
			free(f);
		} else if (s->due_ns > now()) {
			next = earlier(next, s->due_ns);
			at = &f->next;
		} else {
			*has_sent_r = true;
			if (is_aborted(f->fd) || send_segment(f->fd, s)) {
				f->first = s->next;
				free(s);
			}
		}
	}
	return next;
}

void network_heal(void)
{
	for (const struct flight *f = flights; f != NULL; f = f->next)
		for (struct segment *s = f->first; s != NULL; s = s->next)
			s->due_ns = earlier(s->due_ns, now());
}

const struct call network_calls[] = {
	CALL(bind, without_switch, perform_bind), CALL(listen, NULL, prepare_socket),
	CALL(connect, NULL, prepare_socket),      CALL(setsockopt, without_switch, perform_setsockopt),
	CALL(shutdown, NULL, perform_shutdown),   END_OF_CALLS,
};
