/* fe_jmap.h - JMAP at a frontend: users and their accounts, requests, and calls to the masters of accounts.
 *
 * DAV shares the logins and the calls.
 *
 * Everything runs on the loop of the user's shard. A function that starts something returns a handle, and never calls
 * its callback from within. The handle is valid until the callback is called or it is cancelled, and whoever holds one
 * must cancel it when the shard ends. Cancelling sets the pointer to NULL, and allows NULL. */
#ifndef ROOST_FRONTEND_JMAP_FE_JMAP_H
#define ROOST_FRONTEND_JMAP_FE_JMAP_H

#include "frontend_private.h"
#include "jmap_json.h"
#include "jmap_limits.h"
#include "jmap_wire.h"

#define FE_JMAP_ID_SIZE 34
#define FE_JMAP_PEER_SIZE 64
#define FE_JMAP_MAX_BYTES_ON_LOOP (64 * 1024) /* more JSON is parsed on the pool */

/* ---- users ---- */

/* It owns nothing, and is copied by assignment. */
struct fe_jmap_user {
	struct fe_shard *shard;
	enum http_mail_protocol protocol;
	char name[NAMES_MAX + 1];    /* as the owner of an INBOX is spelled */
	char authcid[NAMES_MAX + 1]; /* whose password or token was given */
	char id[FE_JMAP_ID_SIZE];    /* of the user's own account */
	char peer[FE_JMAP_PEER_SIZE];
	char credential[sizeof(JMAP_APP_CREDENTIAL) + LOGIN_APP_NAME_MAX]; /* as in struct jmap_head */
};

/* USER is borrowed for the call. X has no abort function. */
typedef void fe_jmap_handler(struct http_exchange *x, const struct fe_jmap_user *user);
/* The start of every JMAP resource: check that JMAP is on, add the fields of CORS or answer a preflight, check that the
 * request has one of METHODS (as in "GET, HEAD"), log the user in, and create their INBOX if that is due. Then HANDLER
 * is called, perhaps from within this call. After a failure X has its response instead. */
void fe_jmap_authenticate(struct frontend *fe, struct http_exchange *x, const char *methods, fe_jmap_handler *handler);
/* Only the last two steps, for any PROTOCOL. */
void fe_jmap_log_in(struct frontend *fe, struct http_exchange *x, enum http_mail_protocol protocol,
                    fe_jmap_handler *handler);
/* Append the scheme, host and port by which the client of X reaches the site, as in "https://mail.example.org". */
void fe_jmap_add_origin(const struct frontend *fe, struct http_exchange *x, struct buffer *to);

/* ---- accounts ---- */

