/* fe_event_source.c - the EventSource resource (RFC 8620 section 7.3).
 *
 * The response begins only when the current states are known, so a client that has its head misses no change.
 *
 * A browser reconnects with the same URL, whose ticket has expired by then, and with the id of the last event. If a
 * ticket has opened the stream, each id therefore includes one that lasts longer. */
#include <stdlib.h>

#include "alloc.h"
#include "fe_push_private.h"
#include "http_url.h"
#include "push_state.h"

#define MAX_PING_S 3600

struct event_source {
	struct push_client client;
	struct push_listener listener;
	struct timer *ping;   /* NULL: the client wants none */
	struct buffer ticket; /* with its separator; empty if the client has sent credentials */
	unsigned ping_s;
	bool closes_after_state;
	bool has_event_id; /* the client has one with which it can return */
};

static void send_event(struct event_source *e, struct buffer *event)
{
	http_stream_write(e->client.stream, buffer_bytes(event));
	buffer_fini(event);
	if (e->ping != NULL)
		timer_start(e->ping, e->ping_s * 1000ull, e->ping_s * 1000ull);
}

static void end_event_with_id(struct event_source *e, struct buffer *event)
{
	buffer_add_str(event, "id: ");
	push_state_write(buffer_bytes(&e->listener.known), event);
	buffer_add(event, buffer_bytes(&e->ticket));
	buffer_add_str(event, "\n\n");
	e->has_event_id = true;
}

/* An id without data dispatches no event, and lets the client continue at another frontend. */
static void send_event_id(struct event_source *e)
{
	struct buffer event = { 0 };

	end_event_with_id(e, &event);
	send_event(e, &event);
}

static void send_ping_event(void *arg)
{
	struct event_source *e = arg;
	struct buffer event = { 0 };

	if (http_stream_is_full(e->client.stream))
		return;
	buffer_addf(&event, "event: ping\ndata: {\"interval\":%u}\n\n", e->ping_s);
	send_event(e, &event);
}

static void send_state_event(void *arg)
{
	struct event_source *e = arg;
	struct buffer event = { 0 };
	json_t *change;

	if (http_stream_is_full(e->client.stream) || (change = push_listener_take(&e->listener)) == NULL)
		return;
	buffer_add_str(&event, "event: state\ndata: ");
	jmap_json_write(&event, change);
	buffer_add_u8(&event, '\n');
	end_event_with_id(e, &event);
	send_event(e, &event);
	json_decref(change);
	if (e->closes_after_state)
		http_stream_end(e->client.stream);
}

static void retire_event_source(void *arg)
{
	struct event_source *e = arg;

	if (!e->has_event_id)
		send_event_id(e);
	http_stream_end(e->client.stream);
}

static void dismiss_event_source(struct push_client *c, bool is_urgent)
{
	if (c->stream != NULL)
		retire_event_source(LIST_OBJECT(c, struct event_source, client));
}

static void free_event_source(void *arg)
{
	struct event_source *e = arg;

	push_listener_stop(&e->listener);
	push_client_fini(&e->client);
	timer_free(&e->ping);
	buffer_fini(&e->ticket);
	free(e);
}

static void begin_event_stream(struct push_listener *l)
{
	static const struct http_stream_class class = { .proceed = send_state_event,
		                                        .retire = retire_event_source,
		                                        .ended = free_event_source };
	struct event_source *e = LIST_OBJECT(l, struct event_source, listener);
	struct push_client *c = &e->client;

	http_add_field(c->exchange, "X-Accel-Buffering", BYTES_LIT("no"));
	c->stream = http_respond_stream(c->exchange, "text/event-stream", &class, e);
	c->exchange = NULL;
	if (e->ticket.n > 0)
		send_event_id(e);
	if (c->session.has_notice || http_stream_is_retiring(c->stream)) {
		retire_event_source(e);
		return;
	}
	if (e->ping_s > 0) {
		e->ping = timer_new(c->session.shard->loop, send_ping_event, e);
		timer_start(e->ping, e->ping_s * 1000ull, e->ping_s * 1000ull);
	}
	send_state_event(e);
}

