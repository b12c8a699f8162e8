/* backup_lib.h - backs up and restores a single partition of the server "north". */
#ifndef ROOST_UNIT_BACKUP_LIB_H
#define ROOST_UNIT_BACKUP_LIB_H

#include <fcntl.h>

#include "file.h"
#include "store_backup.h"
#include "store_lib.h"

static inline bool backup_in_state(const struct store_options *o, const char *dir, enum backup_state state, FILE *out,
                                   struct fault *why)
{
	const struct backup_request r = { .run = { "north", "one", state, 1 }, .out = out };

	return store_backup(o, dir, &r, why) && store_backup_record(dir, &r.run, 1, why);
}

struct daemon_locks {
	int index, catalog;
};

static inline int lock_database(const char *name, const char *dir)
{
	const struct flock shared = { .l_type = F_RDLCK, .l_len = 1 };
	char *path = must_printf("%s/%s/%s/lock.mdb", base, name, dir);
	const int fd = open(path, O_RDONLY | O_CLOEXEC);

	assert_int_equal(fcntl(fd, F_OFD_SETLK, &shared), 0);
	free(path);
	return fd;
}

/* LMDB's lock belongs to a process, so a backup in the test's process takes itself for the only user of the open store
 * NAME. Versions 0.9.27 to 0.9.31 then destroy the shared mutexes when it ends. These locks belong to their
 * descriptors, and so act like those of a daemon. The store must have packs. */
static inline struct daemon_locks lock_as_daemon(const char *name)
{
	return (struct daemon_locks){ lock_database(name, "index"), lock_database(name, "journal/packs/catalog") };
}

static inline void unlock_as_daemon(struct daemon_locks *locks)
{
	file_close(&locks->index);
	file_close(&locks->catalog);
}

static inline bool backup_partition(const struct store_options *o, const char *dir, FILE *out, struct fault *why)
{
	return backup_in_state(o, dir, BACKUP_IN_SYNC, out, why);
}

static inline bool restore_partition(const struct store_options *o, const char *dir, lsn_t lsn, bool is_exact,
                                     FILE *out, struct fault *why)
{
	const struct restore_request r = { .server = "north", .is_exact = is_exact, .out = out };
	const struct restore_part part = { o, "default", true, (char *)(uintptr_t)dir, lsn };

	return store_restore(&part, 1, false, &r, why);
}

#endif
