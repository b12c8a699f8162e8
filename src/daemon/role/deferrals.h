/* deferrals.h - the recipients whose mail this daemon is deferring through a fault of the cluster. A recipient counts
 * for a minute, or until a later delivery to it gets another reply. Any thread. */
#ifndef ROOST_ROLE_DEFERRALS_H
#define ROOST_ROLE_DEFERRALS_H

#include "buffer.h"

/* REPLY is the final LMTP reply for RECIPIENT, which is empty if the reply is for a whole message. */
void deferrals_note(struct bytes recipient, struct bytes reply);
/* Append "deferring" to a JSON object, if any recipient counts. */
void deferrals_json(struct buffer *to);

#endif
