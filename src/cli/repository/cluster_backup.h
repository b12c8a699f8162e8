/* cluster_backup.h - the forms of `roost backup` and `roost restore` that use backup_url. C is from
 * backup_settings_of(). They print their progress, and return false with WHY. */
#ifndef ROOST_CLI_CLUSTER_BACKUP_H
#define ROOST_CLI_CLUSTER_BACKUP_H

#include "args.h"

/* backup_request.c: begin a round, and wait for its outcome. */
bool cluster_backup_make(const struct args *a, const struct config *c, struct fault *why);
/* Save only this host's files. */
bool cluster_backup_files(const struct config *c, struct fault *why);

/* backup_key_copy.c: record that the file COPY, or standard input for "-", has the newest key or the recovery key. */
bool cluster_backup_confirm_key(const struct config *c, const char *copy, struct fault *why);

/* backup_inspect.c. DIR is a member's backup directory; NULL: backup_url. */
bool cluster_backup_list(const struct args *a, const struct config *c, const char *dir, struct fault *why);
bool cluster_backup_test(const struct args *a, const struct config *c, const char *dir, struct fault *why);

/* restore_host.c: the member of C, or all daemons of this host. */
bool cluster_restore_member(const struct args *a, const struct config *c, struct fault *why);
bool cluster_restore_host(const struct args *a, const struct config *c, struct fault *why);
/* Put back the archived mail of the member of C, which may be running. */
bool cluster_restore_archive(const struct config *c, struct fault *why);

/* backup_worker.c: the process that a daemon starts (backup_round.h). Returns the exit status. */
int backup_worker_main(void);
/* Have the command fail when it has restored the rest. */
void restore_report_losses(void);

#endif
