/* backup_source.h - finds out whether the member that is about to be backed up has all of its server's mail. */
#ifndef ROOST_VERBS_BACKUP_SOURCE_H
#define ROOST_VERBS_BACKUP_SOURCE_H

#include "backup_manifest.h"
#include "config.h"

/* Fill *RUN_R for the member that CONFIG describes and whose first partition is in DIR. If the state is BACKUP_STALE,
 * *REASON_R explains it. A member with peers asks the directory, which can block for some seconds. */
void backup_source_examine(const struct config *config, const char *dir, struct backup_run *run_r,
                           struct fault *reason_r);

/* Print the server, age and source of the backup in DIR. With ONLY_WARNINGS a backup of a good source is not shown. */
void backup_source_describe(const char *dir, bool only_warnings, FILE *to);

#endif
