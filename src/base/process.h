/* process.h - starts other programs.
 *
 * A child inherits the signal mask of the thread that starts it, the ignored signals, and every descriptor without
 * FD_CLOEXEC. Most threads of a daemon block all signals, so a child that kept the mask could not be terminated.
 * process_start() therefore always empties the mask, and the caller chooses what else the child inherits. It uses
 * posix_spawn(), because fork() would copy the daemon's page tables. */
#ifndef ROOST_BASE_PROCESS_H
#define ROOST_BASE_PROCESS_H

#include <sys/types.h>

/* This is the running executable, even if an upgrade has replaced its file. */
#define PROCESS_SELF "/proc/self/exe"

struct process_options {
	const char *program;      /* a path; if it is NULL, argv[0] is searched for in PATH */
	const char *const *argv;  /* ends with NULL */
	char *const *environment; /* if it is NULL, the child gets that of this process */
	/* fds[i] becomes the child's descriptor i, and -1 denotes /dev/null. They are installed in ascending order, so
	 * fds[i] must not be a descriptor below i. */
	const int *fds;
	int fd_count;
	bool closes_other_fds; /* except for the three standard streams */
	bool resets_signals;   /* otherwise ignored signals, such as a daemon's SIGPIPE, remain ignored */
	bool has_own_group;    /* so that kill(-pid) also reaches the child's children */
};

/* Starts a program, and returns 0 or an error number. The caller keeps its descriptors, and must wait for the child.
 * Any thread. */
int process_start(const struct process_options *o, pid_t *pid_r);

#endif
