/* fe_imap_trace.h - enters a user's refused commands in the trace, and all of their commands while an administrator has
 * them recorded (docs/reference/trace.md). Private to frontend/imap/. */
#ifndef ROOST_FRONTEND_IMAP_FE_IMAP_TRACE_H
#define ROOST_FRONTEND_IMAP_FE_IMAP_TRACE_H

#include "account.h"
#include "imap_response.h"

struct fe_imap;
struct frontend;

/* The number of lines that were wanted in a period. */
struct fe_trace_budget {
	uint64_t end_s; /* of the period, since 1970 */
	unsigned used;
};

/* A session's part. Zero it at each login. */
struct fe_trace {
	uint64_t answers; /* so far */
	struct fe_trace_budget refusals;
	bool is_out_of_sync; /* see imap_outline.h */

	/* A copy from the registry, which was read at this position and time. */
	char account[ACCOUNT_ID_LENGTH + 1];
	uint64_t recording_end_s;
	uint64_t read_position, read_ms;
};

/* COMMAND, with its tag and as the client has sent it, has got ANSWER. Nothing is entered before the login. */
void fe_trace_response(struct fe_imap *s, struct bytes command, const struct imap_response *answer);
/* The same for an answer as fe_imap_answer() takes it. */
void fe_trace_answer(struct fe_imap *s, struct bytes command, const char *status, const char *text);
/* Add a line without a command to a recording. WHAT and OUTCOME are Roost's own texts. */
void fe_trace_note(struct fe_imap *s, const char *what, const char *outcome);
/* Free the users' budgets when all loops have ended. */
void fe_trace_close(struct frontend *fe);

#endif
