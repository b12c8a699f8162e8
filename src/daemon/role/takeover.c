/* takeover.c - the new process's side. Until it has told the old one that it serves, its end changes nothing. */
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#include "alloc.h"
#include "ending.h"
#include "inherited.h"
#include "instance.h"
#include "local_socket.h"
#include "log.h"
#include "role_private.h"

#define SOCKETS "sockets 1 "
#define LOOK_MS 20
/* How long this process may take to read what it needs. */
#define PATIENCE_MS 120000

struct takeover {
	int fd; /* to the old process */
	pid_t pid;
	struct timer *look;
	uint64_t since_ms;
};

static bool cannot_begin(const struct takeover *t, struct fault *why, const char *what)
{
	return fault_set(why, FAULT_OPERATOR, "process %ld serves with this configuration, and %s", (long)t->pid, what);
}

/* The old process's greeting, with its sockets. False with WHY. *HAS_ENDED_R: it has closed the connection, as one that
 * stops does. */
static bool receive_sockets(struct takeover *t, bool *has_ended_r, struct fault *why)
{
	int fds[INHERITED_MAX];
	size_t count = INHERITED_MAX;
	char text[256];

	*has_ended_r = false;
	errno = 0;
	if (!local_receive(t->fd, text, sizeof(text), fds, &count)) {
		*has_ended_r = errno != EAGAIN && errno != EWOULDBLOCK;
		return cannot_begin(t, why, "does not answer: stop it first");
	}
	inherited_add(fds, count);
	if (strncmp(text, SOCKETS, strlen(SOCKETS)) != 0)
		return cannot_begin(t, why, "another process is about to take its place");
	instance_continue(text + strlen(SOCKETS));
	return true;
}

bool takeover_begin(struct role *r, struct fault *why)
{
	char *path = role_successor_path(r);
	struct takeover t = { .fd = local_connect(path, SOCK_SEQPACKET, ROLE_ANSWER_MS) };
	struct stat file;
	/* Only root can give us the socket of another account's process. */
	const bool is_given = lstat(path, &file) == 0 && file.st_uid == geteuid();
	bool has_ended = true, ok;

	free(path);
	if (t.fd < 0)
		return true;
	ok = (local_is_ours(t.fd, &t.pid) || is_given) && receive_sockets(&t, &has_ended, why);
	if (!ok) {
		(void)close(t.fd);
		return has_ended;
	}
	log_event(LOG_INFO, "role.takeover.begun", LOG_U64("pid", (uint64_t)t.pid));
	r->takeover = must_calloc(1, sizeof(t));
	*r->takeover = t;
	return true;
}

/* The old process accepts nobody any more when this returns, or has ended, or hangs. */
static void relieve(const struct takeover *t)
{
	char text[64];
	size_t none = 0;

	if (!local_send(t->fd, "serving", NULL, 0) || !local_receive(t->fd, text, sizeof(text), NULL, &none))
		log_event(LOG_WARNING, "role.takeover.unanswered", LOG_U64("pid", (uint64_t)t->pid));
	else
		log_event(LOG_INFO, "role.takeover.finished", LOG_U64("pid", (uint64_t)t->pid));
}

static void look(void *arg)
{
	struct role *r = arg;
	const struct readiness now = role_readiness(r);
	struct fault why;

	if (!readiness_allows(&now, GATE_TAKEOVER)) {
		if (loop_now_ms(r->home) - r->takeover->since_ms < PATIENCE_MS)
			return;
		(void)cannot_begin(
			r->takeover, &why,
			"keeps running, since this one did not get the mailbox list from the mupdate server");
		timer_stop(r->takeover->look);
		ending_begin(&why);
		return;
	}
	timer_stop(r->takeover->look);
	atomic_store(&r->is_accepting, true); /* /readyz stays 200 while the sockets change hands */
	if (!role_serve_admin(r, &why)) {
		ending_begin(&why);
		return;
	}
	relieve(r->takeover);
	takeover_give_up(r);
	r->class->succeed(r->arg);
	role_begin_serving(r);
}

void takeover_finish(struct role *r)
{
	r->takeover->since_ms = loop_now_ms(r->home);
	r->takeover->look = timer_new(r->home, look, r);
	timer_start(r->takeover->look, LOOK_MS, LOOK_MS);
}

void takeover_give_up(struct role *r)
{
	struct takeover *t = r->takeover;

	if (t == NULL)
		return;
	r->takeover = NULL;
	timer_free(&t->look);
	(void)close(t->fd);
	free(t);
}
