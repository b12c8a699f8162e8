/* event_post.c - one POST, which can be cancelled at any time, and the meaning of its response. A URL may be a secret,
 * and a response may echo one, so faults contain only fixed texts and the status. */
#include "events_private.h"

#include <jansson.h>
#include <stdlib.h>

#include "alloc.h"
#include "clock.h"
#include "http_client.h"

#define ANSWER_KEPT_BYTES 65536
#define RETRY_AFTER_MAX_S 300
#define END_LOOK_MS 50

bool event_post_check_url(const char *url, bool *is_private_r, struct fault *why)
{
	struct http_url parts;

	*is_private_r = false;
	if (!http_url_parse(url, &parts))
		return fault_set(why, FAULT_OPERATOR, "is not a URL of the form http[s]://HOST[:PORT]/PATH");
	*is_private_r = parts.is_private;
	return *is_private_r || !parts.has_credentials ||
	       fault_set(why, FAULT_OPERATOR, "its password would cross the network in the clear: use https");
}

/* OTLP's partial success. Its JSON has 64-bit numbers as strings or as numbers. */
static uint64_t rejected_records(struct bytes answer)
{
	json_t *all = json_loadb((const char *)answer.p, answer.n, 0, NULL);
	const json_t *value = json_object_get(json_object_get(all, "partialSuccess"), "rejectedLogRecords");
	uint64_t count;

	if (!bytes_to_u64(bytes_of(json_string_value(value)), UINT64_MAX, &count))
		count = json_integer_value(value) > 0 ? (uint64_t)json_integer_value(value) : 0;
	json_decref(all);
	return count;
}

/* OTLP lists what may be repeated. For a webhook it is all that does not blame the events themselves. */
static bool may_repeat(enum event_form form, long status)
{
	if (form == EVENT_OTLP)
		return status == 429 || (status >= 502 && status <= 504);
	return status != 400 && status != 413 && status != 422;
}

static void judge_answer(const struct http_response *r, enum event_form form, struct event_answer *a)
{
	if (r->status / 100 == 2) {
		a->result = EVENT_TAKEN;
		a->rejected = form == EVENT_OTLP ? rejected_records(buffer_bytes(&r->body)) : 0;
		return;
	}
	a->result = may_repeat(form, r->status) ? EVENT_TRY_AGAIN : EVENT_REFUSED;
	(void)fault_set(&a->why, FAULT_TRANSIENT, "HTTP %ld", r->status);
	a->pause_ms = (r->retry_after_s < RETRY_AFTER_MAX_S ? r->retry_after_s : RETRY_AFTER_MAX_S) * 1000;
}

static bool is_past_end(void *arg)
{
	const _Atomic uint64_t *const *end_ms = arg;

	return clock_mono_ms() >= **end_ms;
}

struct event_answer event_post(struct http_client *http, const struct event_receiver *to, struct bytes body,
                               const _Atomic uint64_t *end_ms)
{
	char *authorization = to->authorization != NULL ? must_printf("Authorization: %s", to->authorization) : NULL;
	const struct http_request request = { .url = to->url,
		                              .headers = { "Content-Type: application/json", authorization },
		                              .tls = { .ca_file = to->ca_file, .ignores_ca_directory = true },
		                              .is_post = true,
		                              .body = body,
		                              .timeout_ms = to->timeout_ms,
		                              .max_body = ANSWER_KEPT_BYTES,
		                              .truncates_body = true,
		                              .is_cancelled = is_past_end,
		                              .check_ms = END_LOOK_MS,
		                              .arg = &end_ms };
	struct event_answer a = { .result = EVENT_TRY_AGAIN };
	struct http_response r;

	if (http_client_send(http, &request, &r))
		judge_answer(&r, to->form, &a);
	else
		(void)fault_set(&a.why, FAULT_TRANSIENT, "%s%s", r.error,
		                r.result == HTTP_UNTRUSTED ? ": check events_ca_file and the host's name" : "");
	http_response_fini(&r);
	free(authorization);
	return a;
}
