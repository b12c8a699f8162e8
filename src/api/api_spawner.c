/* api_spawner.c - a frontend has threads and cannot fork, and starting the executable takes as long as most requests.
 * This process has one thread, and also decides which requests may run.
 *
 * Each port has a fair queue. The requests of greedy domains (fair_load.h) go to a third one. Its workers have a low
 * priority, and start at a limited rate, because much of their cost arises in the daemons at which they log in.
 *
 * A worker writes to its pipe while it waits for a failover. It is then *parked*, and does not count as running. */
#include "api_spawner.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <unistd.h>

#include "alloc.h"
#include "api_private.h"
#include "clock.h"
#include "fair_load.h"
#include "http_client.h"
#include "local_socket.h"
#include "resources.h"
#include "thread.h"

#define SHARED_REQUESTS 256
#define RESERVED_REQUESTS 128
#define OPERATOR_REQUESTS 32
#define MAX_REQUESTS (2 * (SHARED_REQUESTS + RESERVED_REQUESTS + OPERATOR_REQUESTS))
#define MAX_PARKED_WORKERS 32
#define GREEDY_STARTS_PER_CORE 20 /* in a second */
#define CALLER_SIZE 300

enum worker_queue { ADMIN_WORKERS, USER_WORKERS, GREEDY_WORKERS, WORKER_QUEUES };

static const struct fair_limits accepted_at_port = { SHARED_REQUESTS, RESERVED_REQUESTS, OPERATOR_REQUESTS };

static const struct {
	struct fair_limits running;
	size_t running_per_caller, accepted_per_caller;
} worker_limits[WORKER_QUEUES] = {
	[ADMIN_WORKERS] = { { .shared = 12, .reserve = 6, .for_operator = 4 }, 8, 128 },
	[USER_WORKERS] = { { .shared = 8, .reserve = 8, .for_operator = 2 }, 2, 16 },
	[GREEDY_WORKERS] = { .running = { .shared = 4, .reserve = 4 }, .running_per_caller = 2 },
};

struct spawned_request {
	struct fair_item item;
	uint64_t caller; /* fair_key() */
	enum worker_queue port, queue;
	int fd; /* the frontend's socket while it waits; then a pipe that the worker closes after its response */
	bool has_worker, is_parked;
};

struct spawner {
	struct spawned_request *at[MAX_REQUESTS]; /* owned */
	size_t count, parked;
	struct fair_queue queues[WORKER_QUEUES];
	uint64_t next_greedy_ms;
};

/* Whether R is within the limits for accepted requests. */
static bool has_room(const struct spawner *s, const struct spawned_request *r)
{
	const uint32_t domain = fair_domain_of(r->caller);
	size_t at_port = 0, of_domain = 0, of_caller = 0;

	for (size_t i = 0; i < s->count; i++) {
		if (s->at[i]->port == r->port) {
			at_port++;
			of_domain += fair_domain_of(s->at[i]->caller) == domain;
			of_caller += s->at[i]->caller == r->caller;
		}
	}
	return of_caller < worker_limits[r->port].accepted_per_caller &&
	       fair_limits_allow(&accepted_at_port, domain, of_domain, at_port);
}

