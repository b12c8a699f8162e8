/* copy_service.c - starts and stops the service, and gives each connection a thread. */
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/file.h>
#include <sys/signalfd.h>
#include <sys/socket.h>
#include <unistd.h>

#include "alloc.h"
#include "chars.h"
#include "clock.h"
#include "copy_service.h"
#include "file.h"
#include "local_socket.h"
#include "log.h"
#include "sandbox.h"
#include "supervisor_notice.h"
#include "this_boot.h"
#include "thread.h"

#define MIN_SECRET_LENGTH 32
#define MAX_OWNER_FRONTEND 64
#define MAX_COPY_CONNECTIONS 4096 /* Postfix opens one for each SMTP session */
#define MASTER_SILENCE_MS 8000
#define KEEPER_PATIENCE_MS 2000 /* for a new master */
#define MILTER_PATIENCE_MS 10000
#define STOP_PATIENCE_MS 5000

struct copy_connection {
	struct copy_service *service;
	void (*serve)(struct copy_service *s, int fd);
	int fd;
};

static atomic_uint copy_connections;

void copy_trouble_set(struct copy_trouble *t, const struct fault *why)
{
	if (why != NULL && t->since_ms == 0)
		log_event(LOG_WARNING, "queue.copies.failed", LOG_FAULT(why));
	t->since_ms = why == NULL ? 0 : t->since_ms != 0 ? t->since_ms : clock_mono_ms();
	if (why != NULL)
		t->why = *why;
}

struct copy_entry *copy_entry_of(struct copy_service *s, struct bytes id)
{
	struct copy_entry *e = map_get(&s->entries, id);

	if (e == NULL) {
		e = must_alloc(sizeof(*e));
		*e = (struct copy_entry){ .known_ms = clock_mono_ms(), .last_scan = s->scans };
		(void)snprintf(e->id, sizeof(e->id), "%.*s", BYTES_FMT(id));
		(void)map_put(&s->entries, id, e);
	}
	return e;
}

void copy_service_wait(struct copy_service *s, uint64_t ms)
{
	const struct timespec end = clock_deadline(ms);

	(void)pthread_cond_timedwait(&s->changed, &s->lock, &end);
}

static void *serve_copy_connection(void *arg)
{
	struct copy_connection *c = arg;

	c->serve(c->service, c->fd);
	file_close(&c->fd);
	free(c);
	copy_connections--;
	return NULL;
}

static void accept_copy_connection(struct copy_service *s, int listener, void (*serve)(struct copy_service *s, int fd))
{
	struct copy_connection *c = must_alloc(sizeof(*c));

	*c = (struct copy_connection){ s, serve, accept4(listener, NULL, NULL, SOCK_CLOEXEC) };
	if (++copy_connections <= MAX_COPY_CONNECTIONS && c->fd >= 0 &&
	    thread_start(NULL, "connection", serve_copy_connection, c, NULL))
		return;
	copy_connections--;
	file_close(&c->fd);
	free(c);
}

static bool is_owning_frontend(struct bytes name)
{
	return name.n > 0 && name.n <= MAX_OWNER_FRONTEND && chars_are_alnum_or(name, ".-_");
}

static bool check_copy_settings(const struct config *config, struct fault *why)
{
	if (!is_owning_frontend(bytes_of(config_string(config, "queue_copy_owner"))))
		return config_fault(config, "queue_copy_owner", why, "must be the name of this host's frontend");
	if (config_string(config, "queue_copy_server") == NULL)
		return config_fault(config, "queue_copy_server", why, "is missing");
	return bytes_of(config_string(config, "queue_copy_secret")).n >= MIN_SECRET_LENGTH ||
	       config_fault(config, "queue_copy_secret", why, "needs at least %d characters", MIN_SECRET_LENGTH);
}

