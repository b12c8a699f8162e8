/* gather.c - libcurl's multi interface: plain HTTP to the address given, without proxies or redirects. */
#include "gather.h"

#include <curl/curl.h>
#include <stdatomic.h>
#include <stdlib.h>

#include "alloc.h"
#include "buffer.h"
#include "clock.h"
#include "health.h"

#define ANSWER_MS 1500L
#define ANSWER_MAX (1024 * 1024)
#define AT_ONCE 128

struct gather {
	CURLM *multi;
	atomic_bool is_cancelled;
};

struct question {
	json_t *daemon;
	CURL *curl; /* NULL: not under way */
	struct buffer body;
};

static size_t take_answer(char *data, size_t size, size_t count, void *arg)
{
	struct buffer *body = arg;

	if (size * count > ANSWER_MAX - body->n)
		return 0;
	buffer_add(body, bytes_make(data, size * count));
	return size * count;
}

static bool begin_question(struct gather *g, struct question *q, const char *path, struct arena *a)
{
	const char *address = health_admin_address(a, q->daemon);

	if (address[0] == '\0' || health_flag(q->daemon, "self") || (q->curl = curl_easy_init()) == NULL)
		return false;
	(void)curl_easy_setopt(q->curl, CURLOPT_URL, arena_printf(a, "http://%s%s", address, path));
	(void)curl_easy_setopt(q->curl, CURLOPT_PROXY, "");
	(void)curl_easy_setopt(q->curl, CURLOPT_TIMEOUT_MS, ANSWER_MS);
	(void)curl_easy_setopt(q->curl, CURLOPT_NOSIGNAL, 1L);
	(void)curl_easy_setopt(q->curl, CURLOPT_FORBID_REUSE, 1L);
#if CURL_AT_LEAST_VERSION(7, 87, 0)
	(void)curl_easy_setopt(q->curl, CURLOPT_QUICK_EXIT, 1L); /* do not wait for a name server that is silent */
#endif
	(void)curl_easy_setopt(q->curl, CURLOPT_WRITEFUNCTION, take_answer);
	(void)curl_easy_setopt(q->curl, CURLOPT_WRITEDATA, &q->body);
	(void)curl_easy_setopt(q->curl, CURLOPT_PRIVATE, q);
	return curl_multi_add_handle(g->multi, q->curl) == CURLM_OK;
}

static void end_question(struct gather *g, struct question *q)
{
	if (q->curl == NULL)
		return;
	(void)curl_multi_remove_handle(g->multi, q->curl);
	curl_easy_cleanup(q->curl);
	q->curl = NULL;
	buffer_fini(&q->body);
}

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

static void question_answered(struct gather *g, const CURLMsg *done)
{
	CURLcode result = done->data.result;
	const char *why = "the answer is no status";
	struct question *q = NULL;
	long code = 0;

	(void)curl_easy_getinfo(done->easy_handle, CURLINFO_PRIVATE, (char **)&q);
	(void)curl_easy_getinfo(done->easy_handle, CURLINFO_RESPONSE_CODE, &code);
	if (result != CURLE_OK)
		why = result == CURLE_WRITE_ERROR ? "the answer is too long" : curl_easy_strerror(result);
	if (result != CURLE_OK || code != 200 || !gather_note(q->daemon, buffer_bytes(&q->body)))
		(void)json_object_set_new(q->daemon, "silence", json_string(why));
	end_question(g, q);
}

void gather_ask(struct gather *g, json_t *daemons, const char *path)
{
	struct arena a = { 0 };
	size_t count = json_array_size(daemons), next = 0, open = 0;
	struct question *all = arena_array(&a, count + 1, sizeof(*all));
	const CURLMsg *done;
	int unused;

	while ((next < count || open > 0) && !g->is_cancelled) {
		for (; next < count && open < AT_ONCE; next++) {
			all[next].daemon = json_array_get(daemons, next);
			open += begin_question(g, &all[next], path, &a);
		}
		if (curl_multi_perform(g->multi, &unused) != CURLM_OK)
			break;
		for (; (done = curl_multi_info_read(g->multi, &unused)) != NULL; open--)
			question_answered(g, done);
		if (open > 0)
			(void)curl_multi_poll(g->multi, NULL, 0, ANSWER_MS, NULL);
	}
	for (size_t i = 0; i < count; i++)
		end_question(g, &all[i]);
	arena_fini(&a);
}

struct gather *gather_new(void)
{
	struct gather *g = must_calloc(1, sizeof(*g));

	if (curl_global_init(CURL_GLOBAL_DEFAULT) == CURLE_OK)
		g->multi = curl_multi_init();
	g->is_cancelled = g->multi == NULL;
	return g;
}

void gather_cancel(struct gather *g)
{
	if (!atomic_exchange(&g->is_cancelled, true))
		(void)curl_multi_wakeup(g->multi);
}

void gather_free(struct gather **g)
{
	if (*g != NULL && (*g)->multi != NULL)
		(void)curl_multi_cleanup((*g)->multi);
	free(*g);
	*g = NULL;
}
