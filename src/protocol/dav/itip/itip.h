/* itip.h - the rules of scheduling (RFC 6638, RFC 5546): the messages that a change causes, and the change that a
 * message causes. Pure. All results are in the context's arena, and borrow from the arguments.
 *
 * A *stamp* is a time in microseconds since 1970. Messages carry theirs in DTSTAMP and X-ROOST-MICROSECONDS. */
#ifndef ROOST_PROTOCOL_DAV_ITIP_H
#define ROOST_PROTOCOL_DAV_ITIP_H

#include "dav_limits.h"
#include "ical.h"
#include "itip_history.h"
#include "schedule_job.h"

#define ITIP_MAX_EXCEPTIONS 5000 /* overrides and excluded dates of one event */
/* Lines and alarms of one component. Those of the master are read again for each exception. */
#define ITIP_MAX_LINES 10000
#define ITIP_MAX_PARAMETERS 200 /* of one line */
#define ITIP_MAX_JOB_BYTES (2 * DAV_MAX_RESOURCE_BYTES)
/* With more local attendees than this, an answer is not passed on to them. */
#define ITIP_MAX_OBSERVERS 50

/* Values of SCHEDULE-STATUS. */
#define ITIP_PENDING "1.0"
#define ITIP_DELIVERED "1.2"
#define ITIP_ANSWERED "2.0"
#define ITIP_MALFORMED "3.1"
#define ITIP_BAD_USER "3.7"
#define ITIP_NO_AUTHORITY "3.8"
#define ITIP_TOO_LARGE "3.10"
#define ITIP_UNSUPPORTED "3.14"
#define ITIP_NOT_STORED "5.1"
#define ITIP_NO_CALENDAR "5.2"

/* Whose a mail address is, as a user sees it. */
enum itip_relation { ITIP_OUTSIDER, ITIP_LOCAL, ITIP_OWN_ALIAS, ITIP_OWN };

struct itip_user {
	enum itip_relation (*relation)(void *arg, struct bytes address);
	void *arg;
};

/* Whether ADDRESS is USER's own, or an alias that reaches them. */
bool itip_is_user(const struct itip_user *user, struct bytes address);

struct itip_context {
	struct arena *arena;
	struct ical_context *ical; /* without a zone for floating times, so that all users agree on instances */
	struct itip_user owner;    /* of the calendar */
	int64_t stamp;             /* now */

	/* The messages to send. */
	struct bytes sender;
	struct schedule_message *messages;
	size_t message_count;

	/* Private. */
	size_t message_cap, job_bytes, derived_bytes;
};

/* The mail address of an ORGANIZER or ATTENDEE, which may be NULL; empty if it has none. */
struct bytes itip_address(const struct vproperty *p, struct arena *a);
/* That of the organizer of CALENDAR, which may be NULL. */
struct bytes itip_organizer(const struct vcomponent *calendar, struct arena *a);

/* A change by the calendar's owner. */
struct itip_change {
	struct vcomponent *old; /* NULL: it is new */
	struct vcomponent *new; /* NULL: it is deleted. It is changed as scheduling requires */
	bool is_past;           /* no version has an instance that is still to come */
	bool was_scheduled;     /* OLD was a scheduling object when it was stored */
	bool merges_replies, is_silent;

	/* The result. */
	bool is_scheduling_object;
	struct itip_history deletions; /* to be added to the history of the organizer's messages */
	struct dav_refusal refusal;
};
/* False: it is refused. */
bool itip_change(struct itip_context *x, struct itip_change *c);

/* A message for the calendar's owner. */
struct itip_delivery {
	struct vcomponent *message; /* examined */
	struct itip_user sender;
	bool is_from_outside;
	struct vcomponent *copy; /* the owner's resource with that UID, or NULL. It may be changed */
	/* Of the event's messages from this organizer, or of its replies from this attendee. It is updated. */
	struct itip_history *history;

	/* The result. */
	struct vcomponent *result; /* to be stored; NULL: nothing changes */
	bool is_news;              /* it belongs in the inbox */
	bool keeps_tag;            /* only answers have changed */
	const char *why;           /* the static reason for a refusal; may be NULL */
};
/* Returns the SCHEDULE-STATUS. A repeated or outdated message counts as delivered, and has no result. */
const char *itip_receive(struct itip_context *x, struct itip_delivery *d);

/* Accept or decline all of the invitation CALENDAR as a room, and reply. False: the owner is not invited. */
bool itip_answer_as_room(struct itip_context *x, struct vcomponent *calendar, bool accepts);
/* Whether CALENDAR has instances that are not cancelled, and the owner has declined all of them. */
bool itip_is_declined(struct itip_context *x, struct vcomponent *calendar);

struct schedule_outcome {
	struct bytes recipient;
	const char *status;
};
/* Set SCHEDULE-STATUS in CALENDAR, except for attendees who have replied meanwhile. The sender of X is that of the
 * messages. Returns whether it has changed. */
bool itip_record(struct itip_context *x, struct vcomponent *calendar, const struct schedule_outcome *outcomes,
                 size_t count);

#endif
