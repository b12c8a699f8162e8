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

/* MODEL with the address and the token of one frontend. */
static struct http_request lesson_request(const struct config *config, struct http_request model, const char *address,
                                          const char *token, struct arena *a)
{
	const bool is_plain = net_address_is_loopback(bytes_of(address)) || config_switch(config, "allowplaintext");

	model.url = arena_printf(a, "%s://%s/learn", is_plain ? "http" : "https", address);
	model.tunnel = is_plain ? NULL : ADMIN_TRACE_TUNNEL;
	model.tls.ca_file = config_string(config, "tls_client_ca_file");
	model.headers[0] = arena_printf(a, "Roost-Token: %s", token);
	return model;
}

/* False with WHY: a frontend that has yet to learn is left out. */
static bool plan_lesson_round(const struct backend *b, const struct outbox_job *job, const struct http_request *model,
                              struct arena *a, struct lesson_round *round_r, struct fault *why)
{
	struct registry_txn *t = registry_read();
	json_t *tokens = json_deep_copy(registry_peek(t, SITE_RECORDS, BYTES_LIT(LESSON_TOKENS_RECORD))), *token;
	bool is_complete = !registry_has_failed(t, why) &&
	                   (registry_is_certain(t, REGISTRY_TO_READ) ||
	                    fault_set(why, FAULT_TRANSIENT, "the registry is not known yet"));
	const char *name;

	registry_end(&t);
	*round_r = (struct lesson_round){ arena_array(a, json_object_size(tokens) + 1, sizeof(*round_r->names)),
		                          arena_array(a, json_object_size(tokens) + 1, sizeof(*model)), 0 };
	json_object_foreach (tokens, name, token) {
		struct services at;

		if (has_learned(job, name) || !json_is_string(token) ||
		    !roster_may_have(b->role->roster, bytes_of(arena_printf(a, "/%s", name))))
			continue;
		if (!roster_frontend_is_up(b->role->roster, bytes_of(name), &at)) {
			is_complete = fault_set(why, FAULT_TRANSIENT, "%s: the frontend is down", name);
		} else if (at.at[SERVICE_ADMIN][0] == '\0') {
			is_complete = fault_set(why, FAULT_OPERATOR, "%s: the frontend has no admin_listen", name);
		} else {
			round_r->names[round_r->count] = arena_copy(a, bytes_of(name));
			round_r->requests[round_r->count++] = lesson_request(b->cfg, *model, at.at[SERVICE_ADMIN],
			                                                     json_string_value(token), a);
		}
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
	const struct http_request model = {
		.headers = { NULL, job->kind == OUTBOX_LEARN_SPAM ? "Roost-Lesson: spam" : "Roost-Lesson: ham",
		             arena_printf(a, "Roost-Order: %" PRIu64, (uint64_t)m->savedate << 32 | m->uid),
		             "Content-Type: message/rfc822" },
		.is_post = true,
		.body = bytes_sub(text, 0, LESSON_MAX_BYTES),
		.waits_for_continue = true,
		.timeout_ms = LESSON_TIMEOUT_MS,
		.connect_timeout_ms = LESSON_CONNECT_MS,
		.is_cancelled = is_outbox_broken_off,
		.arg = o,
	};
	struct lesson_round round;
	bool is_done = plan_lesson_round(o->backend, job, &model, a, &round, why);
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
