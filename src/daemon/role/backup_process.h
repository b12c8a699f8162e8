/* backup_process.h - a child process that does one job of a backup (backup_round.h).
 * Main thread only. */
#ifndef ROOST_ROLE_BACKUP_PROCESS_H
#define ROOST_ROLE_BACKUP_PROCESS_H

#include <jansson.h>
#include <sys/types.h>

#include "config.h"

/* Zero-initialize it. */
struct backup_process {
	json_t *job;     /* NULL: there is none */
	json_t *outcome; /* NULL until the process has ended */
	pid_t pid;
	int output;
};

/* Takes JOB. A failure becomes the outcome. */
void backup_process_start(struct backup_process *p, const struct config *c, json_t *job);
/* Returns whether there is an outcome. It does not wait. */
bool backup_process_poll(struct backup_process *p, const struct config *c);
/* Make the process end soon. */
void backup_process_kill(const struct backup_process *p);
/* Kill the process if it runs, and forget the job. */
void backup_process_end(struct backup_process *p);

#endif
