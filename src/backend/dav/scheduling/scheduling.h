/* scheduling.h - what a change of an event means for its organizer and attendees (RFC 6638).
 *
 * A change yields a job (collection.h), which is journaled with it. The worker in jobs/ takes each message of a job to
 * its recipient: to schedule_receive() at the master of a local user, and by mail to anyone else. Everything here runs
 * on a task's thread. Tasks that receive or record run as the owner of ROOT. */
#ifndef ROOST_BACKEND_DAV_SCHEDULING_H
#define ROOST_BACKEND_DAV_SCHEDULING_H

#include "collection.h"
#include "imip_sender.h"
#include "itip.h"

struct backend;
struct dav_request;
struct call;

/* A PUT or DELETE in a plain calendar. The caller holds the lock of its tree. */
struct schedule_change {
	const struct collection *calendar;
	const struct resource *old;  /* NULL: it is new */
	struct vcomponent *object;   /* the new data, examined; NULL: OLD is deleted. It may be changed */
	struct resource_facts facts; /* of OBJECT */
	int64_t now;
	bool merges_replies; /* If-Schedule-Tag-Match has been given, and holds */
	bool is_silent;      /* Schedule-Reply: F */
	bool is_local_only;  /* no message is sent by mail */

	/* The result, in the task's arena. */
	bool has_changed_object;
	struct bytes schedule_tag; /* empty: it is no scheduling object */
	struct bytes job;          /* empty: nothing has to be sent */
	struct dav_refusal refusal;
};
/* It is cheap if neither version has an organizer. False: C has a refusal with its condition, or else E is set. */
bool schedule_prepare(struct backend *b, struct mail_task *t, struct schedule_change *c, struct mail_error *e);
/* The same for a request, which provides the calendar, the time and the fields. False: the response is set. */
bool dav_schedule(struct dav_request *r, struct schedule_change *c);

/* An iTIP message for the user of ROOT. */
struct schedule_delivery {
	struct bytes id;     /* of letters and digits; the same in each attempt, so that it takes effect once */
	struct bytes sender; /* a mail address: that of a local user as the server knows it, or From of a mail */
	struct bytes text;
	bool is_from_outside;
	struct bytes sender_name, sender_id; /* of a local user; the id is empty if their account is not known */
	enum imip_proof proof;
	const struct message *mail; /* the job of a received mail, or NULL */
};
/* Whether D has come by mail, or from a local user of another domain than that of ROOT. */
bool schedule_is_from_stranger(struct backend *b, struct bytes root, const struct schedule_delivery *d);
/* Whether a stranger has written R, and the user has not changed it since. Requests give such resources a separate
 * budget, and never fail because that is used up. */
bool schedule_is_unanswered(const struct resource *r);
/* Apply it to the user's calendars, and put it into their inbox. A room also answers. A REPLY is accepted only if
 * SENDER is an invited attendee, and other methods only from the organizer. *STATUS_R is a static SCHEDULE-STATUS, such
 * as "1.2" or "3.8". False: try again later. It takes the lock of ROOT. For mail, imip_sender.h decides in whose name
 * SENDER acts. The text of E is empty, or is the reason why the message was not applied. */
bool schedule_receive(struct backend *b, struct mail_task *t, struct bytes root, const struct schedule_delivery *d,
                      const char **status_r, struct mail_error *e);

/* Write the outcomes of JOB into its event as SCHEDULE-STATUS, if it still exists. It takes the lock of ROOT. */
bool schedule_record(struct backend *b, struct mail_task *t, struct bytes root, const struct schedule_job *job,
                     const struct schedule_outcome *outcomes, size_t count, struct mail_error *e);

/* The busy times in the calendar C within RANGE, whether or not it counts. Rights are not checked. Errors: LIMIT if a
 * rule is beyond the limits. */
bool schedule_busy_times_in(struct backend *b, struct mail_task *t, const struct collection *c, struct ical_range range,
                            struct ical_periods *periods_r, struct mail_error *e);
/* The handler of DAV_FREE_BUSY_CALL. It uses the calendars that count and in which the user has COLLECTION_FREE_BUSY,
 * and is forbidden if there are calendars, but none with that right. */
bool schedule_free_busy_call(struct call *c);

#endif
