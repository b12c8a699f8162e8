/* partition_files.h - small files that mark something in a partition's directory, and removing directories. */
#ifndef ROOST_STORE_PARTITION_FILES_H
#define ROOST_STORE_PARTITION_FILES_H

#include "store_types.h"

/* The file beside the segments that keeps space for compacting a full disk. */
#define COMPACTION_RESERVE "reserve"

/* A file that holds an LSN in decimal; a missing one is 0. */
bool store_read_lsn(const char *path, lsn_t *lsn_r, struct fault *why);
bool store_write_lsn(const char *path, lsn_t lsn, struct fault *why);
/* The LSNs of the files in DIR that are called LSN (16 hexadecimal digits) and SUFFIX, the newest first; the caller
 * frees. */
bool store_list_lsns(const char *dir, const char *suffix, lsn_t **lsns_r, size_t *count_r, struct fault *why);
/* Of the directories below a journal: the packs, and their catalog, which may have been set aside. */
#define JOURNAL_TREE_DEPTH 3
/* Remove DIR with what is in it, to DEPTH below. True where it does not exist. It fails if DIR is a symbolic link, and
 * follows none below it, because root may run it in a directory of the daemons. */
bool store_remove_tree(const char *dir, int depth, struct fault *why);

#endif
