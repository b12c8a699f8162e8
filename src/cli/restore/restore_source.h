/* restore_source.h - opens the partitions of a backup for reading, at the state that the operator has chosen. */
#ifndef ROOST_CLI_RESTORE_SOURCE_H
#define ROOST_CLI_RESTORE_SOURCE_H

#include "arena.h"
#include "restore_mail.h"
#include "store_set.h"

struct restore_source {
	struct store_set stores;
	struct arena arena;
	struct archive *archive;
	const char *server; /* whose backup at backup_url it is; otherwise NULL */
	uint64_t time;      /* of that state, or somewhat earlier, in seconds since 1970; 0: unknown */
};

/* The caller closes S in either case. */
bool restore_source_open(struct restore_source *s, const struct restore_selection *a, struct fault *why);
void restore_source_close(struct restore_source *s);

/* Open only the index of SERVER's last backup at backup_url up to the time UNTIL (0: any), after skipping SKIP of them.
 * The caller closes S in either case. */
bool restore_source_open_index(struct restore_source *s, const struct restore_selection *a, const char *server,
                               uint64_t until, size_t skip, struct fault *why);

#endif
