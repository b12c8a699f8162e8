/* fe_websocket.c - JMAP over WebSocket (RFC 8887).
 *
 * Requests run one at a time and in order. The next message is read only when the output has room, so a client that
 * never reads holds one response. Control frames are answered meanwhile. */
#include <stdlib.h>

#include "alloc.h"
#include "clock.h"
#include "fe_push_private.h"
#include "http_message.h"
#include "jmap_request.h"
#include "pool.h"
#include "push_state.h"
#include "websocket.h"

#define SOCKET_SLICE_NS 1000000
#define SOCKET_SMALL_MESSAGE 16384 /* a larger one counts against the memory budget */
#define SOCKET_MAX_REQUEST_ID 1024

struct jmap_socket {
	struct push_client client;
	struct push_listener listener;
	struct fe_caller user;
	struct websocket_reader reader;
	struct inflight_share share;
	struct timer *resume;            /* calls proceed_socket() */
	struct fe_jmap_request *request; /* NULL: none is running */
	json_t *request_id;              /* of the current message; NULL: it has none */
	bool has_message;                /* the reader's is complete, and waits for its turn */
	bool is_retiring;

	/* From parse_socket_message(): the message's members that belong to WebSocket, or else a problem. */
	json_t *envelope;
	struct buffer problem;
	struct pool_job *job; /* has these two and the reader's message to itself */
	bool has_ended;       /* during JOB */
};

/* ---- output ---- */

/* The frame's data is START followed by REST. */
static void send_socket_frame(struct jmap_socket *s, enum websocket_opcode opcode, struct bytes start,
                              struct bytes rest)
{
	struct buffer head = { 0 };

	websocket_write_head(&head, opcode, start.n + rest.n);
	buffer_add(&head, start);
	http_stream_write(s->client.stream, buffer_bytes(&head));
	http_stream_write(s->client.stream, rest);
	buffer_fini(&head);
}

static void close_socket(struct jmap_socket *s, unsigned status, const char *reason)
{
	struct buffer frame = { 0 };

	websocket_write_close(&frame, status, reason);
	http_stream_write(s->client.stream, buffer_bytes(&frame));
	http_stream_end(s->client.stream);
	buffer_fini(&frame);
}

/* OBJECT is JSON with at least one member. ID may be NULL. */
static void answer_socket_message(struct jmap_socket *s, bool is_error, const json_t *id, struct bytes object)
{
	struct buffer start = { 0 };

	buffer_addf(&start, "{\"@type\":\"%s\",", is_error ? "RequestError" : "Response");
	if (id != NULL || is_error) {
		buffer_add_str(&start, "\"requestId\":");
		jmap_json_write(&start, id != NULL ? id : json_null());
		buffer_add_u8(&start, ',');
	}
	send_socket_frame(s, WEBSOCKET_TEXT, buffer_bytes(&start), bytes_from(object, 1));
	buffer_fini(&start);
}

/* PROBLEM is left empty. */
static void send_socket_problem(struct jmap_socket *s, const json_t *id, struct buffer *problem)
{
	answer_socket_message(s, true, id, bytes_trim(buffer_bytes(problem)));
	buffer_fini(problem);
}

static void refuse_socket_message(struct jmap_socket *s, const char *detail)
{
	struct buffer problem = { 0 };

	jmap_problem_write(&problem, 400, "notRequest", NULL, "%s", detail);
	send_socket_problem(s, s->request_id, &problem);
}

static void send_socket_change(struct jmap_socket *s)
{
	struct buffer text = { 0 };
	json_t *change;

	if (http_stream_is_full(s->client.stream) || (change = push_listener_take(&s->listener)) == NULL)
		return;
	push_state_write(buffer_bytes(&s->listener.known), &text);
	(void)json_object_set_new(change, "pushState", jmap_string(buffer_bytes(&text)));
	buffer_clear(&text);
	jmap_json_write(&text, change);
	send_socket_frame(s, WEBSOCKET_TEXT, BYTES_NONE, buffer_bytes(&text));
	buffer_fini(&text);
	json_decref(change);
}

/* ---- messages ---- */

static void proceed_socket(void *arg);
static void free_socket(void *arg);

static void forget_request_id(struct jmap_socket *s)
{
	json_decref(s->request_id);
	s->request_id = NULL;
}

static void on_socket_response(void *arg, unsigned status, struct buffer *body)
{
	struct jmap_socket *s = arg;

	s->request = NULL;
	answer_socket_message(s, status != 200, s->request_id, buffer_bytes(body));
	forget_request_id(s);
	if (s->is_retiring)
		close_socket(s, WEBSOCKET_GOING_AWAY, "The server is stopping.");
	else
		proceed_socket(s);
}

