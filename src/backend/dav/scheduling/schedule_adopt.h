/* schedule_adopt.h - lets a user accept an invitation from the mail before their client has seen the server's copy.
 *
 * Such a client stores the meeting as a new resource. That resource replaces the server's copy in one journal entry,
 * as in a MOVE, and scheduling treats it as a change of the copy. The caller holds the lock of the tree. */
#ifndef ROOST_BACKEND_DAV_SCHEDULE_ADOPT_H
#define ROOST_BACKEND_DAV_SCHEDULE_ADOPT_H

#include "dav_request.h"

/* Whether the PUT has "If-None-Match: *", but only answers the invitation OLD, which may be NULL. */
bool dav_answers_unseen(struct dav_request *r, const struct resource *old);
/* If *OBJECT, which has been examined for PUT, is such a meeting, change both so that they replace the server's copy.
 * False: the response is set. */
bool dav_adopt_invitation(struct dav_request *r, struct resource_put *put, struct vcomponent **object);

#endif
