/* rspamd_client.c - sends one HTTP request for each message. */
#include "rspamd_client.h"

#include <stdlib.h>

#include "alloc.h"
#include "http_client.h"
#include "json_get.h"

#define RSPAMD_STATE_MS 3000
#define MAX_RSPAMD_STATE_BYTES 65536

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

bool rspamd_ask_state(const char *socket_path, struct bytes query, atomic_bool *is_cancelled, struct buffer *to,
                      bool *applies_rules_r, struct fault *why)
{
	char *url = must_printf("http://localhost/plugins/roost/state?%.*s", BYTES_FMT(query));
	const struct http_request request = {
		.url = url,
		.unix_socket = socket_path,
		.timeout_ms = RSPAMD_STATE_MS,
		.max_body = MAX_RSPAMD_STATE_BYTES,
		.is_cancelled = is_lesson_cancelled,
		.arg = is_cancelled,
	};
	struct http_response r;
	const bool is_answered = http_client_send(NULL, &request, &r);
	json_t *answer = is_answered && r.status == 200 ? json_loadb((const char *)r.body.p, r.body.n, 0, NULL) : NULL;
	const struct bytes state = json_get_bytes(answer, "state");
	const bool ok = state.n > 0;

	*applies_rules_r = json_get_flag(answer, "applies_rules");
	if (ok)
		buffer_add(to, state);
	else if (!is_answered)
		(void)fault_set(why, FAULT_TRANSIENT, "Rspamd does not answer at %s: %s", socket_path, r.error);
	else
		(void)fault_set(why, FAULT_TRANSIENT, "Rspamd answers with the status %ld, and without its state",
		                r.status);
	json_decref(answer);
	http_response_fini(&r);
	free(url);
	return ok;
}
