/* directory_report.h - records the runs and checks of a member's backup directory for `roost status`. If the cluster
 * cannot be reached, the functions print a warning. ERROR is NULL after a success. */
#ifndef ROOST_CLI_DIRECTORY_REPORT_H
#define ROOST_CLI_DIRECTORY_REPORT_H

#include "backup_directory.h"

/* C is the member's configuration. BEGAN is in seconds since 1970. */
void directory_report_run(const struct config *c, const char *dir, int64_t began, bool is_checked, const char *error);
/* C is any configuration. The manifest names the member, unless it is lost. */
void directory_report_check(const struct config *c, const char *dir, enum backup_check check, const char *error);
/* If the cluster cannot be asked, no check is due, because each run would repeat it. */
bool directory_report_is_due(const struct config *c, const char *dir, enum backup_check check);
/* False with WHY. */
bool directory_report_retire(const struct config *c, const char *server, const char *dir, struct fault *why);

#endif