/* The lock lasts as long as the process. */
static bool lock_copy_directory(struct fault *why)
{
	const int fd = file_open(COPY_DIR, O_RDONLY | O_DIRECTORY, 0, why);

	return fd >= 0 && (flock(fd, LOCK_EX | LOCK_NB) == 0 ||
	                   fault_set(why, FAULT_OPERATOR, "another process already makes the copies of this queue"));
}

static bool name_own_queue(struct copy_service *s, struct bytes frontend, struct fault *why)
{
	char *identity = copy_spool_identity(why);
	struct buffer boot = { 0 };
	const bool ok = identity != NULL && this_boot_name(&boot, why);

	if (ok) {
		s->owner = must_printf("%.*s.%s", BYTES_FMT(frontend), identity);
		s->boot_id = bytes_to_str(buffer_bytes(&boot));
	}
	buffer_fini(&boot);
	free(identity);
	return ok;
}

static void init_copy_service(struct copy_service *s, const struct config *config)
{
	const char *server = config_string(config, "queue_copy_server");

	s->config = config;
	s->makes_copies = config_switch(config, "queue_copies");
	s->defers = copy_spool_defers();
	s->has_met_server = copy_spool_has_known();
	s->may_lack_files = true;
	s->probe_ms = clock_mono_ms();
	(void)pthread_mutex_init(&s->lock, NULL);
	thread_cond_init(&s->changed);
	imap_admin_set_patience(MASTER_SILENCE_MS);
	master_call_open_server(&s->call, config, server);
	s->call.patience_ms = KEEPER_PATIENCE_MS;
	s->call.known = &s->called_members;
	for (size_t i = 0; i < COPY_LINKS; i++) {
		master_call_open_server(&s->links[i].call, config, server);
		s->links[i].call.patience_ms = MILTER_PATIENCE_MS;
		s->links[i].call.known = &s->links[i].members;
	}
}

static int listen_in_queue(const char *path, struct fault *why)
{
	const int fd = local_listen(path, SOCK_STREAM, why);

	if (fd >= 0)
		(void)listen(fd, SOMAXCONN);
	return fd;
}

static int open_stop_signals(struct fault *why)
{
	sigset_t signals;
	int fd;

	(void)signal(SIGPIPE, SIG_IGN);
	(void)sigemptyset(&signals);
	(void)sigaddset(&signals, SIGTERM);
	(void)sigaddset(&signals, SIGINT);
	(void)sigprocmask(SIG_BLOCK, &signals, NULL);
	if ((fd = signalfd(-1, &signals, SFD_CLOEXEC)) < 0)
		(void)fault_errno(why, FAULT_OPERATOR, errno, "cannot wait for signals");
	return fd;
}

/* With the lock held. */
static bool is_milter_storing(const struct copy_service *s)
{
	for (size_t i = 0; i < COPY_LINKS; i++) {
		if (s->links[i].is_used)
			return true;
	}
	return false;
}

/* Other threads may still wait for Postfix or a server, so the exit handlers must not run. */
[[noreturn]] static void stop_copy_service(struct copy_service *s)
{
	const uint64_t end_ms = clock_mono_ms() + STOP_PATIENCE_MS;

	(void)pthread_mutex_lock(&s->lock);
	s->is_stopping = true;
	(void)pthread_cond_broadcast(&s->changed);
	while ((!s->has_stopped || is_milter_storing(s)) && clock_mono_ms() < end_ms)
		copy_service_wait(s, STOP_PATIENCE_MS / 10);
	_exit(0);
}

