/* gather.c - plain HTTP to each daemon's admin address, on a new connection each time. */
#include "gather.h"

#include <poll.h>
#include <stdlib.h>

#include "alloc.h"
#include "clock.h"
#include "health.h"
#include "http_client.h"
#include "json_get.h"

#define ANSWER_MS 1500
#define STOP_NOTICED_MS 400 /* by then the roster shows that a daemon has stopped */

struct gather {
	struct http_client *http;
};

bool gather_note(json_t *daemon, struct bytes answer)
{
	json_t *page = json_loadb((const char *)answer.p, answer.n, 0, NULL);

	if (!json_is_object(page)) {
		json_decref(page);
		return false;
	}
	(void)json_object_set_new(daemon, "status", page);
	(void)json_object_set_new(daemon, "heard", json_integer(clock_wall_s()));
	(void)json_object_del(daemon, "silence");
	return true;
}

static void note_response(json_t *daemon, const struct http_response *r)
{
	if (r->result == HTTP_CANCELLED)
		return;
	if (r->result != HTTP_ANSWERED)
		(void)json_object_set_new(daemon, "silence", json_string(r->error));
	else if (r->status != 200 || !gather_note(daemon, buffer_bytes(&r->body)))
		(void)json_object_set_new(daemon, "silence", json_string("the answer is no status"));
	if (r->is_unresolved)
		(void)json_object_set_new(daemon, "unresolved", json_true());
	if (r->result == HTTP_ANSWERED && r->status == 404)
		(void)json_object_set_new(daemon, "lacks_path", json_true());
}

/* Returns an array of the daemons to which no connection could be made. */
static json_t *ask_daemons(struct gather *g, json_t *daemons, const char *path, uint64_t timeout_ms)
{
	const size_t total = json_array_size(daemons);
	struct arena a = { 0 };
	struct http_request *requests = arena_array(&a, total + 1, sizeof(*requests));
	struct http_response *responses = arena_array(&a, total + 1, sizeof(*responses));
	json_t **asked = arena_array(&a, total + 1, sizeof(json_t *));
	json_t *unconnected = json_array();
	size_t count = 0;

	for (size_t i = 0; i < total; i++) {
		json_t *daemon = json_array_get(daemons, i);
		const char *address = health_admin_address(&a, daemon);

		if (address[0] == '\0' || json_get_flag(daemon, "self"))
			continue;
		asked[count] = daemon;
		requests[count++] = (struct http_request){ .url = arena_printf(&a, "http://%s%s", address, path),
			                                   .timeout_ms = timeout_ms,
			                                   .is_in_cluster = true,
			                                   .closes_connection = true };
	}
	http_client_send_all(g->http, requests, responses, count);
	for (size_t i = 0; i < count; i++) {
		note_response(asked[i], &responses[i]);
		if (responses[i].result == HTTP_NOT_SENT)
			(void)json_array_append(unconnected, asked[i]);
		http_response_fini(&responses[i]);
	}
	arena_fini(&a);
	return unconnected;
}

/* A daemon that starts during the round may already be on the page of another, and would seem to run without answering.
 * So those that have refused are asked again after all others. */
void gather_ask(struct gather *g, json_t *daemons, const char *path)
{
	const uint64_t began_ms = clock_mono_ms();
	json_t *unconnected = ask_daemons(g, daemons, path, ANSWER_MS);
	const uint64_t spent_ms = clock_mono_ms() - began_ms;

	if (json_array_size(unconnected) > 0 && spent_ms < ANSWER_MS)
		json_decref(ask_daemons(g, unconnected, path, ANSWER_MS - spent_ms));
	json_decref(unconnected);
}

static bool has_silent_daemon_that_is_up(const json_t *daemons)
{
	const json_t *d;
	size_t i;

	json_array_foreach (daemons, i, d) {
		if (json_get_flag(d, "up") && json_object_get(d, "silence") != NULL &&
		    json_object_get(d, "status") == NULL)
			return true;
	}
	return false;
}

json_t *gather_status(struct gather *g, json_t *(*roster)(void *arg), void *arg)
{
	const uint64_t began_ms = clock_mono_ms();
	json_t *facts = roster(arg);

	if (facts == NULL)
		return NULL;
	gather_ask(g, json_object_get(facts, "daemons"), GATHER_STATUS);
	if (clock_mono_ms() >= began_ms + ANSWER_MS || !has_silent_daemon_that_is_up(json_object_get(facts, "daemons")))
		return facts;
	json_decref(facts);
	(void)poll(NULL, 0, STOP_NOTICED_MS);
	facts = roster(arg);
	gather_ask(g, json_object_get(facts, "daemons"), GATHER_STATUS);
	return facts;
}

struct gather *gather_new(void)
{
	struct gather *g = must_calloc(1, sizeof(*g));

	g->http = http_client_new();
	return g;
}

void gather_cancel(struct gather *g)
{
	http_client_cancel(g->http);
}

void gather_free(struct gather **g)
{
	if (*g != NULL)
		http_client_free(&(*g)->http);
	free(*g);
	*g = NULL;
}
