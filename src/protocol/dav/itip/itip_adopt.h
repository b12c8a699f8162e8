/* itip_adopt.h - joins an invitation that a client has taken from a mail with the copy that the server has made. Pure.
 */
#ifndef ROOST_PROTOCOL_DAV_ITIP_ADOPT_H
#define ROOST_PROTOCOL_DAV_ITIP_ADOPT_H

#include "itip.h"

enum itip_match {
	ITIP_NO_INVITATION,   /* the owner is no attendee of the given event, or organizes one of the two */
	ITIP_OTHER_ORGANIZER, /* and that of the stored event is outside */
	ITIP_NO_ANSWER,
	ITIP_SAME_ANSWER,
	ITIP_FIRST_ANSWER,
	ITIP_OTHER_ANSWER,
};
/* Compare the event that a client has GIVEN with the STORED one of the same UID. */
enum itip_match itip_match(struct itip_context *x, struct vcomponent *stored, struct vcomponent *given);
/* For two invitations from one organizer. Returns GIVEN if it is a later version, and otherwise STORED, after entering
 * the owner's answers and settings into it. An answer to times that have since changed is not entered. */
struct vcomponent *itip_adopt(struct itip_context *x, struct vcomponent *stored, struct vcomponent *given);

#endif
