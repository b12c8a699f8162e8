/* partition_files.h - the lock and the small files of a partition's directory, and removing directories. */
#ifndef ROOST_STORE_PARTITION_FILES_H
#define ROOST_STORE_PARTITION_FILES_H

#include "buffer.h"
#include "store_types.h"

/* The file beside the segments that keeps space for compacting a full disk. */
#define COMPACTION_RESERVE "reserve"

/* Reads DIR/NAME, which has at most LIMIT bytes, and passes it to PARSE, which returns false if it is damaged. A
 * missing file is no failure, and leaves TO unchanged. */
bool store_read_file(const char *dir, const char *name, size_t limit, bool (*parse)(struct bytes text, void *to),
                     void *to, struct fault *why);
/* Replaces DIR/NAME as file_replace() does, and frees CONTENT. */
bool store_write_file(const char *dir, const char *name, struct buffer *content, struct fault *why);
/* The file DIR/NAME holds an LSN in decimal; a missing one is 0. */
bool store_read_lsn(const char *dir, const char *name, lsn_t *lsn_r, struct fault *why);
bool store_write_lsn(const char *dir, const char *name, lsn_t lsn, struct fault *why);
/* Locks DIR/lock without waiting, and returns the descriptor that holds the lock, or -1. */
int store_lock_dir(const char *dir, struct fault *why);
/* The same for a tool, which thereby keeps daemons from opening DIR. If the lock is held, WHY advises the operator to
 * stop the member. */
int store_lock_stopped(const char *dir, struct fault *why);
/* The LSNs of the files in DIR that are called LSN (16 hexadecimal digits) and SUFFIX, the newest first; the caller
 * frees. */
bool store_list_lsns(const char *dir, const char *suffix, lsn_t **lsns_r, size_t *count_r, struct fault *why);
/* Of the directories below a journal: the packs, and their catalog, which may have been set aside. */
#define JOURNAL_TREE_DEPTH 3
/* Remove DIR with what is in it, to DEPTH below. True where it does not exist. It fails if DIR is a symbolic link, and
 * follows none below it, because root may run it in a directory of the daemons. */
bool store_remove_tree(const char *dir, int depth, struct fault *why);

#endif
