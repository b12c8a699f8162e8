/* trace_files.h - the record on disk: files 0 (the newest) to 7 in one directory. Writing and reading block. */
#ifndef ROOST_TRACE_FILES_H
#define ROOST_TRACE_FILES_H

#include "bytes.h"
#include "fault.h"

/* Clients' commands have smaller records of their own below the daemon's, so that they never displace the mail's
 * events. */
enum trace_record { TRACE_OF_MAIL, TRACE_OF_REFUSALS, TRACE_OF_RECORDINGS, TRACE_RECORDS };
#define TRACE_COMMANDS_DIVISOR 8 /* of `trace_size` */

/* The directory of RECORD, for a daemon whose trace is in DIR. The caller frees it. */
char *trace_files_directory(const char *dir, enum trace_record record);
/* Add LINES to the record in DIR, which is made if it is missing and stays near SIZE bytes at most. Nothing is synced.
 * False with WHY: some or all are not written, also if the disk is nearly full. */
bool trace_files_append(const char *dir, uint64_t size, struct bytes lines, struct fault *why);
/* Give TAKE each line without its end, the oldest first. A record that is not there has none. */
bool trace_files_read(const char *dir, void (*take)(void *arg, struct bytes line), void *arg, struct fault *why);

#endif
