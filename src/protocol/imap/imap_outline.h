/* imap_outline.h - reduces a client's command and its answer to what an administrator may see: the syntax and the names
 * of mailboxes, but no credentials, messages, search texts or metadata values. Pure.
 *
 * The command need not be valid or complete. It may not be a command at all, because a client that has miscounted a
 * literal sends the lines of a message. The results are valid UTF-8 without control characters. */
#ifndef ROOST_IMAP_OUTLINE_H
#define ROOST_IMAP_OUTLINE_H

#include "buffer.h"
#include "imap_response.h"

#define IMAP_OUTLINE_MAX 250 /* bytes of each result; "..." follows if it is cut */

/* Zero it at first. */
struct imap_outline {
	struct buffer command; /* without the tag */
	struct buffer answer;  /* likewise */
};

/* Whether the lines after COMMAND, which was refused with ANSWER, may be the rest of a message. */
bool imap_outline_may_lose_sync(struct bytes command, const struct imap_response *answer);
/* IS_OUT_OF_SYNC: that was true of an earlier command, and none has succeeded since. */
void imap_outline_make(struct imap_outline *o, struct bytes command, const struct imap_response *answer,
                       bool is_out_of_sync);
void imap_outline_fini(struct imap_outline *o);

/* Append up to MAX bytes of a client's TEXT, with "?" for whatever could control a terminal or reorder a line. Returns
 * false if TEXT is cut. */
bool imap_outline_add_text(struct buffer *to, struct bytes text, size_t max);

#endif
