/* backup_lib.h - backs up and restores a single partition of the server "north". */
#ifndef ROOST_UNIT_BACKUP_LIB_H
#define ROOST_UNIT_BACKUP_LIB_H

#include "store_backup.h"

static inline bool backup_in_state(const struct store_options *o, const char *dir, enum backup_state state, FILE *out,
                                   struct fault *why)
{
	const struct backup_request r = { .run = { "north", "one", state, 1 }, .out = out };

	return store_backup(o, dir, &r, why) && store_backup_record(dir, &r.run, 1, why);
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
