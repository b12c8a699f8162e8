/* compact_request.h - how `roost compact` reaches a running member: the file "compact" in a partition's directory
 * (docs/internals/formats.md).
 *
 * The command creates the file, and the member overwrites it with its progress, which needs no room on a full disk.
 * Each holds a lock on it, so each notices when the other has ended. A request is the file's descriptor. */
#ifndef ROOST_STORE_TOOL_COMPACT_REQUEST_H
#define ROOST_STORE_TOOL_COMPACT_REQUEST_H

#include "fault.h"

enum compact_state {
	COMPACT_ASKED = 'A',
	COMPACT_RUNNING = 'R', /* the text names the current step */
	COMPACT_DONE = 'D',
	COMPACT_FAILED = 'F', /* the text is the cause */
};

#define COMPACT_TEXT_SIZE 511

/* The content of the file. */
struct compact_progress {
	char state; /* enum compact_state */
	char text[COMPACT_TEXT_SIZE];
};

/* For the command. -1 with WHY: the file cannot be written, or another command is waiting. */
int compact_request_make(const char *dir, struct fault *why);
/* False with WHY: the member has ended without finishing, or the file cannot be read. */
bool compact_request_read(int request, struct compact_progress *progress_r, struct fault *why);

/* For the member. -1: there is no new request. */
int compact_request_accept(const char *dir);
/* Whether the command is still waiting. */
bool compact_request_is_wanted(int request);
void compact_request_report(int request, enum compact_state state, const char *text);

/* For both: remove the file, and set *REQUEST to -1, which is also allowed. */
void compact_request_end(const char *dir, int *request);

#endif
