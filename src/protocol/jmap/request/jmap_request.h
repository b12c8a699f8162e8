/* jmap_request.h - a Request object, from its text through its calls to the Response (RFC 8620 section 3). The caller
 * runs each call, and adds its responses. Pure. */
#ifndef ROOST_PROTOCOL_JMAP_REQUEST_JMAP_REQUEST_H
#define ROOST_PROTOCOL_JMAP_REQUEST_JMAP_REQUEST_H

#include "jmap_json.h"
#include "jmap_method.h"
#include "jmap_pointer.h"

/* Of a request, and of all that its references visit. A value takes a hundred times more memory than its text. */
#define JMAP_MAX_VALUES 300000

struct jmap_result;

struct jmap_request {
	json_t *using;       /* an array of capabilities */
	json_t *created_ids; /* an object */
	size_t result_bytes; /* of the responses so far */
	size_t own_bytes;    /* an estimate of the memory of the parsed request */

	/* The current call. */
	const struct jmap_method *method;
	json_t *arguments; /* its references are resolved */

	/* Private. */
	json_t *parsed, *calls;
	size_t next_call;
	bool returns_created_ids;
	struct jmap_result *results;
	size_t result_count, parsed_result_bytes;
	struct jmap_pointer_budget budget;
};

/* The first half of the next function: a new value from TEXT, within the limits of a request, and an estimate of its
 * memory. NULL: a problem with the status 400 is appended to PROBLEM. */
json_t *jmap_request_parse_json(struct bytes text, size_t *memory_r, struct buffer *problem);
/* False: a problem with the status 400 is appended to PROBLEM. *R_R needs jmap_request_fini() in both cases. */
bool jmap_request_parse(struct jmap_request *r_r, struct bytes text, struct buffer *problem);
void jmap_request_fini(struct jmap_request *r);

/* Make the next call the current one. Calls with an unknown method or a bad reference get their error, and are skipped.
 * False: none is left. This parses responses, and is slow if they are large. */
bool jmap_request_next(struct jmap_request *r);
/* Add a response to the current call. *ARGUMENTS, a JSON object, is moved out. If the Response would become too large,
 * a call that changes nothing gets an error instead. */
void jmap_request_add(struct jmap_request *r, const char *name, struct buffer *arguments);
void jmap_request_fail(struct jmap_request *r, const char *type, const char *description);
/* Append the Response object, after jmap_request_next() has returned false. */
void jmap_request_write(const struct jmap_request *r, const char *session_state, struct buffer *to);

/* Append a problem of TYPE, such as "notJSON" (RFC 8620 section 3.6.1). LIMIT is NULL unless TYPE is "limit". */
void jmap_problem_write(struct buffer *to, unsigned status, const char *type, const char *limit, const char *format,
                        ...) __attribute__((format(printf, 5, 6)));
/* Append the problem of a request with more than JMAP_MAX_REQUEST_BYTES. */
void jmap_problem_write_too_large(struct buffer *to);

#endif