static void on_socket_change(struct push_listener *l)
{
	send_socket_change(LIST_OBJECT(l, struct jmap_socket, listener));
}

static void on_socket_listening(struct push_listener *l)
{
	struct jmap_socket *s = LIST_OBJECT(l, struct jmap_socket, listener);

	timer_start(s->resume, 0, 0);
}

static void enable_socket_push(struct jmap_socket *s, const json_t *message)
{
	static const struct push_listener_class class = { .ready = on_socket_listening, .changed = on_socket_change };
	const json_t *list = json_object_get(message, "dataTypes"), *state = json_object_get(message, "pushState");
	char *types = NULL;

	if (!jmap_is_null(state) && !json_is_string(state)) {
		refuse_socket_message(s, "pushState must be a string.");
	} else if (!jmap_is_null(list) && (types = push_types_of(list)) == NULL) {
		refuse_socket_message(s, "dataTypes must be null, or a list of at most 64 names.");
	} else {
		push_listener_stop(&s->listener);
		push_listener_start(&s->listener, &class, &s->client, types, jmap_bytes(state));
	}
}

static void dispatch_socket_message(struct jmap_socket *s, json_t *message, struct bytes text)
{
	const struct bytes type = json_get_bytes(message, "@type");
	json_t *id = json_object_get(message, "id");

	if (json_is_string(id) && json_string_length(id) <= SOCKET_MAX_REQUEST_ID)
		s->request_id = json_incref(id);
	if (!jmap_is_null(id) && s->request_id == NULL)
		refuse_socket_message(s, "id must be a string of at most 1,024 bytes.");
	else if (bytes_equal_str(type, "Request"))
		s->request = fe_jmap_run(&s->user, text, on_socket_response, s);
	else if (bytes_equal_str(type, "WebSocketPushEnable"))
		enable_socket_push(s, message);
	else if (bytes_equal_str(type, "WebSocketPushDisable"))
		push_listener_stop(&s->listener);
	else
		refuse_socket_message(s, "@type must be Request, WebSocketPushEnable or WebSocketPushDisable.");
}

static void parse_socket_message(void *arg)
{
	struct jmap_socket *s = arg;
	size_t memory;
	json_t *message = jmap_request_parse_json(buffer_bytes(&s->reader.message), &memory, &s->problem);

	if (message != NULL)
		s->envelope = json_pack("{s:O*,s:O*,s:O*,s:O*}", "@type", json_object_get(message, "@type"), "id",
		                        json_object_get(message, "id"), "dataTypes",
		                        json_object_get(message, "dataTypes"), "pushState",
		                        json_object_get(message, "pushState"));
	json_decref(message);
}

static void on_socket_message_parsed(void *arg)
{
	struct jmap_socket *s = arg;

	s->job = NULL;
	if (s->has_ended)
		free_socket(s);
	else
		proceed_socket(s);
}

/* A large message is parsed on the pool, and then this is called again. */
static void handle_socket_message(struct jmap_socket *s)
{
	const struct bytes text = buffer_bytes(&s->reader.message);

	if (text.n <= FE_JMAP_MAX_BYTES_ON_LOOP) {
		parse_socket_message(s);
	} else if (s->envelope == NULL && s->problem.n == 0) {
		s->job = pool_run(s->user.shard->loop, POOL_COMMAND, bytes_of(s->user.name), parse_socket_message,
		                  on_socket_message_parsed, s);
		return;
	}
	if (s->envelope != NULL)
		dispatch_socket_message(s, s->envelope, text);
	else
		send_socket_problem(s, NULL, &s->problem);
	if (s->request == NULL)
		forget_request_id(s);
	json_decref(s->envelope);
	s->envelope = NULL;
	buffer_fini(&s->reader.message);
	(void)inflight_set(&s->user.shard->fe->inflight, &s->share, 0);
	s->has_message = false;
}

/* ---- input ---- */

static void read_socket_input(struct jmap_socket *s, struct conn *c)
{
	struct bytes in = conn_input(c);
	const enum websocket_event event = websocket_read(&s->reader, &in);

	conn_consume(c, conn_input(c).n - in.n);
	if (event == WEBSOCKET_FAILED && s->reader.status == WEBSOCKET_TOO_BIG) {
		struct buffer problem = { 0 };

		jmap_problem_write_too_large(&problem);
		send_socket_problem(s, NULL, &problem);
	}
	if (event == WEBSOCKET_FAILED || event == WEBSOCKET_GOT_CLOSE)
		close_socket(s, s->reader.status, s->reader.reason);
	else if (s->reader.message.n > SOCKET_SMALL_MESSAGE && !conn_charge(c, &s->share, s->reader.message.n))
		close_socket(s, WEBSOCKET_TRY_AGAIN, s->share.refusal);
	else if (event == WEBSOCKET_GOT_PING)
		send_socket_frame(s, WEBSOCKET_PONG, buffer_bytes(&s->reader.control), BYTES_NONE);
	else
		s->has_message = event == WEBSOCKET_GOT_MESSAGE;
}

