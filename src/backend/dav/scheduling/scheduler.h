/* scheduler.h - the state of one step of scheduling for one user. Private to this folder. */
#ifndef ROOST_BACKEND_DAV_SCHEDULER_H
#define ROOST_BACKEND_DAV_SCHEDULER_H

#include "scheduling.h"

/* A client that moves an event stores the second copy before it deletes the first. */
#define SCHEDULE_MAX_COPIES 2

/* It must not move. */
struct scheduler {
	struct backend *backend;
	struct mail_task *task;
	struct arena *arena;
	struct bytes root;
	struct itip_context itip;
	struct bytes organizer_id; /* the account that has sent the owner's copy; empty: unknown */
	struct bytes binding;      /* of a copy that has come by mail (imip_sender.h); may be empty */
	bool is_room, is_closed;   /* a room is closed while its account is disabled */
};

/* For the owner of the tree ROOT. */
void scheduler_init(struct scheduler *s, struct backend *b, struct mail_task *t, struct bytes root);
/* The sender with ADDRESS. With MAY_BE_LOCAL, a local one also has their other addresses. */
struct itip_user scheduler_sender(struct scheduler *s, struct bytes address, bool may_be_local);

/* itip_act_for_owner() for the task's user, who is a guest. */
void scheduler_act_for_owner(struct scheduler *s, const struct itip_change *change);

/* The schedule tag has the stamp of the change, and the organizer's id. Take that id from OLD, which may be NULL, and
 * keep stamps rising after it, even if the clock has been set back. */
void scheduler_follow(struct scheduler *s, const struct resource *old);
struct bytes scheduler_tag(const struct scheduler *s);
/* The job for the messages of s->itip, which are removed there; empty if there are none. */
struct bytes scheduler_take_job(struct scheduler *s, struct bytes uid);

/* R as a tree in A. *CALENDAR_R is NULL if it is malformed. */
bool scheduler_read(struct scheduler *s, const struct resource *r, struct arena *a, struct vcomponent **calendar_r,
                    struct mail_error *e);

struct schedule_copy {
	const struct collection *calendar;
	const struct resource *resource;
};
struct schedule_copies {
	struct schedule_copy at[SCHEDULE_MAX_COPIES]; /* those with an organizer */
	size_t count;
	bool has_plain; /* there is one without an organizer */
};
/* The resources with UID in the owner's calendars other than EXCEPT, which may be NULL. */
bool scheduler_find_copies(struct scheduler *s, struct bytes uid, const struct collection *except,
                           struct schedule_copies *copies_r, struct mail_error *e);

/* ---- schedule_inbox.c ---- */

struct schedule_history {
	struct itip_history entries;
	struct collection outbox;
	uint64_t key;
	struct bytes name, page;
};
/* The history of the event UID with the organizer or attendee PARTY. Errors: NO_MAILBOX without an outbox. */
bool schedule_history_load(struct scheduler *s, struct bytes uid, struct bytes party, struct schedule_history *h_r,
                           struct mail_error *e);
/* It does nothing unless the entries have changed. */
bool schedule_history_save(struct scheduler *s, const struct schedule_history *h, struct mail_error *e);
/* Add D to the inbox unless it is there, and remove old messages. Errors: LIMIT for a stranger. */
bool schedule_inbox_add(struct scheduler *s, const struct schedule_delivery *d, const struct resource_facts *facts,
                        struct mail_error *e);

/* The start of the name of a resource that a stranger has added. */
#define SCHEDULE_MAIL_PREFIX "mail-"
/* Whether PUT, whose data is set, keeps the strangers' resources within their limits. Errors: LIMIT. */
bool schedule_check_room_for_mail(struct scheduler *s, const struct resource_put *put, struct mail_error *e);

/* ---- schedule_busy.c ---- */

/* The values of the ORGANIZER and ATTENDEE lines in CALENDAR that name the owner, each once. Returns their number. */
size_t schedule_own_addresses(struct scheduler *s, const struct vcomponent *calendar, struct arena *a,
                              struct bytes **values_r);
/* Whether nothing but the event itself occupies the room during the coming instances of BOOKING in CALENDAR. */
bool schedule_room_is_free(struct scheduler *s, const struct collection *calendar, const struct vcomponent *booking,
                           bool *is_free_r, struct mail_error *e);

#endif
