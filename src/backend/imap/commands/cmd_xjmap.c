/* XJMAP, by which a frontend, an administrator or another server sends a call (call_wire.h). */
#include <stdlib.h>
#include <string.h>

#include "alloc.h"
#include "answer.h"
#include "body_wait.h"
#include "call.h"
#include "crash.h"
#include "dispatch.h"
#include "holds.h"
#include "move_gate.h"
#include "policy.h"
#include "pool.h"
#include "server_addresses.h"
#include "session_private.h"

#define MAX_HEAD_ON_LOOP (16u << 10) /* a longer head takes too long to parse there */
#define XJMAP_WATCH_MS 250

/* It outlives a session that ends. */
struct xjmap {
	struct call call;
	struct shard *shard;
	uint64_t client;
	struct xjmap **in_command; /* NULL once the command has ended */
	struct timer *watch;
	atomic_bool waits_for_archive;
	bool has_reported_wait;
	struct buffer head_text, data;
	json_t *head;
	struct inflight_share share;
};

static void free_xjmap(struct xjmap *x)
{
	if (x->in_command != NULL)
		*x->in_command = NULL;
	timer_free(&x->watch);
	(void)inflight_set(&x->shard->server->inflight, &x->share, 0);
	call_fini(&x->call);
	json_decref(x->head);
	buffer_fini(&x->head_text);
	buffer_fini(&x->data);
	free(x);
}

static void abandon_xjmap(void *arg)
{
	struct xjmap *x = *(struct xjmap **)arg;

	if (x == NULL)
		return;
	x->in_command = NULL;
	atomic_store(&x->call.task.is_abandoned, true);
}

/* A session reads nothing during a command, so it does not notice that the frontend has dropped the link. */
static void watch_xjmap_link(void *arg)
{
	struct xjmap *x = arg;
	struct session *s = map_get_u64(&x->shard->clients, x->client);

	if (s == NULL)
		return;
	if (conn_is_hung_up(s->client.conn, true)) {
		conn_abort(s->client.conn);
	} else if (atomic_load(&x->waits_for_archive) && !x->has_reported_wait) {
		x->has_reported_wait = true;
		client_report_wait(&s->client, CAUSE_ARCHIVE);
	}
}

static bool serves_account(const struct call *c)
{
	struct backend *b = c->backend;

	return backend_may_serve(b) && !holds_user(b, bytes_of(c->head.user)) &&
	       !move_gate_has_moved(b, bytes_of(c->head.root));
}

static enum cmd_step answer_unserved_account(struct session *s)
{
	(void)answer_store_result(s, s->cmd, STORE_NOT_MASTER);
	return backend_may_serve(s->backend) ? answer_cause(s->cmd, CAUSE_MOVING) : CMD_DONE;
}

static enum cmd_step answer_xjmap(struct session *s, struct call *c)
{
	/* What was read while the account left this server may be incomplete. */
	if (!serves_account(c))
		return answer_unserved_account(s);
	if (c->interruption == MAIL_NOT_MASTER || c->interruption == MAIL_OUTCOME_UNKNOWN)
		return answer_store_result(s, s->cmd, STORE_NOT_MASTER);
	if (c->interruption != MAIL_OK)
		return answer_later(s->cmd, c->cause, "XINDEXING",
		                    json_string_value(json_object_get(c->error, "description")));
	session_write_piece(s, &c->responses, false);
	if (c->data_out.n > 0) {
		call_write_data_head(&c->responses, c->data_out.n);
		session_write_piece(s, &c->responses, true);
		session_write_piece(s, &c->data_out, false);
		session_write_str(s, "\r\n");
	}
	(void)answer_ok(s->cmd, "done");
	return c->has_cause ? answer_cause(s->cmd, c->cause) : CMD_DONE;
}

static void end_xjmap(void *arg)
{
	struct xjmap *x = arg;
	struct session *s = map_get_u64(&x->shard->clients, x->client);
	const enum cmd_step step = s != NULL ? answer_xjmap(s, &x->call) : CMD_DONE;

	free_xjmap(x);
	if (s != NULL) {
		client_end_wait(&s->client);
		session_resume(s, step);
	}
}

static void run_xjmap(void *arg)
{
	struct xjmap *x = arg;
	struct crash_scope scope;

	crash_enter(&scope, x->shard, x->client, NULL);
	body_show_archive_waits(&x->waits_for_archive);
	if (!atomic_load(&x->call.task.is_abandoned))
		call_run(&x->call);
	body_show_archive_waits(NULL);
	crash_leave(&scope);
}

