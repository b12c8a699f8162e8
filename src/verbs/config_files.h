/* config_files.h - whether a daemon of this host can use the files that its configuration names. */
#ifndef ROOST_VERBS_CONFIG_FILES_H
#define ROOST_VERBS_CONFIG_FILES_H

#include "config.h"

/* C has all keys that its role needs. Print a line on standard error for each problem; how many there are. For a
 * process with one thread: root takes the rights of the user roost meanwhile, if C is in /etc/roost. */
size_t config_files_tell_problems(const struct config *c);

#endif
