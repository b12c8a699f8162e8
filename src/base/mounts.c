/* mounts.c - reads the tables of mounts. It accesses no other mount point, because that file server may hang. */
#include "mounts.h"

#include <libgen.h>
#include <mntent.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

void path_resolve_nearest(const char *path, char real_r[PATH_MAX])
{
	char copy[PATH_MAX], *rest = copy;

	(void)snprintf(copy, sizeof(copy), "%s", path);
	while (realpath(rest, real_r) == NULL)
		rest = strcmp(rest, ".") == 0 ? memcpy(copy, "/", 2) : dirname(rest);
}

bool path_is_within(const char *path, const char *dir)
{
	const size_t n = strcmp(dir, "/") == 0 ? 0 : strlen(dir);

	return strncmp(path, dir, n) == 0 && (path[n] == '/' || path[n] == '\0');
}

bool mount_point_of(const char *table, const char *path, char point_r[PATH_MAX])
{
	FILE *f = setmntent(table, "re");
	char line[PATH_MAX];
	struct mntent e;

	point_r[0] = '\0';
	if (f == NULL)
		return false;
	while (getmntent_r(f, &e, line, sizeof(line)) != NULL) {
		size_t n = strlen(e.mnt_dir);

		while (n > 0 && e.mnt_dir[n - 1] == '/')
			e.mnt_dir[--n] = '\0';
		if (n > strlen(point_r) && path_is_within(path, e.mnt_dir))
			memcpy(point_r, e.mnt_dir, n + 1);
	}
	(void)endmntent(f);
	return point_r[0] != '\0';
}

bool mount_is_present(const char *path, struct fault *why)
{
	char real[PATH_MAX], planned[PATH_MAX], present[PATH_MAX];

	path_resolve_nearest(path, real);
	if (!mount_point_of(MOUNTS_PLANNED, real, planned) || access(MOUNTS_PRESENT, R_OK) != 0 ||
	    (mount_point_of(MOUNTS_PRESENT, real, present) && path_is_within(present, planned)))
		return true;
	return fault_set(why, FAULT_OPERATOR, "%s is not mounted; mount it, or remove it from " MOUNTS_PLANNED,
	                 planned);
}
