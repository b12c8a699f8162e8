/* processes.h - starting the command, letting one thread run, and the signals and exits that follow from it.
 *
 * Every thread is stopped by ptrace, except the one in processes_continue(). Exits are awaited completely before the
 * next decision, so their timing has no effect. */
#ifndef ROOST_SCHEDULER_PROCESSES_H
#define ROOST_SCHEDULER_PROCESSES_H

#include "tracee.h"

/* The command's exit code, or -1 while it runs. */
extern int command_exit_code;

/* Exits with EXIT_NOT_PERMITTED if the command cannot be traced. */
void processes_start(char **command);

/* Runs T until it stops before a traced call, and then returns true, with t->regs set. False: it has stopped for
 * another reason, or it has ended and is freed. */
bool processes_continue(struct thread *t);

/* After SIGKILL, the process is freed, and so is any other that ends with it. */
void process_signal(struct process *p, int signal);

/* Whether a pending signal interrupts the wait of T. */
bool thread_has_signal(const struct thread *t);

/* Sends SIGALRM where it is due. Returns the time of the next alarm. */
uint64_t processes_ring_alarms(void);

void processes_kill_all(void);

#endif
