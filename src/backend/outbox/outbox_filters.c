/* outbox_filters.c - sends a lesson to the spam filter of each frontend's host (lesson_port.h), and remembers for the
 * status why a learner fails. */
#include <inttypes.h>
#include <string.h>

#include "account.h"
#include "admin.h"
#include "clock.h"
#include "http_client.h"
#include "lesson_port.h"
#include "net_address.h"
#include "outbox_private.h"
#include "registry.h"
#include "roster_query.h"

#define LESSON_CONNECT_MS 3000
#define LEARNER_FAILURE_SHOWN_MS (3600 * 1000)

/* Those of the frontends that have yet to learn, and are connected to the directory. */
struct lesson_round {
	struct bytes *names;
	struct http_request *requests;
	size_t count;
};

bool outbox_has_filters(void)
{
	struct registry_txn *t = registry_read();
	const bool has_filters = json_object_size(registry_peek(t, SITE_RECORDS, BYTES_LIT(LESSON_TOKENS_RECORD))) > 0;

	registry_end(&t);
	return has_filters;
}

static bool has_learned(const struct outbox_job *job, const char *frontend)
{
	for (size_t i = 0; i < job->recipient_count; i++) {
		if (bytes_equal_str(job->recipients[i], frontend))
			return true;
	}
	return false;
}

static bool is_outbox_broken_off(void *outbox)
{
	return ((struct outbox *)outbox)->is_broken_off;
}

/* False with WHY: the frontend NAME cannot be reached. */
static bool address_lesson(const struct backend *b, const char *name, const char *token, const struct filter_request *r,
                           struct arena *a, struct http_request *request_r, struct fault *why)
{
	struct services at;
	const char *address;
	bool is_plain;

	if (!roster_frontend_is_up(b->role->roster, bytes_of(name), &at))
		return fault_set(why, FAULT_TRANSIENT, "%s: the frontend is down", name);
	address = at.at[SERVICE_ADMIN];
	if (address[0] == '\0')
		return fault_set(why, FAULT_OPERATOR, "%s: the frontend has no admin_listen", name);
	is_plain = net_address_is_loopback(bytes_of(address)) || config_switch(b->cfg, "allowplaintext");
	*request_r = (struct http_request){
		.url = arena_printf(a, "%s://%s/learn", is_plain ? "http" : "https", address),
		.tunnel = is_plain ? NULL : ADMIN_TRACE_TUNNEL,
		.tls.ca_file = config_string(b->cfg, "tls_client_ca_file"),
		.headers = { arena_printf(a, "Roost-Token: %s", token), arena_printf(a, "Roost-Lesson: %s", r->kind),
		             arena_printf(a, "Roost-Order: %" PRIu64, r->order), "Content-Type: message/rfc822",
		             r->filter_id != NULL ? arena_printf(a, "Roost-Filter: %s", r->filter_id) : NULL },
		.is_post = true,
		.body = bytes_sub(r->body, 0, LESSON_MAX_BYTES),
		.waits_for_continue = true,
		.timeout_ms = LESSON_TIMEOUT_MS,
		.connect_timeout_ms = LESSON_CONNECT_MS,
		.is_cancelled = r->is_cancelled,
		.arg = r->arg,
	};
	return true;
}

/* False with WHY: a frontend that has yet to learn is left out. */
static bool plan_lesson_round(const struct backend *b, const struct outbox_job *job,
                              const struct filter_request *request, struct arena *a, struct lesson_round *round_r,
                              struct fault *why)
{
	struct registry_txn *t = registry_read();
	json_t *tokens = json_deep_copy(registry_peek(t, SITE_RECORDS, BYTES_LIT(LESSON_TOKENS_RECORD))), *token;
	bool is_complete = !registry_has_failed(t, why) &&
	                   (registry_is_certain(t, REGISTRY_TO_READ) ||
	                    fault_set(why, FAULT_TRANSIENT, "the registry is not known yet"));
	const char *name;

