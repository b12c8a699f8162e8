/* restore_marker.c - the files "restoring" and "restoring.done" of a partition. */
#include "restore_marker.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#include "alloc.h"
#include "file.h"

#define PENDING "restoring"
#define COMMITTED "restoring.done"

bool restore_marker_check(const char *dir, struct fault *why)
{
	return (!file_exists_in(dir, PENDING) && !file_exists_in(dir, COMMITTED)) ||
	       fault_set(
		       why, FAULT_OPERATOR,
		       "%s: a restore from a backup has not finished, so mail may be missing: run the same \"roost restore\" again, or empty the directory",
		       dir);
}

bool restore_marker_is_pending(const char *dir)
{
	return file_exists_in(dir, PENDING);
}

bool restore_marker_is_committed(const char *dir, struct bytes plan)
{
	char *path = must_printf("%s/" COMMITTED, dir);
	struct buffer text = { 0 };
	bool is = file_read_all(path, plan.n + 1, &text, NULL, NULL) && bytes_equal(buffer_bytes(&text), plan);

	buffer_fini(&text);
	free(path);
	return is;
}

bool restore_marker_write(const char *dir, struct bytes plan, struct fault *why)
{
	char *path = must_printf("%s/" PENDING, dir);
	bool ok = file_remove_in(dir, COMMITTED, why) && file_replace(path, plan, 0600, why);

	free(path);
	return ok;
}

bool restore_marker_commit(const char *dir, struct fault *why)
{
	char *from = must_printf("%s/" PENDING, dir), *to = must_printf("%s/" COMMITTED, dir);
	bool ok = rename(from, to) == 0 || fault_errno(why, FAULT_OPERATOR, errno, "%s: cannot be renamed", from);

	free(from);
	free(to);
	return ok && file_sync_dir(dir, why);
}

bool restore_marker_remove(const char *dir, struct fault *why)
{
	return file_remove_in(dir, PENDING, why) && file_remove_in(dir, COMMITTED, why) && file_sync_dir(dir, why);
}
