/* itip_counter.h - an attendee proposes another time. Private to this folder.
 *
 * Mail has the methods COUNTER and DECLINECOUNTER for this, but CalDAV has no way to send them. Apple's clients use a
 * parameter of the ATTENDEE instead, with the proposed start and a status. Events store a proposal in that form, and
 * these functions translate between the two. The organizer accepts a proposal by moving the meeting. */
#ifndef ROOST_PROTOCOL_DAV_ITIP_COUNTER_H
#define ROOST_PROTOCOL_DAV_ITIP_COUNTER_H

#include "itip_event.h"

struct itip_proposal {
	int64_t start; /* ITIP_NO_TIME: there is none */
	bool is_declined;
};

/* A may be NULL. */
struct itip_proposal itip_proposal_of(const struct itip_attendee *a);
void itip_set_proposal(struct itip_context *x, const struct itip_attendee *a, struct itip_proposal proposal);
/* Whether the owner proposes a time in the new part that they do not propose in the old one. */
bool itip_has_new_proposal(struct itip_context *x, const struct itip_pair *p);

/* For an attendee's change: send a COUNTER for each new proposal. False as for itip_draft_send(). */
bool itip_send_proposals(struct itip_context *x, const struct itip_event *old, const struct itip_event *new);
/* For the organizer's change: keep the proposals unless the times change, and send a DECLINECOUNTER for each that the
 * organizer declines. False as for itip_draft_send(). */
bool itip_settle_proposals(struct itip_context *x, const struct itip_change *c, const struct itip_event *old,
                           const struct itip_event *new);
/* Apply a DECLINECOUNTER, whose sender has been checked. */
void itip_receive_decline(struct itip_context *x, struct itip_delivery *d, const struct itip_event *message,
                          const struct itip_event *copy);

#endif
