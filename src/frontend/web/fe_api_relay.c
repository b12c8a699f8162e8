/* fe_api_relay.c - passes a request of the API to the login process, and its response back. A ping comes first, so that
 * the request waits for a restart, and is never sent to a process that hangs. */
#include <stdlib.h>

#include "alloc.h"
#include "fe_api.h"
#include "frontend_private.h"
#include "http_relay.h"
#include "login_monitor.h"
#include "registry.h"
#include "registry_batch.h"
#include "registry_position.h"

struct relayed_request {
	struct frontend *fe;
	struct http_exchange *x; /* NULL once it has ended */
	struct login_call ping;
	struct conn *conn; /* NULL until the ping is answered */
	struct inflight_share share;
	char *user;
	bool is_console;
};

static void end_relayed_request(void *arg)
{
	struct relayed_request *r = arg;

	r->x = NULL;
	if (r->conn != NULL) {
		conn_abort(r->conn);
		return;
	}
	login_call_cancel(&r->ping);
	(void)inflight_set(&r->fe->inflight, &r->share, 0);
	free(r->user);
	free(r);
}

static void relay_request_body(struct http_exchange *x, bool is_complete, void *arg)
{
	struct relayed_request *r = arg;

	if (is_complete) {
		login_message_send(r->conn,
		                   &(struct login_message){ .kind = WIRE_HTTP_BODY, .data = http_request_of(x)->body });
		return;
	}
	fe_api_refuse_large_body(x);
	end_relayed_request(r);
}

/* Backends record an account's server and partition at any time, which revokes nothing. */
static bool differs_only_in_place(struct registry_txn *t, const struct registry_line *line)
{
	json_t *records[] = { json_loadb((const char *)line->value.p, line->value.n, 0, NULL),
		              json_deep_copy(registry_peek(t, "", line->key)) };
	bool are_equal;

	for (size_t i = 0; i < 2; i++) {
		(void)json_object_del(records[i], "server");
		(void)json_object_del(records[i], "partition");
	}
	are_equal = json_equal(records[0], records[1]);
	json_decref(records[0]);
	json_decref(records[1]);
	return are_equal;
}

static void confirm_record_versions(struct relayed_request *r, struct bytes batch)
{
	struct registry_txn *t = registry_read();
	struct registry_line line;
	bool ok = true;

	while (ok && registry_batch_next(&batch, &line))
		ok = registry_version(t, "", line.key) <= line.version || differs_only_in_place(t, &line);
	ok = ok && batch.n == 0 && registry_is_certain(t, REGISTRY_TO_ADMIT);
	registry_end(&t);
	if (ok) {
		login_message_send(r->conn, &(struct login_message){ .kind = WIRE_HTTP_VERSIONS });
		return;
	}
	http_respond_problem(r->x, 503, "the login process has missed a change of your access; see `roost status`");
	end_relayed_request(r);
}

static void handle_relayed_message(struct relayed_request *r, const struct login_message *m)
{
	if (m->kind == WIRE_HTTP_USER && r->user == NULL) {
		r->user = bytes_to_str(m->user);
		http_set_user(r->x, r->user);
		conn_set_user(r->conn, r->user);
	} else if (m->kind == WIRE_HTTP_BODY) {
		http_read_body(r->x, r->user, m->count, relay_request_body, r);
	} else if (m->kind == WIRE_HTTP_VERSIONS) {
		confirm_record_versions(r, m->data);
	} else if (m->kind == WIRE_HTTP) {
		http_relay_respond(r->x, m);
		end_relayed_request(r);
	}
}

static void on_relay_input(struct conn *c, void *arg)
{
	struct relayed_request *r = arg;
	struct login_message m;
	size_t size = 0;

	while (r->x != NULL) {
		conn_consume(c, size);
		if (!fe_api_admit_response(r->x, c, &r->fe->inflight, &r->share, login_message_size(conn_input(c))))
			end_relayed_request(r);
		else if ((size = login_message_receive(c, SIZE_MAX, &m)) > 0)
			handle_relayed_message(r, &m);
		else
			return;
	}
}

/* A request may take minutes. */
static void on_relay_silence(struct conn *c, void *arg)
{
	if (login_monitor_state() == LOGIN_PROCESS_SILENT)
		conn_abort(c);
	else
		conn_set_timeout(c, LOGIN_CHANNEL_PATIENCE_MS);
}

static void on_relay_closed(struct conn *c, void *arg, const struct fault *why)
{
	struct relayed_request *r = arg;

	if (r->x != NULL)
		http_respond_problem(r->x, 503, "the request was interrupted; a change may or may not have been made");
	r->conn = NULL;
	end_relayed_request(r);
}

static void send_relayed_request(void *arg, const struct login_message *pong)
{
	static const struct conn_events events = { .on_input = on_relay_input,
		                                   .on_timeout = on_relay_silence,
		                                   .on_closed = on_relay_closed };
	struct relayed_request *r = arg;
	struct login_message m = http_relay_request(r->x);

	if (pong == NULL || (r->conn = login_channel_connect()) == NULL) {
		http_respond_problem(r->x, 503, LOGIN_CHANNEL_SILENT "; see `roost status`");
		end_relayed_request(r);
		return;
	}
	m.code = registry_position();
	m.position = registry_required_position();
	m.flags |= r->is_console ? WIRE_IS_CONSOLE : 0u;
	conn_set_events(r->conn, &events, r);
	conn_join_budget(r->conn, &r->fe->inflight, CONN_NO_LOGIN);
	conn_set_timeout(r->conn, LOGIN_CHANNEL_PATIENCE_MS);
	login_message_send(r->conn, &m);
}

void fe_api_relay(struct frontend *fe, struct http_exchange *x, bool is_console)
{
	struct relayed_request *r = must_alloc(sizeof(*r));

	*r = (struct relayed_request){
		.fe = fe, .x = x, .ping = { .answered = send_relayed_request, .arg = r }, .is_console = is_console
	};
	http_on_abort(x, end_relayed_request, r);
	login_call_send(&r->ping, (struct login_message){ .kind = WIRE_PING });
}
