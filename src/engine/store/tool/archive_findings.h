/* archive_findings.h - how `roost verify` asks a member to check archived objects again: the file "findings" in the
 * partition's directory (docs/internals/formats.md). The member repeats each check, so a stale finding is harmless. */
#ifndef ROOST_STORE_TOOL_ARCHIVE_FINDINGS_H
#define ROOST_STORE_TOOL_ARCHIVE_FINDINGS_H

#include "fault.h"
#include "number_set.h"

/* Numbers of records. Zero-initialize it. */
struct archive_findings {
	struct number_set objects; /* that are unreadable */
	struct number_set claims;  /* that are missing */
};

/* Replace the file. False with WHY. */
bool archive_findings_write(const char *dir, const struct archive_findings *f, struct fault *why);
/* Changes when the file is replaced; 0: there is none. */
uint64_t archive_findings_version(const char *dir);
/* Add the file's findings to F. False with WHY. */
bool archive_findings_read(const char *dir, struct archive_findings *f, struct fault *why);
/* Remove the file if it still has VERSION. */
void archive_findings_remove(const char *dir, uint64_t version);
void archive_findings_fini(struct archive_findings *f);

#endif
