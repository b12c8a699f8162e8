/* api_private.h - the steps of a request, which the files of the API's core share. */
#ifndef ROOST_API_PRIVATE_H
#define ROOST_API_PRIVATE_H

#include "api.h"
#include "api_message.h"
#include "arena.h"

#define API_DEFAULT_PAGE 100
#define API_MAX_PAGE 1000
#define API_MAX_IDEMPOTENCY_KEY 255

/* The type of audit_describe(). */
#define API_ENTRY_MEMBERS \
	"id:string time:time caller:string|null address:string|null token:string|null operation:string " \
	"summary:string input:any state:'running'|'succeeded'|'failed'|'unconfirmed'|'interrupted' finished:time|null " \
	"error:string|null"
#define API_JOB_TYPE "{" API_ENTRY_MEMBERS " progress:{done:integer total:integer}|null output:[string] result:any}"

/* The request of this process. */
struct api_request {
	struct api_call call; /* first, so that a call can be cast to its request */
	struct api_message in;
	struct config *config;
	struct arena arena;
	json_t *failed_output;
	struct fault unconfirmed; /* why a stored change cannot be reported as done; FAULT_NONE if it can */
	struct buffer download;   /* the body of the response, if the route has DOWNLOAD */
	int socket;
	bool is_answered;
	struct api_message out; /* fields for the response; api_respond() adds the status and the body */
};

struct api_request *api_request_of(struct api_call *call);
/* Have CALL's registry show the present state. */
void api_renew_registry(struct api_call *call);

/* api_worker.c. Serve the request on SOCKET. The descriptor SLOT is closed when the response has been sent. */
void api_worker_run(int socket, int slot);
/* Send the response, unless one was sent. BODY may be NULL. */
void api_respond(struct api_request *r, unsigned status, const json_t *body);
/* Send the problem of api_fail(). */
void api_respond_failure(struct api_request *r);

/* api_request.c */
void api_request_serve(struct api_request *r);
/* Run the route's handler, and return its result as the route declares it. NULL after api_fail(). */
json_t *api_request_handle(struct api_request *r);
unsigned api_success_status(const struct api_route *route);

/* api_routes.c */
struct api_route_iter {
	size_t table, row;
	const char *tag; /* the subject of the last route returned */
};
const struct api_route *api_routes_next(struct api_route_iter *it);
bool api_route_is_at_port(const struct api_route *route, bool is_user_port);
bool api_route_is_change(const struct api_route *route);
/* Set the call's route, and add the inputs in the path. False after api_fail(). */
bool api_route_find(struct api_request *r);

/* api_input.c */
enum api_place { API_IN_PATH, API_IN_QUERY, API_IN_BODY };
enum api_place api_input_place(const struct api_route *route, const struct api_input *input);
/* The route's input number INDEX, including those for paging; NULL after the last. */
const struct api_input *api_route_input(const struct api_route *route, size_t index);
/* Add the percent-encoded TEXT as the input NAME. These three return false after api_fail(). */
bool api_input_add_text(struct api_call *call, struct bytes name, struct bytes text, enum api_place place);
/* Read the query and the body, and check all inputs against their types. */
bool api_input_read(struct api_request *r);
bool api_input_resolve(struct api_call *call);

/* api_schema.c. The JSON Schema for TYPE, which is in the notation of api.h; NULL means "string". Objects in a strict
 * schema allow no further members. */
json_t *api_schema(const char *type, bool is_strict);
/* False with WHY, which calls the value NAME. */
bool api_schema_check(const json_t *schema, const json_t *value, const char *name, struct fault *why);
/* Remove the members of VALUE that SCHEMA does not name. */
void api_schema_trim(const json_t *schema, json_t *value);
/* The schema of the route's result, or NULL if it has none. */
json_t *api_result_schema(const struct api_route *route);

/* api_page.c. Turn the array ITEMS, which it releases, into the page that the call asks for. */
json_t *api_page_of(struct api_call *call, json_t *items);

/* api_change.c. Serve a request that changes something, with its audit entry. */
void api_change_serve(struct api_request *r);
void api_change_progress(uint64_t done, uint64_t total);
/* Append to the output of the job. Any thread. */
void api_change_output(struct bytes text);

/* api_command.c. The lines of TEXT as an array of strings. */
json_t *api_lines(struct bytes text);

/* api_error.c. Remove command-line options from the call's error, and for a domain's administrator the addresses of
 * other domains. */
void api_error_adapt(struct api_call *call);

/* api_openapi.c */
json_t *api_openapi(void);

#endif
