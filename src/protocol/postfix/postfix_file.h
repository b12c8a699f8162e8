/* postfix_file.h - reads the envelope of a file in Postfix's queue, and the reasons in its log of deferrals.
 * `postqueue` cannot replace this, because it does not show who has submitted a message. Pure. */
#ifndef ROOST_POSTFIX_POSTFIX_FILE_H
#define ROOST_POSTFIX_POSTFIX_FILE_H

#include "arena.h"

struct postfix_envelope {
	uint64_t arrival_s; /* since 1970 */
	uint64_t size;
	struct bytes sender;
	struct bytes user;        /* the login, or the user a member has sent it for; may be empty */
	struct bytes *recipients; /* those that still wait */
	size_t recipient_count;
};

/* *ENVELOPE_R borrows from FILE and A. Returns false if the file is damaged; it then has what precedes the damage. */
bool postfix_file_read(struct bytes file, struct arena *a, struct postfix_envelope *envelope_r);
/* The latest reason for RECIPIENT in LOG, a file of the directory `defer`. It is part of LOG, and may be empty. */
struct bytes postfix_file_reason(struct bytes log, struct bytes recipient);

#endif
