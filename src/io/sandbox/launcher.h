/* launcher.h - starts the few programs that cannot run in their daemon's sandbox.
 *
 * sendmail gains privileges, a learner uses files of its own, and a frontend's successor needs the sandbox of its own
 * version and configuration. The launcher is a process that the daemon forks before it confines itself. It does not
 * trust the daemon: it reads the programs' paths from the configuration itself, and checks their arguments.
 *
 * The programs become children of the daemon. Without a launcher, the functions act directly. Any thread. */
#ifndef ROOST_SANDBOX_LAUNCHER_H
#define ROOST_SANDBOX_LAUNCHER_H

#include <sys/types.h>

#include "config.h"

/* The process must have one thread. With FOR_SUCCESSORS, the launcher starts only those, and otherwise only mailers. */
bool launcher_start(const struct config *c, bool for_successors, struct fault *why);
/* Makes it read the configuration again. */
void launcher_reload(void);
/* Whether there was a launcher, and it has ended. */
bool launcher_is_lost(void);

/* These two return 0 or an error number, and the caller waits for the child. A mailer is `sendmail` or a learner. It
 * gets a process group of its own, and OUTPUT also as its standard error. */
int launcher_run_mailer(const char *const *argv, int input, int output, pid_t *pid_r);
/* Runs this process's command line again. */
int launcher_run_successor(pid_t *pid_r);

/* When memory runs out, the kernel is to kill PID first. A sandbox cannot write to /proc. */
void launcher_offer_to_oom_killer(pid_t pid);

#endif
