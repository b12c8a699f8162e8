/* fe_call.h - sends calls (call_wire.h) for the users of JMAP and DAV.
 *
 * A request logs its user in, is admitted within the user's limits, and then sends calls. Each attempt of a call finds
 * the server of its account or mailbox in the frontend's list, and uses a link to that server's master (own_link.h). If
 * the master changes or the link is lost, the call is repeated after a growing pause, with the same operation id. A
 * name that is missing from the list is refused only after the directory has confirmed the list.
 *
 * Everything runs on the loop of the user's shard. A function that starts something returns a handle, and never calls
 * its callback from within. The handle is valid until the callback is called or it is cancelled, and whoever holds one
 * must cancel it when the shard ends. Cancelling sets the pointer to NULL, and allows NULL. */
#ifndef ROOST_FRONTEND_CALL_FE_CALL_H
#define ROOST_FRONTEND_CALL_FE_CALL_H

#include <pthread.h>

#include "call_wire.h"
#include "fe_pause.h"
#include "frontend_private.h"
#include "http_server.h"
#include "jmap_json.h"

#define FE_CALL_ID_SIZE 34
#define FE_CALL_PEER_SIZE 64
/* How long a login or a list of accounts waits for the frontend's copies. */
#define FE_CALL_COPY_PATIENCE_MS 6000
/* The reason for a temporary error where fe_pause_may_refuse() is false. */
#define FE_CALL_LIST_UNCERTAIN "this frontend's list of mailboxes may be outdated or incomplete"

struct fe_calls {
	pthread_mutex_t lock;
	struct map loads; /* struct fe_call_load by user; under the lock */
	atomic_uint_fast64_t jmap_calls;
	atomic_uint_fast64_t requests[HTTP_MAIL_PROTOCOLS], errors[HTTP_MAIL_PROTOCOLS], resent[HTTP_MAIL_PROTOCOLS];
};

extern const struct fe_part fe_calls_part;
/* The frontend stops. On the shard's loop. */
void fe_calls_end_shard(struct fe_shard *shard);

/* ---- users ---- */

/* It owns nothing, and is copied by assignment. */
struct fe_caller {
	struct fe_shard *shard;
	enum http_mail_protocol protocol;
	char name[NAMES_MAX + 1];    /* as the owner of an INBOX is spelled */
	const struct permit *permit; /* only while the fe_call_handler runs */
	uint64_t ticket;             /* ticket_store.h */
	char id[FE_CALL_ID_SIZE];    /* of the user's own account */
	char peer[FE_CALL_PEER_SIZE];
	char credential[sizeof(CALL_APP_CREDENTIAL) + LOGIN_APP_NAME_MAX]; /* as in struct call_head */
};

/* USER is borrowed for the call. X has no abort function. */
typedef void fe_call_handler(struct http_exchange *x, const struct fe_caller *user);
/* Log the user in, and create their INBOX if that is due. Then HANDLER is called, perhaps from within this call. After
 * a failure X has its response instead. */
void fe_call_log_in(struct frontend *fe, struct http_exchange *x, enum http_mail_protocol protocol,
                    fe_call_handler *handler);
/* The same for JMAP with the permit P of an earlier login, which the caller has judged. P is copied. */
void fe_call_resume_login(struct frontend *fe, struct http_exchange *x, const struct permit *p,
                          fe_call_handler *handler);

/* ---- limits ---- */

enum fe_call_work { FE_CALL_REQUEST, FE_CALL_UPLOAD, FE_CALL_DOWNLOAD, FE_CALL_DAV, FE_CALL_FEED, FE_CALL_WORK_COUNT };

/* Count one more piece of USER's WORK. False: they are at the limit, and a problem with the status 429 is appended to
 * PROBLEM unless that is NULL. */
bool fe_call_admit(const struct fe_caller *user, enum fe_call_work work, struct buffer *problem);
void fe_call_dismiss(const struct fe_caller *user, enum fe_call_work work);
/* inflight_charge() for USER. Small amounts are never refused. */
bool fe_call_charge(const struct fe_caller *user, struct inflight_share *share, size_t n);

