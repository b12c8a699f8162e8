/* successor.c - the old process's side: it hands its sockets to whoever asks as this user, as root or as the owner of
 * its configdirectory, one at a time, and keeps serving until that process says that it does.
 *
 * SIGUSR2 has it start that process itself. So the new one is in the same control group, where systemd wants it.
 * systemd does not hear of its end while this process is its parent. If the new one fails after it has taken over, this
 * one ends, too: then systemd starts the service again. */
#include <errno.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "alloc.h"
#include "ending.h"
#include "inherited.h"
#include "instance.h"
#include "launcher.h"
#include "local_socket.h"
#include "log.h"
#include "role_private.h"

struct successor {
	char *path;
	struct readable *door; /* who wants to take over connects here */
	struct readable *peer; /* who does; NULL: nobody */
	pid_t pid;             /* of the peer */
	pid_t child;           /* that was started for it and has not ended; 0: none */
};

static void hand_over(struct role *r)
{
	/* Other daemons may have the same account, so only a process that this one has started gets the cache. */
	const bool is_child = r->successor->child != 0 && r->successor->pid == r->successor->child;
	const int cache = is_child ? login_service_export_cache(r->login_service) : -1;
	int fds[INHERITED_MAX + NET_LISTEN_MAX + 1];
	size_t count = 0;
	char *text = must_printf("sockets 1 %s", instance_id());

	for (size_t i = 0; i < ROLE_SERVICES_MAX && count <= INHERITED_MAX; i++) {
		if (r->listeners[i] != NULL)
			count += listener_sockets(r->listeners[i], fds + count);
	}
	if (r->admin != NULL && count <= INHERITED_MAX)
		count += admin_sockets(r->admin, fds + count);
	if (cache >= 0)
		fds[count++] = cache;
	r->has_lent_sockets = true;
	log_event(LOG_INFO, "role.successor.came", LOG_U64("pid", (uint64_t)r->successor->pid));
	(void)local_send(readable_fd(r->successor->peer), text, fds, count < INHERITED_MAX ? count : INHERITED_MAX);
	if (cache >= 0)
		(void)close(cache);
	free(text);
}

/* It can serve, and waits for the answer: what takes time comes after that. */
static void retire(struct role *r)
{
	struct successor *s = r->successor;
	char *main_process = must_printf("MAINPID=%ld", (long)s->pid);

	/* First, so that nobody is told there that this process is not ready: the other one is. */
	if (r->admin != NULL)
		admin_leave(r->admin);
	r->has_retired = true;
	drain_begin(r);
	r->class->retire(r->arg);
	r->heir = s->pid == s->child ? s->child : 0;
	/* From the new process systemd would not believe it. */
	if (s->pid > 0)
		supervisor_tell(main_process);
	free(main_process);
	watchdog_stop(r);
	(void)local_send(readable_fd(s->peer), "draining", NULL, 0);
	log_event(LOG_INFO, "role.successor.serves", LOG_U64("pid", (uint64_t)s->pid));
	drain_open_admin(r);
	successor_await_no_more(r);
}

static void on_message(void *arg)
{
	struct role *r = arg;
	struct successor *s = r->successor;
	size_t none = 0;
	char text[64];

	if (!local_receive(readable_fd(s->peer), text, sizeof(text), NULL, &none)) {
		log_event(LOG_WARNING, "role.successor.failed", LOG_U64("pid", (uint64_t)s->pid));
		readable_free(&s->peer);
	} else if (strcmp(text, "serving") == 0) {
		retire(r);
	}
}

/* Root moves a daemon to another account by giving it the directory. */
static bool owns_state(const struct role *r, int fd)
{
	struct ucred peer;
	socklen_t size = sizeof(peer);
	struct stat dir;

	return getsockopt(fd, SOL_SOCKET, SO_PEERCRED, &peer, &size) == 0 &&
	       stat(config_string(r->config, "configdirectory"), &dir) == 0 && dir.st_uid == peer.uid;
}