struct fe_jmap_account {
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
struct fe_jmap_accounts {
	struct arena arena;
	struct fe_jmap_account *at;
	size_t count;
	bool is_certain; /* the directory has confirmed the list, so no account is missing */
};

/* False, with *ACCOUNTS_R empty: the frontend's copies cannot answer now (on_demand.h), or the user is gone. */
bool fe_jmap_accounts_read(const struct fe_jmap_user *user, struct fe_jmap_accounts *accounts_r);
void fe_jmap_accounts_fini(struct fe_jmap_accounts *accounts);
/* NULL: there is none with ID. */
const struct fe_jmap_account *fe_jmap_account_of(const struct fe_jmap_accounts *accounts, struct bytes id);

/* ACCOUNTS is borrowed, but may be moved out and zeroed. NULL: they could not be read for several seconds. */
typedef void fe_jmap_accounts_fn(void *arg, struct fe_jmap_accounts *accounts);
/* fe_jmap_accounts_read() with retries. With IS_FRESH it first waits for the directory's latest changes. */
struct fe_jmap_lookup *fe_jmap_look_up(const struct fe_jmap_user *user, bool is_fresh, fe_jmap_accounts_fn *fn,
                                       void *arg);
void fe_jmap_lookup_cancel(struct fe_jmap_lookup **lookup);

/* ---- one call at the master of its account ---- */

/* All is borrowed until the callback or the cancellation. */
struct fe_jmap_call {
	const char *account_id;
	const char *method;
	json_t *arguments, *using, *created_ids; /* as in struct jmap_head */
	struct bytes data;
	bool changes;                            /* it gets an operation id */
	const struct fe_jmap_accounts *accounts; /* if they have just been read; may be NULL */
	/* If it is not empty, the call goes to the server of this mailbox, or else of the top of its tree. The user's
	 * accounts are not read, so only that server checks their rights. A server without JMAP gives unknownMethod. */
	struct bytes mailbox;
};

struct fe_jmap_response {
	char *name;              /* "error" for a failure */
	struct buffer arguments; /* a JSON object */
};

/* It has at least one response. Failures of the frontend are "error" responses, too: accountNotFound,
 * serverUnavailable, serverPartialFail or serverFail. */
struct fe_jmap_reply {
	struct fe_jmap_response *responses;
	size_t count;
	struct buffer data;
};

/* A new reference to the parsed arguments of R. It is never NULL. */
json_t *fe_jmap_response_parse(const struct fe_jmap_response *r);
bool fe_jmap_is_error(const struct fe_jmap_response *r);

/* REPLY is borrowed, but its buffers may be moved out and zeroed. */
typedef void fe_jmap_reply_fn(void *arg, struct fe_jmap_reply *reply);
/* Send CALL, and send it again after a failover or a move, for up to FRONTEND_PATIENCE_MS. USER and *CALL are copied.
 */
struct fe_jmap_sender *fe_jmap_send(const struct fe_jmap_user *user, const struct fe_jmap_call *call,
                                    fe_jmap_reply_fn *fn, void *arg);
/* The call may still take effect. */
void fe_jmap_send_cancel(struct fe_jmap_sender **sender);

/* ---- a complete request ---- */

/* With STATUS 200, BODY is a Response object (RFC 8620 section 3.4), and otherwise a problem (section 3.6.1). It is
 * borrowed, and has no white space around it. */
typedef void fe_jmap_done_fn(void *arg, unsigned status, struct bytes body);
/* Run the Request object in TEXT, within maxSizeRequest and maxConcurrentRequests. Unknown members, such as those of
 * WebSocket, are ignored. USER and TEXT are borrowed for this call only. */
struct fe_jmap_request *fe_jmap_run(const struct fe_jmap_user *user, struct bytes text, fe_jmap_done_fn *fn, void *arg);
void fe_jmap_run_cancel(struct fe_jmap_request **request);

/* ---- methods that the frontend runs: see the table in fe_jmap_methods.c ---- */

/* The capability is in `using`, result references are resolved, and accountId is one of ACCOUNTS unless the method has
 * none. All is borrowed until fe_jmap_finish(). */
struct fe_jmap_invocation {
	const struct fe_jmap_user *user;
	const struct fe_jmap_accounts *accounts;
	const struct fe_jmap_account *account; /* of accountId, or else the user's own */
	const char *method;
	json_t *arguments, *using, *created_ids; /* none is NULL */
	/* A method that finishes later sets these. CANCEL is called if the request ends first. */
	loop_fn *cancel;
	void *cancel_arg;
};

typedef void fe_jmap_method_fn(struct fe_jmap_invocation *i);
/* NULL: the method runs at the master of its account. */
fe_jmap_method_fn *fe_jmap_own_method(const char *name);

/* Add a response. NAME is NULL for the call's method. ARGUMENTS is given. The ids in its `created` become known to
 * later calls. */
void fe_jmap_respond(struct fe_jmap_invocation *i, const char *name, json_t *arguments);
/* The same for a master's response, whose arguments are moved out. */
void fe_jmap_pass_on(struct fe_jmap_invocation *i, struct fe_jmap_response *response);
/* Add an "error" response. */
void fe_jmap_fail(struct fe_jmap_invocation *i, const char *type, const char *format, ...)
	__attribute__((format(printf, 3, 4)));
/* Send the call to the master of its account, pass the responses on, and finish. */
void fe_jmap_forward(struct fe_jmap_invocation *i);
/* Every method calls this once, immediately or later, and after its responses. I is invalid afterwards. */
void fe_jmap_finish(struct fe_jmap_invocation *i);

#endif
