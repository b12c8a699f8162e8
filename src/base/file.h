/* file.h - checked file I/O: every function does all of its work or says why not. They block: not for a loop's thread,
 * except at start. Faults name the path and are FAULT_OPERATOR. */
#ifndef ROOST_BASE_FILE_H
#define ROOST_BASE_FILE_H

#include <sys/types.h>
#include <sys/uio.h>

#include "buffer.h"
#include "fault.h"

/* PATH was just made. Where root did that in another user's directory, let it be that user's, whose daemon has to read
 * it. */
void file_give(const char *path);
/* Open PATH; O_CLOEXEC is added, and with O_CREAT file_give() called. Returns the descriptor, or -1 with WHY set. */
int file_open(const char *path, int flags, mode_t mode, struct fault *why);
bool file_is_readable(const char *path, struct fault *why);
/* Returns whether DIR/NAME exists. Symbolic links are followed. */
bool file_exists_in(const char *dir, const char *name);
/* Removes the file DIR/NAME if it exists. The directory is not synced. WHY may be NULL. */
bool file_remove_in(const char *dir, const char *name, struct fault *why);
/* Close and set to -1; an error of close() is logged by nobody: data that matters was synced before. */
void file_close(int *fd);
/* Exactly N bytes from OFF. False with WHY set also where the file is shorter. PATH is for the message. */
bool file_pread(int fd, void *to, size_t n, off_t off, const char *path, struct fault *why);
/* Start to read the bytes from START to END into the page cache, without waiting for them. */
void file_request(int fd, uint64_t start, uint64_t end);
/* All of the vector at OFF, going on after short writes. V is used up. *written_r bytes were written even on failure.
 */
bool file_pwritev(int fd, struct iovec *v, int count, off_t off, const char *path, size_t *written_r,
                  struct fault *why);
/* Whether the file system is known to write over old bytes where they are, which takes no more space. */
bool file_overwrites_in_place(int fd);
/* The space on the file system of PATH. Every field is UINT64_MAX where it has no limit or cannot be asked, so such a
 * disk never counts as full. */
struct file_space {
	uint64_t size;
	uint64_t available; /* bytes, for a user who is not root */
	uint64_t inodes;    /* that are available */
};
struct file_space file_space(const char *path);
/* A number that changes when the file is written or replaced; 0: it does not exist. */
uint64_t file_version(const char *path);
bool file_datasync(int fd, const char *path, struct fault *why);
/* Sync a directory, after creating, renaming or removing an entry in it. */
bool file_sync_dir(const char *dir, struct fault *why);
/* Replace PATH so that a crash leaves either the old or the new content: write beside it, sync, rename, sync the
 * directory. It keeps its owner, group and mode; MODE is that of a file that was not there. Of a link the file that it
 * leads to is replaced. */
bool file_replace(const char *path, struct bytes content, mode_t mode, struct fault *why);
/* Append the whole file to B; over LIMIT bytes is a fault. *errno_r (NULL allowed) tells ENOENT apart; 0 if other. */
bool file_read_all(const char *path, size_t limit, struct buffer *b, int *errno_r, struct fault *why);
/* Whether this process could write in DIR, or create it. Changes nothing. */
bool file_can_make_dir(const char *dir, struct fault *why);
/* Why a file system of this TYPE, as statfs() gives it, does not suit a store; NULL: it does. A constant text. */
const char *file_system_flaw(uint32_t type);
/* Create DIR (and its parents) with MODE where missing; their names are durable then. */
bool file_make_dirs(const char *dir, mode_t mode, struct fault *why);

#endif