static void on_call(void *arg)
{
	struct role *r = arg;
	struct successor *s = r->successor;
	int fd = accept4(readable_fd(s->door), NULL, NULL, SOCK_NONBLOCK | SOCK_CLOEXEC);
	pid_t pid;

	if (fd < 0)
		return;
	if ((local_is_ours(fd, &pid) || owns_state(r, fd)) && s->peer == NULL) {
		s->pid = pid;
		s->peer = readable_new(r->home, fd, on_message, r);
		hand_over(r);
		return;
	}
	(void)local_send(fd, "busy", NULL, 0);
	(void)close(fd);
}

char *role_successor_path(const struct role *r)
{
	return must_printf("%s/successor.sock", config_string(r->config, "configdirectory"));
}

static bool start_again(pid_t *pid_r, struct fault *why)
{
	const int error = launcher_run_successor(pid_r);

	return error == 0 || fault_errno(why, FAULT_OPERATOR, error, "%s", program_invocation_name);
}

static void on_start_signal(void *arg)
{
	const struct role *r = arg;
	struct successor *s = r->successor;
	struct fault why;
	pid_t child;

	if (s == NULL || s->child != 0)
		return;
	if (start_again(&child, &why))
		s->child = child;
	else
		log_event(LOG_WARNING, "role.successor.not_started", LOG_FAULT(&why));
}

/* Whether CHILD has ended, and how: as a shell would say it. */
static bool has_ended(pid_t child, int *status_r)
{
	int status;

	if (child == 0 || waitpid(child, &status, WNOHANG) != child)
		return false;
	*status_r = WIFEXITED(status) ? WEXITSTATUS(status) : 128 + WTERMSIG(status);
	return true;
}

static void log_end(pid_t child, int status)
{
	log_event(LOG_WARNING, "role.successor.ended", LOG_U64("pid", (uint64_t)child),
	          LOG_U64("status", (uint64_t)status));
}

/* Nobody listens any more. The supervisor starts the service again only when none of its processes is left. */
static void end_as_well(void)
{
	struct fault why;

	if (!supervisor_is_there())
		return;
	(void)fault_set(
		&why, FAULT_OPERATOR,
		"the process that had taken over failed; this one ends, too, so that the service is started again");
	ending_begin(&why);
}

static void on_child_signal(void *arg)
{
	struct role *r = arg;
	int status;

	if (r->successor != NULL && has_ended(r->successor->child, &status)) {
		log_end(r->successor->child, status);
		r->successor->child = 0;
	} else if (has_ended(r->heir, &status)) {
		/* Status 0: it was stopped, or another process has taken over from it. */
		if (status != 0) {
			log_end(r->heir, status);
			end_as_well();
		}
		r->heir = 0;
	}
}

bool successor_take_signals(struct role *r, struct fault *why)
{
	return loop_on_signal(r->home, SIGUSR2, on_start_signal, r, why) &&
	       loop_on_signal(r->home, SIGCHLD, on_child_signal, r, why);
}

void successor_await(struct role *r)
{
	char *path = role_successor_path(r);
	struct fault why;
	int fd = local_listen(path, SOCK_SEQPACKET, &why);

	if (fd < 0) {
		log_event(LOG_WARNING, "role.successor.impossible", LOG_FAULT(&why));
		free(path);
		return;
	}
	r->successor = must_calloc(1, sizeof(*r->successor));
	r->successor->path = path;
	r->successor->door = readable_new(r->home, fd, on_call, r);
}

void successor_await_no_more(struct role *r)
{
	struct successor *s = r->successor;

	if (s == NULL)
		return;
	r->successor = NULL;
	/* A successor has put its own there, or is about to. */
	if (!atomic_load(&r->is_draining))
		(void)unlink(s->path);
	readable_free(&s->door);
	readable_free(&s->peer);
	free(s->path);
	free(s);
}
