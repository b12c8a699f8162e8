/* push_sender.c - each origin has a queue, and the origins take turns. */
#include "push_sender.h"

#include <stdlib.h>
#include <string.h>

#include "alloc.h"
#include "arena.h"
#include "clock.h"
#include "http_client.h"
#include "jmap_json.h"
#include "list.h"
#include "log.h"
#include "map.h"
#include "push_origins.h"
#include "push_target.h"
#include "thread.h"
#include "web_push.h"

#define MAX_PUSH_REQUESTS 256
#define MAX_ORIGIN_REQUESTS (MAX_PUSH_REQUESTS / 4)
#define PUSH_TIMEOUT_MS 10000
#define PUSH_MAX_WAIT_S 30 /* in a queue; the subscription may have been destroyed since */
#define PUSH_MAX_RESPONSE 4096

struct push_message {
	struct list in_queue;
	struct push_sender *sender;
	struct arena arena; /* has the strings, and is wiped */
	const char *origin;
	struct bytes text;
	struct web_push_receiver receiver;
	bool has_keys, has_bad_keys;
	bool is_blocked; /* an address of its host is not allowed */
	int64_t deadline;
	struct http_request request;
	struct http_response response;
	struct push_outcome outcome;
};

struct push_origin {
	struct list in_turn;
	struct list queue;
	unsigned running;
};

struct push_sender {
	const struct config *config;
	struct loop *loop;
	void (*done)(void *arg, const struct push_outcome *outcome);
	void *arg;
	struct push_origins *known;

	pthread_mutex_t lock; /* guards the next four */
	struct list arrivals;
	struct http_client *client; /* NULL: there is no thread */
	pthread_t thread;
	bool is_stopping;

	/* The thread's own. */
	struct map origins;
	struct list turns; /* the origins that may begin a request */
	unsigned running;
};

static void free_push_message(struct push_message *m)
{
	http_response_fini(&m->response);
	arena_fini(&m->arena);
	explicit_bzero(m, sizeof(*m));
	free(m);
}

/* ---- one request ---- */

static bool may_connect_for_push(void *arg, const struct ip_address *address)
{
	struct push_message *m = arg;
	const bool may = push_target_allows(config_words(m->sender->config, "jmap_push_networks"), address);

	m->is_blocked = m->is_blocked || !may;
	return may;
}

/* Returns NULL, or why the message cannot be sent. */
static const char *prepare_push_request(struct push_message *m)
{
	struct buffer sealed = { 0 };

	if (clock_wall_s() >= m->deadline)
		return "it has waited for too long";
	if (m->has_bad_keys || (m->has_keys && !web_push_encrypt(&m->receiver, m->text, &sealed))) {
		buffer_fini(&sealed);
		return "it cannot be encrypted";
	}
	m->request = (struct http_request){
		.url = m->request.url,
		.headers = { "Content-Type: application/json", "TTL: 86400",
		             push_origins_authorization(m->sender->known, m->origin, &m->arena),
		             m->has_keys ? "Content-Encoding: aes128gcm" : NULL },
		.tls.ca_file = config_string(m->sender->config, "jmap_push_ca_file"),
		.is_post = true,
		.body = m->has_keys ? arena_copy(&m->arena, buffer_bytes(&sealed)) : m->text,
		.timeout_ms = PUSH_TIMEOUT_MS,
		.max_body = PUSH_MAX_RESPONSE,
		.truncates_body = true,
		.may_connect = may_connect_for_push,
		.arg = m,
	};
	buffer_fini(&sealed);
	return NULL;
}

static void report_push_outcome(void *arg)
{
	struct push_message *m = arg;

	m->sender->done(m->sender->arg, &m->outcome);
	free_push_message(m);
}

/* FAILURE is NULL if there is a response. */
static void finish_push_message(struct push_message *m, const char *failure)
{
	m->outcome.status = failure == NULL ? m->response.status : 0;
	m->outcome.retry_after_s = m->response.retry_after_s;
	if (m->outcome.status / 100 != 2)
		log_event(LOG_INFO, "backend.push.failed", LOG_STR("mbox", m->outcome.root),
		          LOG_STR("id", m->outcome.id), LOG_STR("origin", m->origin),
		          LOG_U64("status", (uint64_t)m->outcome.status),
		          LOG_STR("why", failure != NULL ? failure : ""));
	if (m->outcome.known != NULL)
		loop_post(m->sender->loop, report_push_outcome, m);
	else
		free_push_message(m);
}

/* ---- the thread ---- */

/* Give the origin NAME its next turn, or forget it. */
static void settle_push_origin(struct push_sender *s, const char *name)
{
	struct push_origin *o = map_get(&s->origins, bytes_of(name));

	if (list_is_empty(&o->queue) && o->running == 0)
		free(map_take(&s->origins, bytes_of(name)));
	else if (!list_is_empty(&o->queue) && o->running < MAX_ORIGIN_REQUESTS && list_is_empty(&o->in_turn))
		list_push(&s->turns, &o->in_turn);
}

static void queue_push_message(struct push_sender *s, struct push_message *m)
{
	struct push_origin *o = map_get(&s->origins, bytes_of(m->origin));

	if (o == NULL) {
		o = must_calloc(1, sizeof(*o));
		list_init(&o->in_turn);
		list_init(&o->queue);
		(void)map_put(&s->origins, bytes_of(m->origin), o);
	}
	list_push(&o->queue, &m->in_queue);
	settle_push_origin(s, m->origin);
}

