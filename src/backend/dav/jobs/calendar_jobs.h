/* calendar_jobs.h - moves the scheduling messages that wait in calendars (calendar_job.h), and creates the jobs for
 * those that arrive by mail. */
#ifndef ROOST_BACKEND_DAV_CALENDAR_JOBS_H
#define ROOST_BACKEND_DAV_CALENDAR_JOBS_H

#include "call.h"
#include "job_queue.h"

/* Two kinds of jobs, whose sources are calendar homes. The first reaches local users, and
 * passes all other recipients to the second. So an MTA that hangs delays no local user. */
extern const struct job_kind *const calendar_job_kinds[];

/* A call between servers, which runs as the recipient. Its arguments are { id, sender, senderName, senderId, hasMta,
 * mailedUid }, as in struct job_offer, and its data is the iTIP message. The response is { status }. */
#define DAV_SCHEDULE_CALL "Roost/schedule"
bool calendar_jobs_receive_call(struct call *c);

/* If the delivery IN may have an iTIP message, give an extra target to each recipient who has calendars. The targets
 * live in A. Any thread. */
void calendar_jobs_add_to_delivery(struct backend *b, struct intent_append *in, struct arena *a);

#endif
