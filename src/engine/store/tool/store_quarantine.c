/* store_quarantine.c - taking a partition out of the way as it is, so that the member gets all of it again. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "alloc.h"
#include "clock.h"
#include "file.h"
#include "partition_files.h"
#include "store_fill.h"
#include "store_tool.h"
#include "utc.h"

/* Below the partition's directory itself, which may be where a disk is mounted. What waits to be merged stays, and what
 * has come of a copy. The journal goes first: without it, and with an index, nothing starts. */
static const char *const parts[] = { "journal",  "journal.old", "index.boot",     "index",       "floor",
	                             "restored", "restoring",   "restoring.done", STORE_FILL_DIR };

bool store_has_content(const char *dir)
{
	for (size_t i = 0; i < sizeof(parts) / sizeof(parts[0]); i++) {
		if (file_exists_in(dir, parts[i]))
			return true;
	}
	return false;
}

static bool move_parts(const char *dir, const char *aside, struct fault *why)
{
	bool ok = true;

	for (size_t i = 0; ok && i < sizeof(parts) / sizeof(parts[0]); i++) {
		char *from = must_printf("%s/%s", dir, parts[i]), *to = must_printf("%s/%s", aside, parts[i]);

		if (rename(from, to) != 0 && errno != ENOENT)
			ok = fault_errno(why, FAULT_OPERATOR, errno, "%s: cannot be moved to %s", from, to);
		free(from);
		free(to);
	}
	return ok;
}

bool store_quarantine(const char *dir, store_confirm_fn *confirm, void *arg, char **aside_r, struct fault *why)
{
	char *aside;
	char stamp[UTC_TEXT];
	int fd = store_lock_stopped(dir, why);
	bool ok = fd >= 0;

	if (!ok)
		return false;
	utc_text(clock_wall_s(), UTC_IN_NAMES, stamp);
	aside = must_printf("%s/set-aside-%s", dir, stamp);
	if (!store_has_content(dir))
		ok = fault_set(why, FAULT_OPERATOR, "%s: contains no files of a member", dir);
	/* Asked with the lock: nothing can start meanwhile. */
	ok = ok && confirm(arg, why);
	if (ok && mkdir(aside, 0700) != 0)
		ok = fault_errno(why, FAULT_OPERATOR, errno, "%s: cannot be created", aside);
	if (ok)
		file_give(aside);
	ok = ok && move_parts(dir, aside, why) && file_sync_dir(aside, why) && file_sync_dir(dir, why);
	file_close(&fd);
	if (ok)
		*aside_r = aside;
	else
		free(aside);
	return ok;
}
