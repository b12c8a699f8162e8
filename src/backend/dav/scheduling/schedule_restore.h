/* schedule_restore.h - scheduling for meetings that are restored, and for calendars and users that are deleted or
 * undeleted. The functions run on a task's thread, and the caller holds the lock of the tree. */
#ifndef ROOST_BACKEND_DAV_SCHEDULE_RESTORE_H
#define ROOST_BACKEND_DAV_SCHEDULE_RESTORE_H

#include "map.h"
#include "scheduling.h"

/* ---- schedule_restore.c ---- */

struct restored_version {
	const struct resource *version;
	const struct resource *current; /* as the other participants know the event; NULL: it was deleted */
	const struct resource *latest;  /* the version that was removed last; NULL: VERSION */
	struct resource_put put;        /* the caller sets its collection, name, replaced, request and operation */
};
/* Store R's version of any resource. A meeting invites its attendees again, or repeats the owner's answer; put.job then
 * has the messages. Errors: CANNOT if the version is no longer acceptable; those of reading and storing. */
bool schedule_restore(struct backend *b, struct mail_task *t, struct restored_version *r, struct mail_error *e);
/* The same for R in C, which an undeletion has brought back. It does nothing unless R is a coming meeting. */
bool schedule_revive(struct backend *b, struct mail_task *t, const struct collection *c, const struct resource *r,
                     bool *has_sent_r, struct mail_error *e);
/* Whether R, which may be NULL, is a coming meeting that is not dormant (schedule_import.h). */
bool schedule_is_active(const struct resource *r);
/* Remove R from C, and cancel it if it is active. Errors: CANNOT for an active invitation, which this would decline. */
bool schedule_withdraw(struct backend *b, struct mail_task *t, const struct collection *c, const struct resource *r,
                       bool only_checks, bool *notifies_r, struct mail_error *e);
/* Let the reply to the invitation EVENT be sent even if nothing has changed. */
void schedule_force_reply(struct vcomponent *event, struct arena *a);

/* ---- schedule_calendar.c ---- */

/* The mark (collection_mark()) of a calendar whose meetings were called off: the highest stamp among them. */
#define SCHEDULE_CALLED_OFF "called-off"

#define SCHEDULE_NO_STAMP 1 /* of a meeting from Cyrus, for example */

/* The stamp of the last change of R, which a MOVE keeps. */
int64_t schedule_stamp_of(const struct resource *r);

struct scheduler;
struct meeting_visit {
	struct scheduler *scheduler; /* it has followed RESOURCE */
	const struct collection *calendar;
	const struct resource *resource;
	struct vcomponent *event; /* may be changed */
	int64_t stamp;            /* of its last change */
	void *arg;
};
typedef bool meeting_fn(const struct meeting_visit *v, struct mail_error *e);
/* Call FN for each readable, coming meeting of C, until it fails. Whatever FN allocates in the task's arena is freed
 * when it returns. The lock is taken for each meeting, so the caller need not hold it. */
bool schedule_each_meeting(struct backend *b, struct mail_task *t, const struct collection *c, meeting_fn *fn,
                           void *arg, struct mail_error *e);
/* The numbers are stored. */
enum call_off_scope {
	CALL_OFF_ALL = 0,
	CALL_OFF_ACTIVE = 1,  /* dormant meetings are skipped */
	CALL_OFF_LOCALLY = 2, /* likewise, and no mail is sent */
};
/* Before CALL deletes the collection C: cancel or decline its coming meetings, and count those that cause messages. It
 * uses the call's places other than 0. */
bool schedule_call_off(struct call *call, const struct collection *c, enum call_off_scope scope, size_t *count_r,
                       struct mail_error *e);
/* Reverse that, if C is in use again. */
bool schedule_resume(struct backend *b, struct mail_task *t, const struct collection *c, struct mail_error *e);

/* ---- schedule_leaver.c ---- */

/* An account that has been deleted. The numbers of its deletions in the log of changes serve as stamps. */
struct leaver {
	struct bytes id, name;
	int64_t last_deletion;
	int64_t departure; /* the same, but without a purge that may have followed the deletion much later */
	bool has_returned;
};
struct leavers {
	struct arena arena;
	struct map by_id;
	struct map by_address; /* in lower case; only addresses that no remaining user has had before */
};
/* Cancel the meeting if its organizer has left; or decline it for those attendees who have. */
bool schedule_drop_leavers(const struct meeting_visit *v, const struct leavers *all, struct mail_error *e);
/* Send the meeting, or the owner's answer, to its local participants again. */
meeting_fn schedule_announce_locally;
/* The same, unless it has changed since the owner's deletion, to whose number ARG points. */
meeting_fn schedule_announce_return;

#endif