static bool is_from_greedy_domain(const struct spawner *s, const struct spawned_request *r)
{
	const uint32_t domain = fair_domain_of(r->caller);
	const size_t unfinished = fair_queue_count(&s->queues[r->port], domain) +
	                          fair_queue_count(&s->queues[GREEDY_WORKERS], domain);

	return (r->port != ADMIN_WORKERS || domain != FAIR_OPERATOR) && fair_load_is_greedy(domain, unfinished);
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

/* TEXT is described in api_message.h. Anonymous callers form a domain, so they cannot use the operator's reserve. */
static void queue_request(struct spawner *s, const char *text, int fd)
{
	struct spawned_request *r = must_calloc(1, sizeof(*r));

	r->fd = fd;
	r->caller = fair_key(bytes_of(text[2] != '\0' ? text + 2 : "@-"));
	r->port = text[0] == API_ADMIN_PORT[0] ? ADMIN_WORKERS : USER_WORKERS;
	if (!has_room(s, r)) {
		refuse_request(fd, "429", "too many requests are waiting; send fewer at a time");
		free(r);
		return;
	}
	r->queue = text[1] == '1' && is_from_greedy_domain(s, r) ? GREEDY_WORKERS : r->port;
	fair_queue_push(&s->queues[r->queue], r->caller, &r->item);
	s->at[s->count++] = r;
}

/* Returns false if the frontend has gone. */
static bool accept_request(struct spawner *s)
{
	char text[CALLER_SIZE] = "";
	size_t count = 1;
	int fd = -1;

	if (!local_receive(STDIN_FILENO, text, sizeof(text), &fd, &count))
		return false;
	if (count == 1)
		queue_request(s, text, fd);
	return true;
}

static void become_worker(const struct spawner *s, const struct spawned_request *own, const int slot[2])
{
	for (size_t i = 0; i < s->count; i++) {
		if (s->at[i] != own && s->at[i]->fd >= 0)
			(void)close(s->at[i]->fd);
	}
	if (own->queue == GREEDY_WORKERS)
		thread_set_priority(THREAD_BULK);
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
	r->has_worker = true;
}

/* Returns the time after which another worker can start, in milliseconds, or -1 if that needs an event. */
static int start_workers(struct spawner *s)
{
	const uint64_t now_ms = clock_mono_ms();

	for (size_t i = 0; i < WORKER_QUEUES; i++) {
		while (fair_queue_is_ready(&s->queues[i])) {
			if (i == GREEDY_WORKERS && now_ms < s->next_greedy_ms)
				return (int)(s->next_greedy_ms - now_ms);
			if (i == GREEDY_WORKERS)
				s->next_greedy_ms = now_ms + 1000 / (GREEDY_STARTS_PER_CORE * resources_cores());
			start_worker(s, LIST_OBJECT(fair_queue_take(&s->queues[i]), struct spawned_request, item));
		}
	}
	return -1;
}

static void park_worker(struct spawner *s, struct spawned_request *r)
{
	char byte;

	if (read(r->fd, &byte, 1) != 1 || r->is_parked || s->parked == MAX_PARKED_WORKERS)
		return;
	fair_queue_remove(&s->queues[r->queue], &r->item);
	r->is_parked = true;
	s->parked++;
}

/* Park workers, and drop the requests that have ended, or whose client has left while they waited. */
static void handle_request_events(struct spawner *s, const struct pollfd *events)
{
	size_t kept = 0;

	for (size_t i = 0; i < s->count; i++) {
		struct spawned_request *r = s->at[i];

		if (events[i].revents == POLLIN)
			park_worker(s, r);
		if ((events[i].revents & ~POLLIN) == 0 && r->fd >= 0) {
			s->at[kept++] = r;
			continue;
		}
		fair_queue_remove(&s->queues[r->queue], &r->item);
		s->parked -= r->is_parked;
		(void)close(r->fd);
		free(r);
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
	(void)http_client_load(NULL); /* for all workers, which report a failure */
	for (size_t i = 0; i < WORKER_QUEUES; i++) {
		fair_queue_init(&s.queues[i], worker_limits[i].running_per_caller);
		s.queues[i].limits = worker_limits[i].running;
	}
	for (;;) {
		const int timeout_ms = start_workers(&s);

		events[0] = (struct pollfd){ .fd = STDIN_FILENO, .events = POLLIN };
		for (size_t i = 0; i < s.count; i++)
			events[1 + i] = (struct pollfd){ .fd = s.at[i]->fd,
				                         .events = s.at[i]->has_worker ? POLLIN : POLLRDHUP };
		if (poll(events, 1 + s.count, timeout_ms) < 0 && errno != EINTR)
			return 1;
		handle_request_events(&s, events + 1);
		if (events[0].revents != 0 && !accept_request(&s))
			break;
	}
	(void)signal(SIGCHLD, SIG_DFL); /* LeakSanitizer's check at the exit waits for a child of its own */
	return 0;
}