bool copy_service_run(const struct config *config, bool has_sandbox, struct fault *why)
{
	static struct copy_service service;
	struct pollfd fds[3] = { { .events = POLLIN }, { .events = POLLIN }, { .events = POLLIN } };
	const struct bytes frontend = bytes_of(config_string(config, "queue_copy_owner"));
	struct copy_service *s = &service;

	log_set_level(LOG_INFO);
	if (!check_copy_settings(config, why) || !postfix_queue_find(&s->queue, why) ||
	    !copy_spool_enter(&s->queue, why) ||
	    (has_sandbox && !sandbox_enter_with_directory("queue", s->queue.directory, why)) ||
	    !queue_drop_privileges(&s->queue, false, why) || !lock_copy_directory(why))
		return false;
	init_copy_service(s, config);
	(void)file_replace(COPY_FRONTEND_FILE, frontend, 0600, NULL); /* a full disk must not stop the service */
	if (!name_own_queue(s, frontend, why) || !copy_keeper_prepare(s, why) ||
	    (fds[0].fd = open_stop_signals(why)) < 0 || (fds[1].fd = listen_in_queue(COPY_MILTER_SOCKET, why)) < 0 ||
	    (fds[2].fd = listen_in_queue(COPY_CONTROL_SOCKET, why)) < 0 ||
	    !thread_start(NULL, "keeper", copy_keeper_run, s, why))
		return false;
	supervisor_tell("READY=1");
	while (poll(fds, 3, -1) < 0 || fds[0].revents == 0) {
		if (fds[1].revents != 0)
			accept_copy_connection(s, fds[1].fd, copy_milter_serve);
		if (fds[2].revents != 0)
			accept_copy_connection(s, fds[2].fd, copy_control_serve);
	}
	file_close(&fds[1].fd);
	stop_copy_service(s);
}

/* Otherwise both would send the mail. It asks under another name, because every call counts as a sign of life. */
static bool check_owner_is_away(struct copy_service *s, struct fault *why)
{
	json_t *arguments = json_pack("{s:s s:s s:b}", "owner", "stand-in.0", "of", s->owner, "taken", true);
	json_t *response = master_call_send(&s->call, COPIES_LIST_CALL, arguments, BYTES_NONE, why);
	const bool ok = response != NULL &&
	                (!json_get_flag(response, "at_work") ||
	                 fault_set(why, FAULT_CLIENT,
	                           "this is the queue of a host that was at work within the last 30 seconds; fetch "
	                           "that of the removed machine, by its address"));

	json_decref(response);
	return ok;
}

static bool prepare_to_stand_in(struct copy_service *s, const struct config *config, struct fault *why)
{
	struct buffer frontend = { 0 };
	bool ok = check_copy_settings(config, why) && copy_spool_enter(&s->queue, why) &&
	          queue_drop_privileges(&s->queue, false, why) && lock_copy_directory(why) &&
	          file_read_all(COPY_FRONTEND_FILE, MAX_OWNER_FRONTEND, &frontend, NULL, why) &&
	          (is_owning_frontend(buffer_bytes(&frontend)) ||
	           fault_set(why, FAULT_OPERATOR, COPY_FRONTEND_FILE " does not have the name of a frontend"));

	if (ok) {
		init_copy_service(s, config);
		s->hand_overs = 1; /* from the first round on, so that it takes over no mail itself */
		ok = name_own_queue(s, buffer_bytes(&frontend), why) && check_owner_is_away(s, why) &&
		     copy_keeper_prepare(s, why);
	}
	buffer_fini(&frontend);
	return ok;
}

int copy_service_stand_in(const struct config *config, const struct postfix_queue *q, pid_t *child_r, struct fault *why)
{
	static struct copy_service service;
	int fds[2] = { -1, -1 };

	service.queue = *q;
	if (!prepare_to_stand_in(&service, config, why))
		return -1;
	if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, fds) != 0 ||
	    !queue_write(fds[0], BYTES_LIT("hand-over")) || shutdown(fds[0], SHUT_WR) != 0 || (*child_r = fork()) < 0) {
		(void)fault_errno(why, FAULT_OPERATOR, errno, "cannot start a process for the queue");
		file_close(&fds[0]);
	} else if (*child_r == 0) {
		file_close(&fds[0]);
		if (thread_start(NULL, "keeper", copy_keeper_run, &service, NULL))
			copy_control_serve(&service, fds[1]);
		_exit(0);
	}
	file_close(&fds[1]);
	return fds[0];
}
