/* mounts.h - finds the disk on which a path is, or on which it is meant to be. The functions block. Any thread. */
#ifndef ROOST_BASE_MOUNTS_H
#define ROOST_BASE_MOUNTS_H

#include <limits.h>

#include "fault.h"

#define MOUNTS_PRESENT "/proc/self/mounts"

/* Resolves PATH, or the nearest directory above it that exists. */
void path_resolve_nearest(const char *path, char real_r[PATH_MAX]);
/* Whether PATH is DIR or is below it. Both are resolved. */
bool path_is_within(const char *path, const char *dir);

/* The innermost mount point of TABLE that contains the resolved PATH. False: there is none except the root. */
bool mount_point_of(const char *table, const char *path, char point_r[PATH_MAX]);
/* The same for /etc/fstab together with the operator's mount units of systemd. */
bool mount_point_planned(const char *path, char point_r[PATH_MAX]);
/* False with WHY: a disk is planned for PATH, and is not mounted. PATH need not exist. */
bool mount_is_present(const char *path, struct fault *why);

#endif
