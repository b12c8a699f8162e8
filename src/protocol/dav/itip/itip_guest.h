/* itip_guest.h - the rules for the guests of a shared calendar: their meetings and their alarms. Pure. */
#ifndef ROOST_PROTOCOL_DAV_ITIP_GUEST_H
#define ROOST_PROTOCOL_DAV_ITIP_GUEST_H

#include "itip.h"

struct itip_guest {
	struct itip_user user;
	struct bytes address, owner_address;
};

/* If GUEST names themselves as the organizer in C, make the calendar's owner the organizer, with the guest as SENT-BY.
 * It comes before itip_change(). */
void itip_act_for_owner(struct itip_context *x, const struct itip_change *c, const struct itip_guest *guest);

/* The alarms of CALENDAR, which may be NULL, and the notes of their dismissal, as a text in A. */
struct bytes itip_alarms_of(const struct vcomponent *calendar, struct arena *a);
/* Replace them with such a text. False: the text is malformed, or the result would be too large and is incomplete. */
bool itip_set_alarms(struct vcomponent *calendar, struct bytes alarms, struct arena *a);

#endif
