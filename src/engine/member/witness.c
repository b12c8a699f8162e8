/* witness.c - the backend's side: starting the witness, and what it is given.
 *
 * The same executable is started, so that it shares no memory with the daemon. It gets two descriptors and no other: a
 * pidfd of this process, which cannot come to mean another one, and a pipe with the secret and the addresses of whom to
 * tell. It reads the pipe only when this process has ended. */
#include "witness.h"

#include <errno.h>
#include <fcntl.h>
#include <openssl/sha.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>
#include <sys/random.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include "alloc.h"
#include "fault.h"
#include "log.h"
#include "process.h"
#include "witness_process.h"

extern char **environ;

struct witness {
	pid_t pid;
	int to; /* the pipe */
	uint8_t digest[WITNESS_DIGEST];
	_Atomic uint32_t added; /* a bit for each member */
};

void witness_digest_of(struct bytes secret, uint8_t digest_r[WITNESS_DIGEST])
{
	(void)SHA256(secret.p, secret.n, digest_r);
}

const uint8_t *witness_digest(const struct witness *w)
{
	return w->digest;
}

/* What is preloaded into the daemon is not meant for it. */
static char **own_environment(void)
{
	size_t count = 0, n = 0;
	char **own;

	while (environ[count] != NULL)
		count++;
	own = must_calloc(count + 1, sizeof(*own));
	for (size_t i = 0; i < count; i++) {
		if (strncmp(environ[i], "LD_PRELOAD=", 11) != 0)
			own[n++] = environ[i];
	}
	return own;
}

static int spawn(pid_t *pid_r, const char *const *args, int process, int from)
{
	const int fds[] = {
		[WITNESS_PIPE] = from, [STDOUT_FILENO] = -1, [STDERR_FILENO] = -1, [WITNESS_PROCESS] = process
	};
	char **environment = own_environment();
	const struct process_options o = { .program = PROCESS_SELF,
		                           .argv = args,
		                           .environment = environment,
		                           .fds = fds,
		                           .fd_count = WITNESS_PROCESS + 1,
		                           .closes_other_fds = true,
		                           .resets_signals = true };
	const int rc = process_start(&o, pid_r);

	free(environment);
	return rc;
}

/* DESCRIPTOR beyond those that the witness has, or -1. */
static int move_up(int descriptor)
{
	int moved = descriptor < 0 ? -1 : fcntl(descriptor, F_DUPFD_CLOEXEC, WITNESS_PROCESS + 1);

	if (descriptor >= 0)
		(void)close(descriptor);
	return moved;
}

static bool start(struct witness *w, const struct config *c, struct fault *why)
{
	const char *ca = config_string(c, "tls_client_ca_file");
	const char *tls = config_string(c, "tls_server_cert") != NULL ? WITNESS_TLS : WITNESS_CLEAR;
	const char *const args[] = { "roost", WITNESS_VERB, config_string(c, "member"), tls, ca, NULL };
	int process = move_up((int)syscall(SYS_pidfd_open, getpid(), 0)), ends[2] = { -1, -1 }, rc = errno, from;

	if (process < 0)
		return fault_errno(why, FAULT_OPERATOR, rc, "pidfd_open");
	if (pipe2(ends, O_CLOEXEC) != 0) {
		rc = errno;
		(void)close(process);
		return fault_errno(why, FAULT_OPERATOR, rc, "pipe");
	}
	from = move_up(ends[0]);
	w->to = ends[1];
	rc = spawn(&w->pid, args, process, from);
	(void)close(from);
	(void)close(process);
	return rc == 0 || fault_errno(why, FAULT_OPERATOR, rc, "start of the witness");
}

struct witness *witness_start(const struct config *config)
{
	struct witness *w;
	uint8_t secret[WITNESS_SECRET];
	struct bytes second;
	struct fault why;

	if (!config_word(config, "sync_peers", 1, &second))
		return NULL;
	w = must_calloc(1, sizeof(*w));
	w->to = -1;
	if (!start(w, config, &why)) {
		log_event(LOG_WARNING, "driver.witness.missing", LOG_FAULT(&why));
		witness_stop(&w);
		return NULL;
	}
	if (getrandom(secret, sizeof(secret), 0) != (ssize_t)sizeof(secret) ||
	    write(w->to, secret, sizeof(secret)) != (ssize_t)sizeof(secret)) {
		witness_stop(&w);
		return NULL;
	}
	witness_digest_of(bytes_make(secret, sizeof(secret)), w->digest);
	explicit_bzero(secret, sizeof(secret));
	return w;
}

void witness_stop(struct witness **wp)
{
	struct witness *w = *wp;

	if (w == NULL)
		return;
	*wp = NULL;
	if (w->pid > 0) {
		(void)kill(w->pid, SIGKILL); /* a child that was not waited for: no other process has its number */
		(void)waitpid(w->pid, NULL, 0);
	}
	if (w->to >= 0)
		(void)close(w->to);
	free(w);
}

void witness_add(struct witness *w, unsigned peer, const char *address)
{
	char *line;

	/* Each writer tells of the same member. */
	if ((atomic_fetch_or(&w->added, 1u << peer) >> peer & 1) != 0)
		return;
	line = must_printf("%s\n", address);
	/* A pipe holds far more than the addresses of all members. Without a witness at its other end it fails. */
	if (write(w->to, line, strlen(line)) != (ssize_t)strlen(line))
		w->added &= ~(1u << peer);
	free(line);
}
