/* queue_request.h - a request to the queue service (docs/internals/formats.md "Queue requests"). Pure. */
#ifndef ROOST_POSTFIX_QUEUE_REQUEST_H
#define ROOST_POSTFIX_QUEUE_REQUEST_H

#include "buffer.h"
#include "fault.h"

#define QUEUE_MAX_REQUEST 65536 /* bytes */
#define QUEUE_MAX_RESPONSE (16u << 20)
#define QUEUE_MAX_IDS 1000
#define QUEUE_MAX_LISTED 10000
#define QUEUE_MAX_VALUE 512 /* bytes */
#define QUEUE_MAX_LOST 40   /* hosts whose copies are listed; the queue service reads 8 KiB of their status */
#define QUEUE_TIMEOUT_S 300 /* for a response */

/* Administrators may send the actions up to QUEUE_DELETE. The other two start streams for the frontend.
 * QUEUE_COPIES lists the copies of lost hosts' mail, instead of the host's own. */
enum queue_action {
	QUEUE_LIST,
	QUEUE_COPIES,
	QUEUE_RETRY,
	QUEUE_HOLD,
	QUEUE_RELEASE,
	QUEUE_DELETE,
	QUEUE_STATUS,
	QUEUE_LOG
};

/* A message must match every filter that is not empty. All texts are borrowed. */
struct queue_request {
	enum queue_action action;
	struct bytes ids; /* separated by spaces */
	struct bytes user;
	struct bytes sender, recipient; /* an address or "@DOMAIN"; the sender may be "<>" */
	struct bytes state;             /* "waiting", "deferred" or "held" */
	uint64_t min_age_s;
	uint64_t limit;      /* of QUEUE_LIST and QUEUE_COPIES */
	struct bytes cursor; /* of QUEUE_LOG: the journal entry to start with */
};

/* Whether TEXT has the form of Postfix's short or long queue ids. */
bool queue_id_is_valid(struct bytes text);
bool queue_cursor_is_valid(struct bytes text);
/* Returns false, with a FAULT_CLIENT, unless all values are valid. */
bool queue_request_check(const struct queue_request *r, struct fault *why);
/* R must be valid. */
void queue_request_write(struct buffer *to, const struct queue_request *r);
/* Parse and check TEXT, from which *REQUEST_R borrows. Unknown keys are refused, because they could be filters. */
bool queue_request_parse(struct bytes text, struct queue_request *request_r, struct fault *why);

#endif
