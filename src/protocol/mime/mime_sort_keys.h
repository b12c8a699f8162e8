/* mime_sort_keys.h - the few fields of a message's structure by which it can be sorted, in a compact form
 * (docs/internals/formats.md, "Packs"). Pure. */
#ifndef ROOST_PROTOCOL_MIME_MIME_SORT_KEYS_H
#define ROOST_PROTOCOL_MIME_MIME_SORT_KEYS_H

#include "buffer.h"
#include "mime_envelope.h"

/* Append the sort keys of the message with STRUCTURE. They have at least 16 bytes. */
void mime_sort_keys_write(struct buffer *to, struct bytes structure);
/* *SENT_R is the time of the Date field, or INT64_MIN. E_R borrows from KEYS, and gets only these fields: the subject,
 * after mime_raw_by_structure(); the mailbox of Cc; and From and To, which lack their hosts if they have names to
 * display. False: KEYS are malformed. */
bool mime_sort_keys_read(struct bytes keys, int64_t *sent_r, struct envelope *e_r);

#endif
