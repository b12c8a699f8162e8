/* rspamd_client.c - sends one HTTP request for each message. */
#include "rspamd_client.h"

#include "http_client.h"

static bool is_lesson_cancelled(void *is_cancelled)
{
	return *(atomic_bool *)is_cancelled;
}

/* 204: the message has too few words. 208: it is known already. 400: it cannot be parsed. */
bool rspamd_learn(const char *socket_path, bool is_spam, struct bytes message, uint64_t timeout_ms,
                  atomic_bool *is_cancelled, struct fault *why)
{
	const struct http_request request = {
		.url = is_spam ? "http://localhost/learnspam" : "http://localhost/learnham",
		.unix_socket = socket_path,
		.headers = { "Content-Type: message/rfc822", "Learn-Type: bulk" },
		.is_post = true,
		.body = message,
		.timeout_ms = timeout_ms,
		.is_cancelled = is_lesson_cancelled,
		.arg = is_cancelled,
	};
	struct http_response r;
	bool ok;

	if (!http_client_send(NULL, &request, &r))
		ok = fault_set(why, FAULT_TRANSIENT, "Rspamd does not answer at %s: %s", request.unix_socket, r.error);
	else
		ok = r.status / 100 == 2 || r.status == 400 ||
		     fault_set(why, FAULT_TRANSIENT, "Rspamd answers with the status %ld, as it does without Redis",
		               r.status);
	http_response_fini(&r);
	return ok;
}
