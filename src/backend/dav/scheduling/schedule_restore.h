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
/* Remove R from C. A meeting is cancelled, unless it was only imported. Errors: CANNOT for a coming invitation,
 * which this would decline. */
bool schedule_withdraw(struct backend *b, struct mail_task *t, const struct collection *c, const struct resource *r,
                       bool only_checks, struct mail_error *e);
/* Let the reply to the invitation EVENT be sent even if nothing has changed. */
void schedule_force_reply(struct vcomponent *event, struct arena *a);

/* ---- schedule_calendar.c ---- */

/* The mark (collection_mark()) of a calendar whose meetings were called off: the highest stamp among them. */
#define SCHEDULE_CALLED_OFF "called-off"

#define SCHEDULE_NO_STAMP 1 /* of a meeting from Cyrus, for example */

/* Whether a server has sent a message for EVENT. */
bool schedule_has_status(const struct vcomponent *event);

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
/* Before CALL deletes the collection C: cancel or decline its coming meetings. With ONLY_SENT it skips those for which
 * no server has sent anything, such as imported ones. It uses the call's places other than 0. */
bool schedule_call_off(struct call *call, const struct collection *c, bool only_sent, struct mail_error *e);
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
	bool has_absent;       /* some have not returned */
	uint64_t digest;       /* 0: there are none */
};
/* Cancel the meeting if its organizer has left; or decline it for those attendees who have. */
bool schedule_drop_leavers(const struct meeting_visit *v, const struct leavers *all, struct mail_error *e);
/* Send the meeting, or the owner's answer, to its local participants again. ARG points to the number of the
 * owner's deletion. */
meeting_fn schedule_announce_return;

#endif
