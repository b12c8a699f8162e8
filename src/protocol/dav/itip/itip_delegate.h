/* itip_delegate.h - an attendee sends somebody else in their place (RFC 5546 section 3.2.2.3). Private to this folder.
 *
 * The attendee answers DELEGATED, and names the delegates in DELEGATED-TO. A local organizer's server adds them to the
 * event and invites them. If the organizer is outside, the attendee's server forwards the invitation. */
#ifndef ROOST_PROTOCOL_DAV_ITIP_DELEGATE_H
#define ROOST_PROTOCOL_DAV_ITIP_DELEGATE_H

#include "itip_event.h"

#define ITIP_MAX_DELEGATES 5       /* of one attendee */
#define ITIP_MAX_PART_DELEGATES 20 /* in one component */

/* Whether the attendee FROM, which may be NULL, has delegated to ADDRESS. */
bool itip_delegates_to(struct itip_context *x, const struct itip_attendee *from, struct bytes address);
/* Whether the owner has a delegate in the new part that they do not have in the old one. */
bool itip_has_new_delegate(struct itip_context *x, const struct itip_pair *p);
/* Give the line TO the DELEGATED-TO of FROM, which may be NULL. */
void itip_copy_delegates(struct itip_context *x, struct vproperty *to, const struct itip_attendee *from);

enum itip_invitees { ITIP_LIST_OUTSIDERS, ITIP_LIST_ALL, ITIP_INVITE_ALL };
/* Add those missing delegates of FROM that INVITEES selects to the component C. ITIP_INVITE_ALL also sets their
 * SCHEDULE-FORCE-SEND. Returns whether any were added. */
bool itip_add_delegates(struct itip_context *x, struct vcomponent *c, const struct itip_attendee *from,
                        enum itip_invitees invitees);
/* Send the invitation of an outside organizer to the owner's new delegates. False as for itip_draft_send(). */
bool itip_forward_to_delegates(struct itip_context *x, const struct itip_event *old, const struct itip_event *new);

#endif
