/* mime_envelope.h - reads the envelope that mime_write_envelope() has stored with a message. Messages are sorted and
 * threaded by its fields. Pure. */
#ifndef ROOST_MIME_ENVELOPE_H
#define ROOST_MIME_ENVELOPE_H

#include "arena.h"
#include "bytes.h"

struct envelope_address {
	struct bytes name, mailbox, host; /* p NULL: NIL, or there is no address */
};
struct envelope {
	struct bytes date, subject;           /* p NULL: NIL */
	struct envelope_address from, to, cc; /* the first of each */
	struct bytes in_reply_to, message_id;
};

/* Read TEXT, at least up to and with the field UP_TO (the rest stays zero); strings are borrowed from it or in A.
 * False: not an ENVELOPE. */
enum envelope_field { ENVELOPE_DATE, ENVELOPE_SUBJECT, ENVELOPE_FROM, ENVELOPE_TO, ENVELOPE_CC, ENVELOPE_IDS };
bool envelope_read(struct bytes text, enum envelope_field up_to, struct arena *a, struct envelope *e_r);

/* Read TEXT, a stored BODYSTRUCTURE, as a tree in A. Only the types, ids, dispositions and parameters are set, and
 * attached messages have no children. NULL: it is malformed. */
struct mime_part;
struct mime_part *bodystructure_read(struct bytes text, struct arena *a);

#endif