static void on_event_source_change(struct push_listener *l)
{
	send_state_event(LIST_OBJECT(l, struct event_source, listener));
}

/* *TYPES_R is a new string, or NULL for all types. */
static bool read_event_types(struct bytes encoded, char **types_r)
{
	struct buffer text = { 0 }, types = { 0 };
	bool ok = http_percent_decode(encoded, false, &text);
	struct bytes rest = buffer_bytes(&text);
	const bool is_all = rest.n == 0 || bytes_equal_str(rest, "*");

	for (size_t n; ok && !is_all && rest.n > 0; rest = bytes_from(rest, n + 1)) {
		n = bytes_find(rest, ',');
		ok = push_types_add(&types, bytes_sub(rest, 0, n));
	}
	*types_r = ok && !is_all ? bytes_to_str(buffer_bytes(&types)) : NULL;
	buffer_fini(&types);
	buffer_fini(&text);
	return ok;
}

/* Some clients do not expand the URL's template. A variable that is left in it counts as a missing value. */
static struct bytes event_parameter(struct bytes query, const char *name)
{
	const struct bytes value = http_query_value(query, name);

	return bytes_starts(value, BYTES_LIT("{")) || bytes_starts_nocase(value, BYTES_LIT("%7B")) ? BYTES_NONE : value;
}

/* Returns NULL, or what is wrong. */
static const char *read_event_parameters(struct event_source *e, struct bytes query, char **types_r)
{
	const struct bytes close_after = event_parameter(query, "closeafter"), ping = event_parameter(query, "ping");
	uint64_t ping_s = 0;

	e->closes_after_state = bytes_equal_str(close_after, "state");
	if (close_after.n > 0 && !e->closes_after_state && !bytes_equal_str(close_after, "no"))
		return "The parameter closeafter must be \"state\" or \"no\".";
	if (ping.n > 0 && !bytes_to_u64(ping, JMAP_MAX_INT, &ping_s))
		return "The parameter ping must be a number of seconds.";
	e->ping_s = ping_s < MAX_PING_S ? (unsigned)ping_s : MAX_PING_S;
	if (!read_event_types(event_parameter(query, "types"), types_r))
		return "The parameter types must be \"*\", or at most 64 names that are separated by commas.";
	return NULL;
}

static void open_event_source(struct http_exchange *x, const struct fe_caller *user)
{
	static const struct push_listener_class class = { .ready = begin_event_stream,
		                                          .changed = on_event_source_change };
	struct event_source *e = must_calloc(1, sizeof(*e));
	struct bytes last_id = http_field(x, "Last-Event-ID");
	char *types = NULL;
	const char *problem = read_event_parameters(e, http_request_of(x)->query, &types);

	e->client.dismiss = dismiss_event_source;
	if (problem != NULL)
		http_respond_problem(x, 400, "%s", problem);
	if (problem != NULL || !push_client_init(&e->client, x, user)) {
		free(types);
		free(e);
		return;
	}
	push_listener_start(&e->listener, &class, &e->client, types, bytes_cut(&last_id, FE_JMAP_TICKET_SEPARATOR));
	if (fe_jmap_events_use_ticket(x)) {
		buffer_add_u8(&e->ticket, FE_JMAP_TICKET_SEPARATOR);
		(void)fe_jmap_add_ticket(user->shard->fe, STREAM_TICKET_IN_EVENT, user->permit, &e->ticket);
	}
	e->has_event_id = e->listener.is_resumed;
	http_on_abort(x, free_event_source, e);
}

void fe_push_serve_event_source(struct frontend *fe, struct http_exchange *x)
{
	fe_jmap_authenticate_events(fe, x, open_event_source);
}
