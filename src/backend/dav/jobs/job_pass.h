/* job_pass.h - one pass of a worker over the jobs of a user, oldest first. Private to this folder. */
#ifndef ROOST_BACKEND_DAV_JOB_PASS_H
#define ROOST_BACKEND_DAV_JOB_PASS_H

#include "calendar_jobs.h"
#include "itip.h"
#include "outbox_private.h"
#include "scheduling.h"

/* What a worker has achieved for a recipient: one of the first three, or a SCHEDULE-STATUS (RFC 6638 section 3.2.9). */
#define JOB_WAITS "-"
#define JOB_BY_MAIL "mail"
#define JOB_SKIPPED "skipped" /* the message is only for local users */
#define JOB_SENT "1.1"
#define JOB_GIVEN_UP "5.1"
#define JOB_NO_ROUTE "5.2"
#define JOB_REJECTED "5.3"

enum job_route { JOB_LOCAL, JOB_MAIL, JOB_ROUTES };

struct job_mailed {
	struct collection outbox;
	struct buffer hashes;
	bool is_loaded, has_changed;
};

struct job_pass {
	struct job_turn *turn;
	struct outbox *outbox;
	struct backend *backend;
	enum job_route route;
	struct mail_task task;         /* of the owner */
	struct bytes root, account_id; /* the id is empty if the account is not known */
	struct map blocked;            /* the recipients that have an earlier message waiting */
	struct job_mailed mailed;
	struct move_sender *sender;         /* on the route JOB_MAIL */
	size_t mailings, deferred_mailings; /* so far, including those that the brake has held back */
	bool has_progress, has_mta_failed;
	uint64_t until_ms; /* the end of the user's turn */
};

/* One recipient of one message. */
struct job_slot {
	size_t message;
	struct bytes recipient;
	const char *states[JOB_ROUTES];
	bool is_new; /* the state of this route is not journaled yet */
};

struct job_run {
	struct job_pass *pass;
	struct arena arena;
	struct schedule_job job; /* of a received mail, only the id is set */
	int64_t created;
	struct job_slot *slots; /* in the order of the job */
	size_t slot_count;
	struct fault why; /* of the last failure */
};

/* job_pass.c */
/* Whether the worker should stop, and journal what it has achieved. */
bool job_turn_is_over(const struct job_pass *p);
bool job_is_blocked(const struct job_pass *p, struct bytes key);
void job_block(struct job_pass *p, struct bytes key);

/* job_outcome.c */
bool job_is_success(const char *state);
/* Whether S waits for the route of R. */
bool job_slot_waits(const struct job_run *r, const struct job_slot *s);
/* Set the state of S, and log it. With JOB_WAITS, later messages for its recipient wait as well. */
void job_settle(struct job_run *r, struct job_slot *s, const char *state);

/* job_local.c and job_mail.c: try the recipients that wait. */
void job_deliver_locally(struct job_run *r);
void job_send_mail(struct job_run *r);
/* MAIL is empty if it was never written. */
void job_trace_mail(const struct job_run *r, struct bytes recipient, struct bytes mail, bool is_sent);

/* job_mailed.c: whether the owner of INBOX has had mail about the meeting of R. Loading comes first. False: try again
 * later. */
bool job_mailed_load(struct job_run *r);
bool job_mailed_has(const struct job_run *r, struct bytes inbox);
void job_mailed_add(struct job_run *r, struct bytes inbox);
void job_mailed_save(struct job_pass *p);

/* job_recipient.c */
/* If this is false, the users of this server get scheduling messages as mail. */
bool job_serves_calendars(const struct backend *b);
bool job_serves_recipient(struct backend *b, struct bytes inbox, struct bytes user);
/* Whether a calendar in the tree ROOT has a resource with UID. */
bool job_find_event(struct mail_task *t, struct bytes root, struct bytes uid, bool *is_known_r, struct mail_error *e);

struct job_offer {
	struct schedule_delivery delivery;
	bool has_mta;            /* the sender's server can send it as mail instead */
	struct bytes mailed_uid; /* the meeting's, if the recipient has had mail about it; otherwise empty */
};
/* Like schedule_receive(), but the status can also be JOB_BY_MAIL. */
bool job_take_offer(struct backend *b, struct mail_task *t, struct bytes root, const struct job_offer *offer,
                    const char **status_r, struct mail_error *e);

/* job_address.c: the INBOXes of the local users behind ADDRESS, in R's arena. Returns NULL if there are some, and they
 * are all that it means. Otherwise it returns the state for the rest. */
const char *job_resolve(struct job_run *r, struct bytes address, struct bytes **inboxes_r, size_t *count_r);

/* job_incoming.c: apply a received MAIL, which is the text of JOB. False: try again later. */
bool job_apply_mail(struct job_run *r, const struct message *job, struct bytes mail);

#endif
