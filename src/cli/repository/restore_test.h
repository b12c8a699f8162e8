/* restore_test.h - restores a backup into a temporary directory, and compares the result. All functions block. */
#ifndef ROOST_CLI_RESTORE_TEST_H
#define ROOST_CLI_RESTORE_TEST_H

#include "repository.h"

struct restore_test {
	const char *scratch;  /* an empty directory, which the caller removes */
	FILE *out;            /* gets the progress and the findings */
	const char *download; /* of the point, which is used up; NULL: the test makes it */
	bool reads_archive;   /* otherwise, archived mail only has to exist with its size */
};

/* False with WHY. P is loaded. */
bool restore_test_point(const struct restore_test *t, struct repository *r, const struct backup_point *p,
                        struct fault *why);
/* DIR is a member's backup directory, and UNTIL is a time or 0. */
bool restore_test_directory(const struct restore_test *t, const struct config *c, const char *dir, uint64_t until,
                            struct fault *why);

/* ---- scheduled_test.c: tests beside a running member, whose configuration is C ---- */

/* The kind of WHY is FAULT_TRANSIENT if the failure is no sign of damage. */
typedef bool scheduled_test_fn(const struct restore_test *t, const void *arg, struct fault *why);
/* Call FN in a child process, which is ended before it fills the disk. The caller must have no other threads. */
bool scheduled_test_run(const struct config *c, bool reads_archive, scheduled_test_fn *fn, const void *arg,
                        struct fault *why);
/* How much of SIZE does not fit on the disk of DIR. It is 0 if that is unknown. */
uint64_t disk_lacking_bytes(const char *dir, uint64_t size);
/* The free space that tests and old backups have to leave on the disk of DIR. */
uint64_t disk_reserve_for_mail(const struct config *c, const char *dir);
/* For FN: false with WHY if SIZE more bytes do not fit. */
bool scheduled_test_check_room(const struct config *c, const char *scratch, uint64_t size, struct fault *why);
/* Remove what an interrupted test has left. */
void scheduled_test_clean(const struct config *c);

#endif
