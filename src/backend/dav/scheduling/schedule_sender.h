/* schedule_sender.h - applies the rules of imip_sender.h to a user's calendars. Private to this folder. */
#ifndef ROOST_BACKEND_DAV_SCHEDULE_SENDER_H
#define ROOST_BACKEND_DAV_SCHEDULE_SENDER_H

#include "scheduler.h"

/* The attendee whose answer the mail D carries. */
struct bytes schedule_replier(struct scheduler *s, const struct schedule_delivery *d, const struct vcomponent *message);
/* Load the history of the mail that the sender of D has sent for ORGANIZER. */
bool schedule_sender_history(struct scheduler *s, const struct schedule_delivery *d, struct bytes uid,
                             struct bytes organizer, struct schedule_history *h_r, struct mail_error *e);
/* Check that the mail D may act for the organizer of ITIP's message, and update s->binding. STORED is the resource of
 * ITIP's copy, or NULL. Errors: DENIED. */
bool schedule_bind_sender(struct scheduler *s, const struct schedule_delivery *d, const struct itip_delivery *itip,
                          const struct resource *stored, struct mail_error *e);

#endif