static void parse_xjmap_head(void *arg)
{
	struct xjmap *x = arg;

	x->head = call_head_read(buffer_bytes(&x->head_text), &x->call.head);
	buffer_fini(&x->head_text);
}

static bool is_server_session(const struct session *s)
{
	const struct backend *b = s->backend;
	const char *user = s->identity.user;

	return strcmp(user, s->identity.authcid) == 0 &&
	       (auth_is_daemon(b->cfg, bytes_of(user)) || server_addresses_is_known(b->server_addresses, user) ||
	        bytes_equal_str(bytes_of(config_string(b->cfg, "mupdate_authname")), user));
}

/* H is NULL for an unknown method or a malformed head. */
static bool session_may_call(const struct session *s, const struct call_handler *h)
{
	const unsigned flags = h != NULL ? h->flags : 0;

	if (s->identity.is_restricted)
		return (flags & (CALL_FOR_ADMINS | CALL_FOR_SERVERS)) == 0;
	return session_is_of_frontend(s) || ((flags & CALL_FOR_ADMINS) != 0 && s->identity.is_admin) ||
	       ((flags & CALL_FOR_SERVERS) != 0 && is_server_session(s));
}

static enum cmd_step start_xjmap(struct session *s, struct xjmap *x)
{
	struct call *c = &x->call;
	struct xjmap **in_command;
	struct mail_error e;

	if (x->head != NULL)
		c->handler = call_find_handler(s->backend->call_tables, c->head.method);
	if (!session_may_call(s, c->handler)) {
		free_xjmap(x);
		return answer_no(s->cmd, "NOPERM", "only frontends run JMAP methods");
	}
	if (x->head == NULL || !serves_account(c)) {
		const bool is_malformed = x->head == NULL;

		free_xjmap(x);
		return is_malformed ? answer_no(s->cmd, "CANNOT", "the head of the call is malformed")
		                    : answer_unserved_account(s);
	}
	if (x->share.bytes > CONN_SMALL_INPUT &&
	    !inflight_move_to_domain(&x->shard->server->inflight, &x->share, c->head.user)) {
		(void)mail_unavailable(&e, inflight_cause(x->share.refusal), x->share.refusal);
		free_xjmap(x);
		return answer_error(s, s->cmd, &e);
	}
	in_command = x->in_command = arena_alloc(&s->cmd->arena, sizeof(*in_command));
	*in_command = x;
	arena_on_free(&s->cmd->arena, abandon_xjmap, in_command);
	x->watch = timer_new(x->shard->loop, watch_xjmap_link, x);
	timer_start(x->watch, XJMAP_WATCH_MS, XJMAP_WATCH_MS);
	s->client.waiting++;
	mail_task_init(&c->task, x->shard, bytes_of(c->head.user), "jmap", c->head.peer);
	(void)pool_run(x->shard->loop, POOL_CALL, c->task.user.names.user, run_xjmap, end_xjmap, x);
	return CMD_WANT_COMMIT;
}

static void start_parsed_xjmap(struct client *c, void *arg)
{
	struct session *s = (struct session *)c;
	enum cmd_step step;

	if (c == NULL) {
		free_xjmap(arg);
		return;
	}
	step = start_xjmap(s, arg);
	if (step != CMD_WANT_COMMIT)
		session_resume(s, step);
}

enum cmd_step cmd_xjmap(struct session *s, struct command *cmd)
{
	const struct bytes head = cmd->c.words[0], data = cmd->c.words[1];
	struct mail_error e;
	struct xjmap *x;

	if (!session_is_of_frontend(s) && !s->identity.is_admin && !is_server_session(s))
		return answer_no(cmd, "NOPERM", "only frontends run JMAP methods");
	if (data.n > s->backend->limits->max_message)
		return answer_no(cmd, "TOOBIG", "the data is larger than maxmessagesize");
	x = must_calloc(1, sizeof(*x));
	x->shard = s->client.shard;
	x->client = s->client.id;
	(void)imap_input_hold(&s->input, 0); /* the input is freed once it is copied */
	if (!client_charge(&s->client, &x->share, head.n + data.n, &e)) {
		free_xjmap(x);
		return answer_error(s, cmd, &e);
	}
	buffer_add(&x->head_text, head);
	buffer_add(&x->data, data);
	x->call.backend = s->backend;
	x->call.needs_ticket = s->identity.is_restricted;
	x->call.data = buffer_bytes(&x->data);
	if (head.n > MAX_HEAD_ON_LOOP) {
		client_work(&s->client, parse_xjmap_head, start_parsed_xjmap, x);
		return CMD_WANT_COMMIT;
	}
	parse_xjmap_head(x);
	return start_xjmap(s, x);
}
