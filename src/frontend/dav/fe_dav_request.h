/* fe_dav_request.h - a DAV request at a frontend. It is a chain of stages on the loop of its connection. Each stage
 * either starts the next one or finishes the request, which is freed then. If the client leaves, no further stage runs.
 */
#ifndef ROOST_FRONTEND_DAV_FE_DAV_REQUEST_H
#define ROOST_FRONTEND_DAV_FE_DAV_REQUEST_H

#include "dav_limits.h"
#include "dav_wire.h"
#include "dav_xml.h"
#include "fe_call.h"
#include "registry.h"

/* Of a body that the frontend reads itself, or sends to many collections. */
#define FE_DAV_MAX_OWN_BODY (128u << 10)
#define FE_DAV_MAX_OWN_RESPONSE (4u << 20) /* about principals; it is truncated beyond this */

struct fe_dav_request;
typedef void fe_dav_stage(struct fe_dav_request *r);

struct fe_dav_request {
	struct http_exchange *x; /* only for the loop */
	struct frontend *fe;
	struct fe_caller user;
	struct names names;
	struct arena arena;
	struct bytes path, body; /* BODY is in the arena unless it is forwarded */
	struct dav_head head;    /* the target's mailbox is empty outside of homes */
	void *context;           /* of the stages */

	struct fe_dav_home_sync *home_sync; /* NULL unless it is a sync-collection on a home */

	/* During the work of fe_dav_compute(). */
	struct registry_txn *txn;
	struct fe_dav_self *self; /* NULL until fe_dav_nodes.c needs it */

	struct fe_dav_call *calls;
	size_t call_count, call_cap;

	/* The response. */
	unsigned status;
	const char *type;
	struct buffer out;

	/* Private. */
	fe_dav_stage *stage, *work, *after_work;
	struct fe_pause pause;
	enum fe_call_work load;
	bool is_admitted, is_complete;
	struct pool_job *job;
	size_t started_calls, running_calls, reply_bytes;
	uint64_t calls_deadline_ms;
	struct inflight_share share;
};

/* ---- fe_dav_request.c ---- */

/* USER is copied. */
struct fe_dav_request *fe_dav_request_new(struct http_exchange *x, const struct fe_caller *user);
/* VALUE, which is given, is released with R. Returns VALUE. */
json_t *fe_dav_keep(struct fe_dav_request *r, json_t *value);
/* A field of the request, by its name in lower case; empty if there is none. Any thread. */
struct bytes fe_dav_field(const struct fe_dav_request *r, const char *name);
/* The request's Content-Type without parameters. Any thread. */
struct bytes fe_dav_media_type(const struct fe_dav_request *r);

/* Replace the response with an error. CONDITION is as for dav_add_error(). Returns false. Any thread. */
bool fe_dav_fail(struct fe_dav_request *r, unsigned status, const char *condition, const char *format, ...)
	__attribute__((format(printf, 4, 5)));
/* Send the response, and free R. */
void fe_dav_finish(struct fe_dav_request *r);
/* The same for a response that the frontend has written, which must fit the user's share of memory. */
void fe_dav_finish_own(struct fe_dav_request *r);
/* Fail with a fixed TEXT, and finish. */
void fe_dav_refuse(struct fe_dav_request *r, unsigned status, const char *condition, const char *text);

/* Prepare r->pause to continue with NEXT. */
struct fe_pause *fe_dav_pause(struct fe_dav_request *r, fe_dav_stage *next);
/* Run STAGE again shortly, because the frontend's copies could not answer. After several seconds, answer 503. */
void fe_dav_retry(struct fe_dav_request *r, fe_dav_stage *stage);
/* Continue with NEXT when the user has few enough running requests of that kind. */
void fe_dav_wait_for_turn(struct fe_dav_request *r, enum fe_call_work load, fe_dav_stage *next);
/* Run WORK on the pool, with r->txn, and then NEXT. WORK starts without a response, and is repeated if the registry
 * could not answer. */
void fe_dav_compute(struct fe_dav_request *r, fe_dav_stage *work, fe_dav_stage *next);

/* ---- fe_dav_calls.c ---- */

struct fe_dav_call {
	struct fe_call call;
	bool is_essential; /* the request fails with it, so no further calls are started then */
	bool wants_text;   /* a successful result is left in DATA as JSON, since it is too large for the loop */

	/* The result. FAILURE is an HTTP status, or 0 if the master has answered without a method error. */
	unsigned failure;
	const char *why;
	json_t *result;
	struct buffer data;

	/* Private. */
	struct fe_dav_request *request;
	struct fe_call_sender *sender;
};

/* Add a call to the server of MAILBOX. ARGUMENTS is given. The result is valid until the next one is added. */
struct fe_dav_call *fe_dav_add_call(struct fe_dav_request *r, struct bytes mailbox, const char *method,
                                    json_t *arguments);
/* The same for an essential DAV_CALL with HEAD and the request's body. */
struct fe_dav_call *fe_dav_add_request(struct fe_dav_request *r, const struct dav_head *head);
/* Send the calls, a few at a time, and continue with NEXT when each has its result. */
void fe_dav_send_calls(struct fe_dav_request *r, fe_dav_stage *next);
void fe_dav_free_calls(struct fe_dav_request *r);
/* The HTTP status of a DAV_CALL or a DAV_FEED_CALL, including its failure. */
unsigned fe_dav_status_of(const struct fe_dav_call *c);
/* Finish R with the response to its first call, which is of that kind. */
void fe_dav_pass_on_first(struct fe_dav_request *r);

/* ---- fe_dav_forward.c ---- */

/* Fail R if T is a collection with a dot in its name. It is enough that dav_path_parse() has been tried for T. */
bool fe_dav_check_new_name(struct fe_dav_request *r, const struct dav_target *t);

/* ---- the stages that begin when the body has arrived ---- */

/* Anything within a home. */
fe_dav_stage fe_dav_forward;
/* A PROPFIND for the members of the user's own home. */
fe_dav_stage fe_dav_list_home;
/* A REPORT on that home. A sync-collection lists it, and the second function then reduces that response, on the pool.
 */
fe_dav_stage fe_dav_report_on_home, fe_dav_reduce_to_changes;
/* A POST to the user's own outbox. */
fe_dav_stage fe_dav_look_up_free_busy;
/* Anything outside of homes. */
fe_dav_stage fe_dav_discover;

#endif
