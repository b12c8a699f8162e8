/* fe_jmap_private.h - between the files of this folder, and for frontend/dav. */
#ifndef ROOST_FRONTEND_JMAP_FE_JMAP_PRIVATE_H
#define ROOST_FRONTEND_JMAP_FE_JMAP_PRIVATE_H

#include <pthread.h>

#include "fe_jmap.h"
#include "fe_jmap_service.h"

/* How long a login or a list of accounts waits for the frontend's copies. */
#define FE_JMAP_COPY_PATIENCE_MS 6000
/* The reason for a temporary error where fe_jmap_pause_may_refuse() is false. */
#define FE_JMAP_LIST_UNCERTAIN "this frontend's list of mailboxes may be outdated or incomplete"

struct fe_jmap {
	pthread_mutex_t lock;
	struct map loads; /* struct fe_jmap_load by user; under the lock */
	atomic_uint_fast64_t calls;
	atomic_uint_fast64_t requests[HTTP_MAIL_PROTOCOLS], errors[HTTP_MAIL_PROTOCOLS], resent[HTTP_MAIL_PROTOCOLS];
};

/* ---- fe_jmap_service.c ---- */

enum fe_jmap_work { FE_JMAP_REQUEST, FE_JMAP_UPLOAD, FE_JMAP_DOWNLOAD, FE_JMAP_DAV, FE_JMAP_FEED, FE_JMAP_WORK_COUNT };

/* Count one more piece of USER's WORK. False: they are at the limit, and a problem with the status 429 is appended to
 * PROBLEM unless that is NULL. */
bool fe_jmap_admit(const struct fe_jmap_user *user, enum fe_jmap_work work, struct buffer *problem);
void fe_jmap_dismiss(const struct fe_jmap_user *user, enum fe_jmap_work work);
/* inflight_charge() for USER. Small amounts are never refused. */
bool fe_jmap_charge(const struct fe_jmap_user *user, struct inflight_share *share, size_t n);

/* One delayed call of FN(ARG) at a time. Set the first three fields, and zero the rest. */
struct fe_jmap_pause {
	struct fe_shard *shard;
	loop_fn *fn;
	void *arg;
	struct timer *timer;
	struct fe_jmap_barrier *barrier; /* while it waits for the directory */
	bool has_passed_barrier;
	struct fe_wait wait;
	uint64_t deadline_ms; /* 0 before the first retry */
};

/* Call it in the loop's next turn. */
void fe_jmap_pause_briefly(struct fe_jmap_pause *p);
/* Call it after a growing delay. False, without a call: PATIENCE_MS have passed since the first of these. */
bool fe_jmap_pause_to_retry(struct fe_jmap_pause *p, uint64_t patience_ms);
/* Call it when the list has the directory's latest changes, or the directory has proved too slow. */
void fe_jmap_pause_for_directory(struct fe_jmap_pause *p);
/* Whether the directory has answered that pause, and the list is complete. Otherwise a mailbox that is not in the list
 * may still exist, so the client gets a temporary error. */
bool fe_jmap_pause_may_refuse(const struct fe_jmap_pause *p);
void fe_jmap_pause_fini(struct fe_jmap_pause *p);

/* ---- fe_jmap_session.c ---- */

/* A new Account object. */
json_t *fe_jmap_describe_account(const struct fe_jmap_user *user, const struct fe_jmap_account *a);
#define FE_JMAP_STATE_SIZE 17
void fe_jmap_session_state(const struct fe_jmap_user *user, const struct fe_jmap_accounts *accounts,
                           char state_r[FE_JMAP_STATE_SIZE]);

/* ---- fe_jmap_accounts.c ---- */

/* fe_jmap_accounts_read(), which also sets IS_CERTAIN if the directory has answered PAUSE. */
bool fe_jmap_accounts_read_after(const struct fe_jmap_pause *pause, const struct fe_jmap_user *user,
                                 struct fe_jmap_accounts *accounts_r);
/* Write the first SIZE - 1 hexadecimal digits of the SHA-256 of TEXT, and a NUL. */
void fe_jmap_digest(struct bytes text, char *to, size_t size);

/* ---- fe_jmap_transfer.c ---- */

/* The HTTP status for a method error of TYPE. */
unsigned fe_jmap_status_of_error(struct bytes type);

/* ---- fe_jmap_send.c ---- */

void fe_jmap_free_lanes(struct fe_shard *shard);

#endif
