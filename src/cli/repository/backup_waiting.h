/* backup_waiting.h - how a daemon's backup process reports that it is waiting for a bucket. */
#ifndef ROOST_CLI_BACKUP_WAITING_H
#define ROOST_CLI_BACKUP_WAITING_H

#include <jansson.h>

#include "config.h"

/* From now on, log each report of a patient store. If JOB is a server's run, also store the report in its record, from
 * which `roost backup` prints it. Both arguments outlive all stores of the process. */
void backup_waiting_report(const struct config *c, const json_t *job);

#endif
