/* blocking_call.h - lets a thread send one request to the writer, the directory or another server, and wait for it.
 *
 * Each function passes the request to LOOP, which is a shard's, and blocks until the result is there. The caller must
 * keep that loop from ending, as a task does for its own loop, and must hold no view.
 *
 * Unlike the calls of task.h, these are not tied to a tenure, and they work for as long as the member runs. They suit
 * work that must record an effect outside the store, such as a message that the MTA has accepted. */
#ifndef ROOST_BACKEND_BACKGROUND_BLOCKING_CALL_H
#define ROOST_BACKEND_BACKGROUND_BLOCKING_CALL_H

#include "backend_private.h"

/* Wait for backend_submit_to(). The answer's lists live in A. */
struct intent_answer blocking_commit(struct backend *b, struct loop *loop, size_t partition, struct intent *in,
                                     struct arena *a);

struct found_record {
	struct bytes server, acl;
};
/* Wait for backend_call_directory(). This frees R's buffers, and returns copies that live in A. */
struct found_record blocking_call_directory(struct backend *b, struct loop *loop, struct member_directory_request *r,
                                            struct arena *a);

struct server_call {
	const char *server, *command;
	const struct bytes *words; /* the command's arguments */
	size_t count;
	uint64_t timeout_ms;            /* 0: only the connection's own timeouts apply */
	const atomic_bool *is_stopping; /* the call ends soon after this is set */

	/* The answer, and the last literal of an untagged response. */
	bool is_ok;
	struct bytes code, text, literal;
};
/* Log in at ADDRESS, and send one IMAP command. The answer lives in A, and WHY gets its text. False with WHY: there is
 * no answer, but the command may have taken effect. */
bool blocking_call_server(struct backend *b, struct loop *loop, const char *address, struct server_call *call,
                          struct arena *a, struct fault *why);

#endif
