/* fe_jmap.h - JMAP at a frontend: requests, and the methods that the frontend runs itself. The rules of fe_call.h for
 * loops and handles apply. */
#ifndef ROOST_FRONTEND_JMAP_FE_JMAP_H
#define ROOST_FRONTEND_JMAP_FE_JMAP_H

#include "fe_call.h"
#include "fe_jmap_service.h"
#include "jmap_limits.h"
#include "jmap_wire.h"

#define FE_JMAP_MAX_BYTES_ON_LOOP (64 * 1024) /* more JSON is parsed on the pool */
#define JMAP_DEFAULT_TYPE "application/octet-stream"
#define JMAP_MAX_TYPE 255

/* The start of every JMAP resource: check that JMAP is on, add the fields of CORS or answer a preflight, check that the
 * request has one of METHODS (as in "GET, HEAD"), and continue with fe_call_log_in(). */
void fe_jmap_authenticate(struct frontend *fe, struct http_exchange *x, const char *methods, fe_call_handler *handler);
/* Only the checks. IS_LOGIN_IN_URL: the login ignores credentials that a browser may have added. False: X has its
 * response. */
bool fe_jmap_check_request(struct frontend *fe, struct http_exchange *x, const char *methods, bool is_login_in_url);
/* Percent-decode TEXT into A. Returns an empty string if it is malformed or has a NUL. */
const char *fe_jmap_decode_url_part(struct arena *a, struct bytes text);

/* A new Account object. */
json_t *fe_jmap_describe_account(const struct fe_caller *user, const struct fe_call_account *a);
#define FE_JMAP_STATE_SIZE 17
void fe_jmap_session_state(const struct fe_caller *user, const struct fe_call_accounts *accounts,
                           char state_r[FE_JMAP_STATE_SIZE]);

/* ---- a complete request ---- */

/* With STATUS 200, BODY is a Response object (RFC 8620 section 3.4), and otherwise a problem (section 3.6.1). It is
 * borrowed, may be moved out, and has no white space around it. */
typedef void fe_jmap_done_fn(void *arg, unsigned status, struct buffer *body);
/* Run the Request object in TEXT, within maxSizeRequest and maxConcurrentRequests. Unknown members, such as those of
 * WebSocket, are ignored. USER and TEXT are borrowed for this call only. */
struct fe_jmap_request *fe_jmap_run(const struct fe_caller *user, struct bytes text, fe_jmap_done_fn *fn, void *arg);
void fe_jmap_run_cancel(struct fe_jmap_request **request);

/* ---- methods that the frontend runs: see the table in fe_jmap_methods.c ---- */

/* The capability is in `using`, result references are resolved, and accountId is one of ACCOUNTS unless the method has
 * none. All is borrowed until fe_jmap_finish(). */
struct fe_jmap_invocation {
	const struct fe_caller *user;
	const struct fe_call_accounts *accounts;
	const struct fe_call_account *account; /* of accountId, or else the user's own */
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
void fe_jmap_pass_on(struct fe_jmap_invocation *i, struct call_response *response);
/* Add an "error" response. */
void fe_jmap_fail(struct fe_jmap_invocation *i, const char *type, const char *format, ...)
	__attribute__((format(printf, 3, 4)));
/* Send the call to the master of its account, pass the responses on, and finish. */
void fe_jmap_forward(struct fe_jmap_invocation *i);
/* Every method calls this once, immediately or later, and after its responses. I is invalid afterwards. */
void fe_jmap_finish(struct fe_jmap_invocation *i);

#endif