	registry_end(&t);
	*round_r = (struct lesson_round){ arena_array(a, json_object_size(tokens) + 1, sizeof(*round_r->names)),
		                          arena_array(a, json_object_size(tokens) + 1, sizeof(*round_r->requests)), 0 };
	json_object_foreach (tokens, name, token) {
		if (has_learned(job, name) || !json_is_string(token) ||
		    !roster_may_have(b->role->roster, bytes_of(arena_printf(a, "/%s", name))))
			continue;
		if (address_lesson(b, name, json_string_value(token), request, a, &round_r->requests[round_r->count],
		                   why))
			round_r->names[round_r->count++] = arena_copy(a, bytes_of(name));
		else
			is_complete = false;
	}
	json_decref(tokens);
	return is_complete;
}

/* 404: the host has no filter any more. 405: the frontend was downgraded. */
static bool check_lesson_response(struct bytes name, const struct http_response *r, struct fault *why)
{
	if (r->result != HTTP_ANSWERED)
		return fault_set(why, FAULT_TRANSIENT, "%.*s: %s", BYTES_FMT(name), r->detail);
	return r->status == 200 || r->status == 404 || r->status == 405 ||
	       fault_set(why, FAULT_TRANSIENT, "%.*s: %.*s", BYTES_FMT(name),
	                 BYTES_FMT(bytes_trim(buffer_bytes(&r->body))));
}

enum attempt outbox_train_filters(struct outbox *o, struct outbox_job *job, const struct message *m, struct bytes text,
                                  struct arena *a, struct fault *why)
{
	const struct filter_request request = {
		.kind = job->kind == OUTBOX_LEARN_SPAM ? "spam" : "ham",
		.order = (uint64_t)m->savedate << 32 | m->uid,
		.body = text,
		.is_cancelled = is_outbox_broken_off,
		.arg = o,
	};
	struct lesson_round round;
	bool is_done = plan_lesson_round(o->backend, job, &request, a, &round, why);
	struct http_response *responses = arena_array(a, round.count + 1, sizeof(*responses));
	struct bytes *learned = arena_array(a, job->recipient_count + round.count + 1, sizeof(*learned));
	struct http_client *client = http_client_new();

	for (size_t i = 0; i < job->recipient_count; i++)
		learned[i] = job->recipients[i];
	job->recipients = learned;
	http_client_send_all(client, round.requests, responses, round.count);
	for (size_t i = 0; i < round.count; i++) {
		if (check_lesson_response(round.names[i], &responses[i], why))
			learned[job->recipient_count++] = round.names[i];
		else
			is_done = false;
		http_response_fini(&responses[i]);
	}
	http_client_free(&client);
	return is_done ? ATTEMPT_DONE : ATTEMPT_LATER;
}

enum attempt outbox_send_to_filter(const struct backend *b, const char *frontend, const struct filter_request *request,
                                   struct fault *why)
{
	struct arena a = { 0 };
	struct registry_txn *t = registry_read();
	const char *token = arena_str(&a,
	                              json_get_bytes(registry_peek(t, SITE_RECORDS, BYTES_LIT(LESSON_TOKENS_RECORD)),
	                                             frontend));
	struct http_request http;
	struct http_response response;
	bool ok;

	registry_end(&t);
	ok = address_lesson(b, frontend, token, request, &a, &http, why);
	if (ok) {
		(void)http_client_send(NULL, &http, &response);
		ok = check_lesson_response(bytes_of(frontend), &response, why) &&
		     (response.status == 200 ||
		      fault_set(why, FAULT_TRANSIENT, "%s: it has no filter that can learn", frontend));
		http_response_fini(&response);
	}
	arena_fini(&a);
	return ok ? ATTEMPT_DONE : ATTEMPT_LATER;
}

void outbox_note_learning(struct outbox *o, enum learner learner, const struct fault *why)
{
	(void)pthread_mutex_lock(&o->lock);
	o->learners[learner].shown_until_ms = why != NULL ? clock_mono_ms() + LEARNER_FAILURE_SHOWN_MS : 0;
	if (why != NULL)
		o->learners[learner].failure = *why;
	(void)pthread_mutex_unlock(&o->lock);
}

bool outbox_learner_fails(struct outbox *o, struct fault *why)
{
	bool fails = false;

	(void)pthread_mutex_lock(&o->lock);
	for (size_t i = 0; i < LEARNERS && !fails; i++) {
		if ((fails = clock_mono_ms() < o->learners[i].shown_until_ms))
			*why = o->learners[i].failure;
	}
	(void)pthread_mutex_unlock(&o->lock);
	return fails;
}
