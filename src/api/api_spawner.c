/* api_spawner.c - a frontend has threads and cannot fork, and starting the executable takes as long as most requests.
 * This process has one thread, and also decides which requests may run. */
#include "api_spawner.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <unistd.h>

#include "api_private.h"
#include "local_socket.h"

#define MAX_REQUESTS 512
#define CALLER_SIZE 300

struct request_limits {
	size_t running, running_per_caller, accepted, accepted_per_caller;
};

static const struct request_limits admin_limits = { 12, 8, MAX_REQUESTS / 2, 128 },
				   user_limits = { 8, 2, MAX_REQUESTS / 2, 16 };

struct spawned_request {
	char caller[CALLER_SIZE]; /* the port's letter and the name */
	int fd; /* the frontend's socket while it waits; then a pipe that the worker closes after its response */
	bool is_running;
};

struct spawner {
	struct spawned_request at[MAX_REQUESTS]; /* in the order of their arrival */
	size_t count;
};

static const struct request_limits *limits_for(const char *caller)
{
	return caller[0] == API_ADMIN_PORT[0] ? &admin_limits : &user_limits;
}

/* Whether CALLER is within the limits for running requests, or for all that have been accepted. */
static bool has_room(const struct spawner *s, const char *caller, bool to_run)
{
	const struct request_limits *limits = limits_for(caller);
	size_t at_port = 0, of_caller = 0;

	for (const struct spawned_request *r = s->at; r < s->at + s->count; r++) {
		if ((r->is_running || !to_run) && r->caller[0] == caller[0]) {
			at_port++;
			of_caller += strcmp(r->caller, caller) == 0;
		}
	}
	return to_run ? at_port < limits->running && of_caller < limits->running_per_caller
	              : at_port < limits->accepted && of_caller < limits->accepted_per_caller;
}

static void refuse_request(int fd, const char *status, const char *detail)
{
	const struct api_message m = {
		.at = { [API_FIELD_STATUS] = bytes_of(status), [API_FIELD_PROBLEM] = bytes_of(detail) }
	};
	struct buffer out = { 0 };

	api_message_write(&m, &out);
	(void)send(fd, out.p, out.n, MSG_DONTWAIT | MSG_NOSIGNAL);
	buffer_fini(&out);
	(void)close(fd);
}

/* Returns false if the frontend has gone. */
static bool accept_request(struct spawner *s)
{
	struct spawned_request r = { .fd = -1 };
	size_t count = 1;

	if (!local_receive(STDIN_FILENO, r.caller, sizeof(r.caller), &r.fd, &count))
		return false;
	if (count == 1 && has_room(s, r.caller, false))
		s->at[s->count++] = r;
	else if (count == 1)
		refuse_request(r.fd, "429", "too many requests are waiting; send fewer at a time");
	return true;
}

static void become_worker(const struct spawner *s, const struct spawned_request *own, const int slot[2])
{
	for (const struct spawned_request *r = s->at; r < s->at + s->count; r++) {
		if (r != own && r->fd >= 0)
			(void)close(r->fd);
	}
	(void)close(slot[0]);
	(void)signal(SIGCHLD, SIG_DFL);
	(void)prctl(PR_SET_NAME, "roost-api");
	api_worker_run(own->fd, slot[1]);
	_exit(0);
}

static void start_worker(struct spawner *s, struct spawned_request *r)
{
	int slot[2] = { -1, -1 };
	const pid_t pid = pipe2(slot, O_CLOEXEC) == 0 ? fork() : -1;

	if (pid == 0)
		become_worker(s, r, slot);
	if (pid < 0)
		refuse_request(r->fd, "503", "the frontend cannot start another process");
	else
		(void)close(r->fd);
	(void)close(slot[1]);
	r->fd = slot[0];
	r->is_running = true;
}

/* Drop the requests that have ended, or whose client has left while they waited. */
static void drop_ended(struct spawner *s, const struct pollfd *events)
{
	size_t kept = 0;

	for (size_t i = 0; i < s->count; i++) {
		if (events[i].revents == 0 && s->at[i].fd >= 0)
			s->at[kept++] = s->at[i];
		else
			(void)close(s->at[i].fd);
	}
	s->count = kept;
}

int api_spawner_main(void)
{
	static struct spawner s;
	struct pollfd events[1 + MAX_REQUESTS];

	(void)prctl(PR_SET_NAME, "roost-spawner");
	(void)signal(SIGCHLD, SIG_IGN);
	(void)signal(SIGHUP, SIG_IGN);
	(void)signal(SIGPIPE, SIG_IGN);
	for (;;) {
		events[0] = (struct pollfd){ .fd = STDIN_FILENO, .events = POLLIN };
		for (size_t i = 0; i < s.count; i++)
			events[1 + i] = (struct pollfd){ .fd = s.at[i].fd, .events = POLLRDHUP };
		if (poll(events, 1 + s.count, -1) < 0 && errno != EINTR)
			return 1;
		drop_ended(&s, events + 1);
		if (events[0].revents != 0 && !accept_request(&s))
			return 0;
		for (struct spawned_request *r = s.at; r < s.at + s.count; r++) {
			if (!r->is_running && has_room(&s, r->caller, true))
				start_worker(&s, r);
		}
	}
}
