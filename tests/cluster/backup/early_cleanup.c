/* early_cleanup.c - a preloaded library that removes a restore test's directory right after its first creation, as
 * the cleanup of a concurrent backup can. */
#include <fcntl.h>
#include <stdbool.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

int mkdir(const char *path, mode_t mode)
{
	static bool has_removed;
	const int result = mkdirat(AT_FDCWD, path, mode);

	if (result == 0 && !has_removed && strstr(path, "/restore-test") != NULL && rmdir(path) == 0) {
		has_removed = true;
		(void)fputs("the directory was removed\n", stderr);
	}
	return result;
}