/* False: the sender is stopping. */
static bool take_push_arrivals(struct push_sender *s)
{
	bool is_stopping;

	(void)pthread_mutex_lock(&s->lock);
	while (!list_is_empty(&s->arrivals))
		queue_push_message(s, LIST_OBJECT(list_shift(&s->arrivals), struct push_message, in_queue));
	is_stopping = s->is_stopping;
	(void)pthread_mutex_unlock(&s->lock);
	return !is_stopping;
}

static void start_push_requests(struct push_sender *s, bool is_stopping)
{
	while (s->running < MAX_PUSH_REQUESTS && !list_is_empty(&s->turns)) {
		struct push_origin *o = LIST_OBJECT(list_shift(&s->turns), struct push_origin, in_turn);
		struct push_message *m = LIST_OBJECT(list_shift(&o->queue), struct push_message, in_queue);
		const char *failure = is_stopping ? NULL : prepare_push_request(m);

		if (!is_stopping && failure == NULL) {
			o->running++;
			s->running++;
			http_client_start(s->client, &m->request, &m->response);
		}
		settle_push_origin(s, m->origin);
		if (is_stopping)
			free_push_message(m);
		else if (failure != NULL)
			finish_push_message(m, failure);
	}
}

static void end_push_request(struct push_sender *s, struct push_message *m)
{
	const struct http_response *r = &m->response;

	((struct push_origin *)map_get(&s->origins, bytes_of(m->origin)))->running--;
	s->running--;
	settle_push_origin(s, m->origin);
	push_origins_note(s->known, m->origin, m->outcome.root, r->result == HTTP_ANSWERED ? r->status : 0);
	if (r->result == HTTP_NOT_SENT && m->is_blocked)
		finish_push_message(m, "its address is not public (jmap_push_networks)");
	else
		finish_push_message(m, r->result == HTTP_ANSWERED ? NULL : r->error);
}

static void *send_push_messages(void *arg)
{
	struct push_sender *s = arg;

	for (bool runs; (runs = take_push_arrivals(s)) || s->origins.n > 0;) {
		struct http_response *r;

		start_push_requests(s, !runs);
		if ((r = http_client_wait(s->client)) != NULL)
			end_push_request(s, LIST_OBJECT(r, struct push_message, response));
	}
	return NULL;
}

/* ---- for other threads ---- */

static struct push_message *new_push_message(const char *root, const json_t *subscription, const json_t *object,
                                             const char *known)
{
	struct push_message *m = must_calloc(1, sizeof(*m));
	const json_t *keys = json_object_get(subscription, "keys");
	const int64_t expires = (int64_t)json_get_number(subscription, "expires");
	struct arena *a = &m->arena;
	struct buffer text = { 0 };
	char *origin;

	a->is_secret = true;
	m->request.url = arena_str(a, bytes_of(json_get_text(subscription, "url")));
	origin = http_url_origin(m->request.url);
	m->origin = arena_str(a, bytes_of(origin));
	jmap_json_write(&text, object);
	m->text = arena_adopt(a, &text);
	m->has_keys = !jmap_is_null(keys);
	m->has_bad_keys = m->has_keys && !web_push_read_receiver(keys, &m->receiver);
	m->deadline = clock_wall_s() + PUSH_MAX_WAIT_S;
	m->deadline = expires < m->deadline ? expires : m->deadline;
	m->outcome = (struct push_outcome){ .root = arena_str(a, bytes_of(root)),
		                            .id = arena_str(a, bytes_of(json_get_text(subscription, "id"))),
		                            .known = known != NULL ? arena_str(a, bytes_of(known)) : NULL };
	free(origin);
	return m;
}

void push_sender_send(struct push_sender *s, const char *root, const json_t *subscription, const json_t *object,
                      const char *known)
{
	struct push_message *m = new_push_message(root, subscription, object, known);
	struct fault why;

	m->sender = s;
	(void)pthread_mutex_lock(&s->lock);
	if (s->client == NULL && !s->is_stopping) {
		s->client = http_client_new();
		if (!thread_start(&s->thread, "web-push", send_push_messages, s, &why))
			http_client_free(&s->client);
	}
	if (s->is_stopping) {
		free_push_message(m);
	} else if (s->client == NULL) {
		finish_push_message(m, why.what);
	} else {
		list_push(&s->arrivals, &m->in_queue);
		http_client_wake(s->client);
	}
	(void)pthread_mutex_unlock(&s->lock);
}

struct push_sender *push_sender_new(const struct config *config, struct loop *loop,
                                    void (*done)(void *arg, const struct push_outcome *outcome), void *arg)
{
	struct push_sender *s = must_alloc(sizeof(*s));

	*s = (struct push_sender){ .config = config, .loop = loop, .done = done, .arg = arg };
	(void)pthread_mutex_init(&s->lock, NULL);
	s->known = push_origins_new(config);
	list_init(&s->arrivals);
	list_init(&s->turns);
	return s;
}

void push_sender_status_json(struct push_sender *s, struct buffer *to)
{
	push_origins_json(s->known, to);
}

void push_sender_stop(struct push_sender *s)
{
	(void)pthread_mutex_lock(&s->lock);
	s->is_stopping = true;
	(void)pthread_mutex_unlock(&s->lock);
	if (s->client == NULL)
		return;
	http_client_cancel(s->client);
	(void)pthread_join(s->thread, NULL);
	http_client_free(&s->client);
}

void push_sender_free(struct push_sender **s)
{
	if (*s == NULL)
		return;
	push_origins_free(&(*s)->known);
	map_fini(&(*s)->origins);
	(void)pthread_mutex_destroy(&(*s)->lock);
	free(*s);
	*s = NULL;
}
