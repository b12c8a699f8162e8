/* mounts.c - reads the tables of mounts. It accesses no other mount point, because that file server may hang. */
#include "mounts.h"

#include <glob.h>
#include <libgen.h>
#include <mntent.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "file.h"

#define MAX_MOUNT_UNIT 65536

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

static void keep_innermost(char *candidate, const char *path, char point[PATH_MAX])
{
	size_t n = strlen(candidate);

	while (n > 0 && strchr("/ \t\r\n", candidate[n - 1]) != NULL)
		candidate[--n] = '\0';
	if (n > strlen(point) && path_is_within(path, candidate))
		memcpy(point, candidate, n + 1);
}

bool mount_point_of(const char *table, const char *path, char point_r[PATH_MAX])
{
	FILE *f = setmntent(table, "re");
	char line[PATH_MAX];
	struct mntent e;

	point_r[0] = '\0';
	if (f == NULL)
		return false;
	while (getmntent_r(f, &e, line, sizeof(line)) != NULL)
		keep_innermost(e.mnt_dir, path, point_r);
	(void)endmntent(f);
	return point_r[0] != '\0';
}

static void read_mount_unit(const char *unit, const char *path, char point[PATH_MAX])
{
	struct buffer text = { 0 };
	char line[PATH_MAX];

	(void)file_read_all(unit, MAX_MOUNT_UNIT, &text, NULL, NULL);
	for (struct bytes rest = buffer_bytes(&text); rest.n > 0;) {
		const struct bytes next = bytes_cut(&rest, '\n');

		(void)snprintf(line, sizeof(line), "%.*s", BYTES_FMT(next));
		if (bytes_starts(next, BYTES_LIT("Where")))
			keep_innermost(line + strcspn(line, "/"), path, point);
	}
	buffer_fini(&text);
}

bool mount_point_planned(const char *path, char point_r[PATH_MAX])
{
	glob_t units = { 0 };

	(void)mount_point_of("/etc/fstab", path, point_r);
	(void)glob("/etc/systemd/system/*.mount", 0, NULL, &units);
	for (size_t i = 0; i < units.gl_pathc; i++)
		read_mount_unit(units.gl_pathv[i], path, point_r);
	globfree(&units);
	return point_r[0] != '\0';
}

bool mount_is_present(const char *path, struct fault *why)
{
	char real[PATH_MAX], planned[PATH_MAX], present[PATH_MAX];

	path_resolve_nearest(path, real);
	if (!mount_point_planned(real, planned) || access(MOUNTS_PRESENT, R_OK) != 0 ||
	    (mount_point_of(MOUNTS_PRESENT, real, present) && path_is_within(present, planned)))
		return true;
	return fault_set(why, FAULT_OPERATOR,
	                 "%s is not mounted; mount it, or remove its entry in /etc/fstab or its mount unit", planned);
}
