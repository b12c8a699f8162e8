/* postfix_file.h - reads the envelope of a file in Postfix's queue, and the reasons in its log of deferrals.
 * `postqueue` cannot replace this, because it does not show who has submitted a message. It also brings the copy of a
 * file up to date. Pure. */
#ifndef ROOST_POSTFIX_POSTFIX_FILE_H
#define ROOST_POSTFIX_POSTFIX_FILE_H

#include "arena.h"
#include "buffer.h"

struct postfix_envelope {
	uint64_t arrival_s; /* since 1970 */
	uint64_t size;
	struct bytes sender;
	struct bytes user;        /* the login, or the user a member has sent it for; may be empty */
	struct bytes *recipients; /* those that still wait */
	size_t recipient_count;
	struct bytes sizes; /* the text of the first record */
	size_t *done;       /* the offsets of the recipients that no longer wait */
	size_t done_count;
};

/* *ENVELOPE_R borrows from FILE and A. Returns false if the file is damaged; it then has what precedes the damage. */
bool postfix_file_read(struct bytes file, struct arena *a, struct postfix_envelope *envelope_r);
/* The latest reason for RECIPIENT in LOG, a file of the directory `defer`. It is part of LOG, and may be empty. */
struct bytes postfix_file_reason(struct bytes log, struct bytes recipient);
/* The value of the message's Message-ID field. It is part of FILE, and may be empty. */
struct bytes postfix_file_message_id(struct bytes file);

/* Write the sizes into the first record, as Postfix does after the last milter has answered. Returns false if FILE is
 * incomplete or has an unknown form. */
bool postfix_file_complete(struct buffer *file);
/* Whether two first records agree in the figures that Postfix needs to read the file. */
bool postfix_file_sizes_agree(struct bytes sizes, struct bytes others);
/* Append what Postfix has changed in the file of E since the last milter has answered. */
void postfix_file_write_progress(const struct postfix_envelope *e, struct buffer *to);
/* Make these changes in FILE, which is an earlier state of that file. Returns false if they do not fit. */
bool postfix_file_apply_progress(struct buffer *file, struct bytes progress);

#endif
