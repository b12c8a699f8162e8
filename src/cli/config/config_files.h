/* config_files.h - whether a daemon can run on this host with its configuration. */
#ifndef ROOST_VERBS_CONFIG_FILES_H
#define ROOST_VERBS_CONFIG_FILES_H

#include "cmd_config.h"

/* Whether C is a sample, or meant for another host: it names accounts in /etc/roost that are not there, and is not in
 * that directory itself. */
bool config_files_are_elsewhere(const struct config *c);
/* C has no problem as a configuration of ROLE. Print a line on standard error for each problem with what it needs of
 * this host, and return their number. With CHECKS_DATES a certificate must also be valid today. For a process with one
 * thread: root takes the rights of the daemon's account meanwhile, if C is in /etc/roost. */
size_t config_files_tell_problems(const struct config *c, const struct cli_daemon *role, bool checks_dates);

#endif
