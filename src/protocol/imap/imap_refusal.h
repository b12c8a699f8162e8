/* imap_refusal.h - puts Cyrus's words into a NO response. Programs that were written for Cyrus search for those, and
 * ignore the response code. Pure. */
#ifndef ROOST_PROTOCOL_IMAP_IMAP_REFUSAL_H
#define ROOST_PROTOCOL_IMAP_IMAP_REFUSAL_H

#include "buffer.h"

#define IMAP_INVALID_NAME "Invalid mailbox name: " /* precedes the fault of names_to_internal() */
#define IMAP_UNSUPPORTED "Operation is not supported on mailbox"

/* Append TEXT, the explanation after the response CODE, as a client gets it. A second call adds nothing to it. */
void imap_write_refusal(struct buffer *to, struct bytes code, struct bytes text);

#endif
