/* gather.c - plain HTTP to each daemon's admin address, on a new connection each time. */
#include "gather.h"

#include <pthread.h>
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
	pthread_mutex_t lock;
	pthread_cond_t cancelled;
	bool is_cancelled;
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

static void ask_daemons(struct gather *g, json_t *daemons, const char *path, uint64_t timeout_ms)
{
	const size_t total = json_array_size(daemons);
	struct arena a = { 0 };
	struct http_request *requests = arena_array(&a, total + 1, sizeof(*requests));
	struct http_response *responses = arena_array(&a, total + 1, sizeof(*responses));
	json_t **asked = arena_array(&a, total + 1, sizeof(json_t *));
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
		http_response_fini(&responses[i]);
	}
	arena_fini(&a);
}

void gather_ask(struct gather *g, json_t *daemons, const char *path)
{
	ask_daemons(g, daemons, path, ANSWER_MS);
}

/* False: G is cancelled. */
static bool pause_gathering(struct gather *g, uint64_t ms)
{
	const struct timespec deadline = clock_deadline(ms);
	bool continues;

	(void)pthread_mutex_lock(&g->lock);
	while (!g->is_cancelled && pthread_cond_clockwait(&g->cancelled, &g->lock, CLOCK_MONOTONIC, &deadline) == 0)
		continue;
	continues = !g->is_cancelled;
	(void)pthread_mutex_unlock(&g->lock);
	return continues;
}

/* Ask all daemons of FACTS, and fill SILENT with those that have not answered. Returns whether one of these is listed
 * as up. */
static bool find_silent_daemons(struct gather *g, json_t *facts, json_t *silent)
{
	json_t *daemons = json_object_get(facts, "daemons"), *d;
	bool is_one_up = false;
	size_t i;

	gather_ask(g, daemons, GATHER_STATUS);
	(void)json_array_clear(silent);
	json_array_foreach (daemons, i, d) {
		if (json_object_get(d, "silence") != NULL && json_object_get(d, "status") == NULL) {
			(void)json_array_append(silent, d);
			is_one_up = is_one_up || json_get_flag(d, "up");
		}
	}
	return is_one_up;
}

/* A daemon that stops or starts during a round seems to run without answering. After a stop, the roster and the other
 * pages are outdated. After a start, its own silence is, so silent daemons get the last question. */
json_t *gather_status(struct gather *g, json_t *(*roster)(void *arg), void *arg)
{
	const uint64_t began_ms = clock_mono_ms();
	json_t *facts = roster(arg), *silent = json_array();
	uint64_t until_ms = clock_mono_ms() + ANSWER_MS, now_ms;

	if (facts != NULL && find_silent_daemons(g, facts, silent) && clock_mono_ms() < began_ms + ANSWER_MS &&
	    pause_gathering(g, STOP_NOTICED_MS)) {
		json_decref(facts);
		facts = roster(arg);
		until_ms = clock_mono_ms() + ANSWER_MS;
		(void)find_silent_daemons(g, facts, silent);
	}
	if (json_array_size(silent) > 0 && (now_ms = clock_mono_ms()) < until_ms)
		ask_daemons(g, silent, GATHER_STATUS, until_ms - now_ms);
	json_decref(silent);
	return facts;
}

struct gather *gather_new(void)
{
	struct gather *g = must_calloc(1, sizeof(*g));

	*g = (struct gather){ .http = http_client_new(),
		              .lock = PTHREAD_MUTEX_INITIALIZER,
		              .cancelled = PTHREAD_COND_INITIALIZER };
	return g;
}

void gather_cancel(struct gather *g)
{
	http_client_cancel(g->http);
	(void)pthread_mutex_lock(&g->lock);
	g->is_cancelled = true;
	(void)pthread_cond_broadcast(&g->cancelled);
	(void)pthread_mutex_unlock(&g->lock);
}

void gather_free(struct gather **g)
{
	if (*g != NULL)
		http_client_free(&(*g)->http);
	free(*g);
	*g = NULL;
}