/* A request that follows WebSocketPushEnable waits for the first states, so that its changes are pushed. */
static void proceed_socket(void *arg)
{
	struct jmap_socket *s = arg;
	const uint64_t until_ns = clock_mono_ns() + SOCKET_SLICE_NS;

	send_socket_change(s);
	while (s->job == NULL && !s->is_retiring && !http_stream_is_full(s->client.stream)) {
		struct conn *c = http_stream_conn(s->client.stream);

		if (s->has_message && s->request == NULL && s->listener.wait == NULL)
			handle_socket_message(s);
		else if (!s->has_message && conn_input(c).n > 0 && conn_has_time(c, until_ns, s->user.name))
			read_socket_input(s, c);
		else
			break;
	}
}

/* ---- life ---- */

static void retire_socket(void *arg)
{
	struct jmap_socket *s = arg;

	s->is_retiring = true;
	if (s->request == NULL || s->user.shard->is_ending)
		close_socket(s, WEBSOCKET_GOING_AWAY, "The server is stopping.");
}

static void dismiss_socket(struct push_client *c, bool is_urgent)
{
	struct jmap_socket *s = LIST_OBJECT(c, struct jmap_socket, client);

	if (is_urgent)
		close_socket(s, WEBSOCKET_POLICY_VIOLATION, "This user's sessions have been ended.");
	else
		retire_socket(s);
}

static void free_socket(void *arg)
{
	struct jmap_socket *s = arg;

	(void)inflight_set(&s->user.shard->fe->inflight, &s->share, 0);
	websocket_reader_fini(&s->reader);
	json_decref(s->envelope);
	buffer_fini(&s->problem);
	free(s);
}

static void end_socket(void *arg)
{
	struct jmap_socket *s = arg;

	fe_jmap_run_cancel(&s->request);
	forget_request_id(s);
	push_listener_stop(&s->listener);
	push_client_fini(&s->client);
	timer_free(&s->resume);
	s->has_ended = true;
	if (s->job != NULL)
		pool_cancel(s->job);
	else
		free_socket(s);
}

/* False: X has its response. */
static bool check_handshake(struct http_exchange *x, struct buffer *accept)
{
	if (!http_wants_upgrade(x, "websocket")) {
		http_respond_problem(x, 400, "This resource needs an upgrade to WebSocket over HTTP/1.1.");
	} else if (!bytes_equal_str(http_field(x, "Sec-WebSocket-Version"), "13")) {
		http_add_field(x, "Sec-WebSocket-Version", BYTES_LIT("13"));
		http_respond_problem(x, 400, "Only version 13 of WebSocket is supported.");
	} else if (!http_list_has(http_field(x, "Sec-WebSocket-Protocol"), BYTES_LIT("jmap"))) {
		http_respond_problem(x, 400, "Sec-WebSocket-Protocol must include \"jmap\".");
	} else if (!websocket_accept(http_field(x, "Sec-WebSocket-Key"), accept)) {
		http_respond_problem(x, 400, "Sec-WebSocket-Key must be 16 bytes in base64.");
	} else {
		return true;
	}
	return false;
}

static void open_socket(struct http_exchange *x, const struct fe_caller *user)
{
	static const struct http_stream_class class = { .proceed = proceed_socket,
		                                        .retire = retire_socket,
		                                        .ended = end_socket };
	struct jmap_socket *s = must_calloc(1, sizeof(*s));
	struct buffer accept = { 0 };

	s->client.dismiss = dismiss_socket;
	if (!check_handshake(x, &accept) || !push_client_init(&s->client, x, user)) {
		buffer_fini(&accept);
		free(s);
		return;
	}
	s->user = *user;
	s->reader.max_message = JMAP_MAX_REQUEST_BYTES;
	s->resume = timer_new(user->shard->loop, proceed_socket, s);
	conn_set_user(http_conn(x), user->name);
	http_add_field(x, "Sec-WebSocket-Accept", buffer_bytes(&accept));
	http_add_field(x, "Sec-WebSocket-Protocol", BYTES_LIT("jmap"));
	buffer_fini(&accept);
	s->client.stream = http_upgrade(x, "websocket", &class, s);
	s->client.exchange = NULL;
	if (http_stream_is_retiring(s->client.stream))
		retire_socket(s);
}

void fe_push_serve_websocket(struct frontend *fe, struct http_exchange *x)
{
	fe_jmap_authenticate_socket(fe, x, open_socket);
}
