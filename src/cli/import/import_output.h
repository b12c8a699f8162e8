/* import_output.h - puts the lines of the import's report in order: users by name, shared folders, and last the lines
 * that need the operator's decision. Only import_report.c and the command use it. Any thread, unless noted. */
#ifndef ROOST_CLI_IMPORT_OUTPUT_H
#define ROOST_CLI_IMPORT_OUTPUT_H

#include "import_private.h"

enum import_line {
	IMPORT_LINE_NOTE,
	IMPORT_LINE_URGENT,   /* while it waits for its turn, the progress on standard error shows it */
	IMPORT_LINE_DECISION, /* it is printed once, at the end */
};

/* Main thread, before the work. From now on SIGINT, SIGTERM and SIGHUP print all lines before they end the process.
 * Without this call, import_output_add() prints each line immediately. */
void import_output_begin(const struct import_job *j);
/* LINE has no line break, and is copied. ACCOUNT is NULL for a decision about the complete run. */
void import_output_add(const struct import_account *account, enum import_line kind, struct bytes line);
/* LINE is a decision about USER. It is printed once, behind the names of all users who have it. Both are copied. */
void import_output_add_common(struct bytes user, struct bytes line);
/* No more lines will follow for this user. */
void import_output_finish_user(const struct import_account *account);
/* Write the urgent lines that are still waiting to standard error. */
void import_output_show_urgent(void);
/* Main thread, after the work: print the remaining lines; print the decisions, and free everything. */
void import_output_flush(void);
void import_output_end(void);

#endif