/* ---- accounts ---- */

struct fe_call_account {
	const char *id;
	const char *root;   /* the internal name of the INBOX, or of the top of a shared tree, which need not exist */
	const char *name;   /* for people, in UTF-8 */
	const char *server; /* of its first mailbox that the user can see */
	bool is_personal;   /* it is the user's own */
	bool is_shared;     /* it is a shared tree, which has no owner */
	bool is_read_only;
	bool has_mail, has_contacts; /* the user can read a mailbox for mail, or an address book */
	bool may_create_at_top;      /* the user may create mailboxes beside the INBOX */
	const char *elsewhere;       /* the internal name of its first mailbox that is not on SERVER, or NULL */
};

/* The user's own account is the first. The others are those in which they can read a mailbox or an address book. */
struct fe_call_accounts {
	struct arena arena;
	struct fe_call_account *at;
	size_t count;
	bool is_certain; /* the directory has confirmed the list, so no account is missing */
};

/* False, with *ACCOUNTS_R empty: the frontend's copies cannot answer now (on_demand.h), or the user is gone. */
bool fe_call_accounts_read(const struct fe_caller *user, struct fe_call_accounts *accounts_r);
/* fe_call_accounts_read(), which also sets IS_CERTAIN if the directory has answered PAUSE. */
bool fe_call_accounts_read_after(const struct fe_pause *pause, const struct fe_caller *user,
                                 struct fe_call_accounts *accounts_r);
void fe_call_accounts_fini(struct fe_call_accounts *accounts);
/* NULL: there is none with ID. */
const struct fe_call_account *fe_call_account_of(const struct fe_call_accounts *accounts, struct bytes id);
/* Write the first SIZE - 1 hexadecimal digits of the SHA-256 of TEXT, and a NUL. */
void fe_call_digest(struct bytes text, char *to, size_t size);

/* ACCOUNTS is borrowed, but may be moved out and zeroed. NULL: they could not be read for several seconds. */
typedef void fe_call_accounts_fn(void *arg, struct fe_call_accounts *accounts);
/* fe_call_accounts_read() with retries. With IS_FRESH it first waits for the directory's latest changes. */
struct fe_call_lookup *fe_call_look_up(const struct fe_caller *user, bool is_fresh, fe_call_accounts_fn *fn, void *arg);
void fe_call_lookup_cancel(struct fe_call_lookup **lookup);

/* ---- one call at the master of its account ---- */

/* All is borrowed until the callback or the cancellation. */
struct fe_call {
	const char *account_id;
	const char *method;
	json_t *arguments, *using, *created_ids; /* as in struct call_head */
	struct bytes data;
	bool changes;                            /* it gets an operation id */
	const struct fe_call_accounts *accounts; /* if they have just been read; may be NULL */
	/* If it is not empty, the call goes to the server of this mailbox, or else of the top of its tree. The user's
	 * accounts are not read, so only that server checks their rights. A server without JMAP gives unknownMethod. */
	struct bytes mailbox;
};

/* REPLY is borrowed, but its buffers may be moved out and zeroed. It has at least one response. Failures of the
 * frontend are "error" responses, too: accountNotFound, serverUnavailable, serverPartialFail or serverFail. */
typedef void fe_call_reply_fn(void *arg, struct call_reply *reply);
/* Send CALL, and send it again after a failover or a move, for up to FRONTEND_PATIENCE_MS. USER and *CALL are copied.
 */
struct fe_call_sender *fe_call_send(const struct fe_caller *user, const struct fe_call *call, fe_call_reply_fn *fn,
                                    void *arg);
/* The call may still take effect. */
void fe_call_send_cancel(struct fe_call_sender **sender);

/* The HTTP status for a method error of TYPE. */
unsigned fe_call_status_of_error(struct bytes type);

#endif
