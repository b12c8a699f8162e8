/* sandbox.h - an environment that is the same in every run.
 *
 * A run has its own process ids, host name, loopback network and temporary directory, and one processor. It cannot
 * reach any other network, and its processes and files disappear with the scheduler. */
#ifndef ROOST_SCHEDULER_SANDBOX_H
#define ROOST_SCHEDULER_SANDBOX_H

#include <sys/types.h>

#define SANDBOX_TMPDIR "/dev/shm/tmp"

/* Returns in a child that is process 1 of the sandbox, while the caller waits and exits with its status. Exits with
 * EXIT_NOT_PERMITTED if the namespaces are not available. SLOT selects the processor; -1 keeps the current one. */
void sandbox_enter(int slot);

void sandbox_set_next_pid(pid_t pid);

/* Copies the temporary directory's content into DIRECTORY, which was opened before sandbox_enter(). */
void sandbox_keep_files(int directory);

#endif
