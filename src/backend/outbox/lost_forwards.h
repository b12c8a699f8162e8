/* lost_forwards.h - remembers for a day the users whose redirects this member has given up, so that the status can name
 * them. Any thread. */
#ifndef ROOST_BACKEND_OUTBOX_LOST_FORWARDS_H
#define ROOST_BACKEND_OUTBOX_LOST_FORWARDS_H

#include "buffer.h"
#include "fault.h"

/* A redirect of USER was refused or has expired, because of WHY. */
void lost_forwards_note(struct bytes user, const struct fault *why);
/* Append "lost_forwards" to a JSON object, unless there are none. */
void lost_forwards_json(struct buffer *to);

#endif
