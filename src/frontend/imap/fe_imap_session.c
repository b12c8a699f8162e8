/* fe_imap_session.c - the client's side of a proxied session: framing, and what is done with each command. */
#include <stdlib.h>
#include <string.h>

#include "alloc.h"
#include "clock.h"
#include "fe_imap.h"
#include "fe_imap_ahead.h"
#include "fe_imap_command.h"
#include "fe_imap_link.h"
#include "fe_imap_notify.h"
#include "fe_imap_operation.h"
#include "fe_part.h"

#define CLIENT_CHECK_MS 20
#define MAX_CHECK_DOUBLINGS 7

struct frontend *fe_imap_frontend(const struct fe_imap *s)
{
	return s->base.shard->fe;
}

static void notice(struct fe_session *base, enum fe_notice why)
{
	fe_imap_bye(LIST_OBJECT(base, struct fe_imap, base), why == FE_NOTICE_ENDED
	                                                             ? "an administrator has ended this session"
	                                                             : "[UNAVAILABLE] the frontend is stopping");
}

static void describe(const struct fe_session *base, struct fe_session_facts *f_r)
{
	const struct fe_imap *s = LIST_OBJECT(base, const struct fe_imap, base);

	*f_r = (struct fe_session_facts){ .protocol = "imap",
		                          .user = s->user,
		                          .conn = s->conn,
		                          .client = s->program.name,
		                          .server = s->selected.server,
		                          .mailbox = buffer_bytes(&s->selected.name) };
}

static const struct fe_session_class session_class = { notice, describe, fe_notify_moved };

/* ---- what the client sends (imap_input.h) ---- */

static struct fe_imap *session_of(struct imap_input *i)
{
	return LIST_OBJECT(i, struct fe_imap, input);
}

static void on_command(struct imap_input *i, size_t n)
{
	fe_imap_command(session_of(i), bytes_sub(conn_input(i->conn), 0, n));
}

static void on_refusal(struct imap_input *i, const struct imap_refusal *r)
{
	struct fe_imap *s = session_of(i);

	fe_imap_leave_for(s, conn_input(i->conn));
	/* What is only too large is no error of the client's program. */
	if (r->found == FRAME_REFUSED) {
		fe_imap_bad(s, conn_input(i->conn), r->tag, r->text);
		return;
	}
	fe_trace_answer(s, conn_input(i->conn), r->status, r->text);
	fe_imap_answer(s, r->tag, r->status, r->text);
}

static void write_to_client(struct imap_input *i, struct bytes b)
{
	fe_imap_write(session_of(i), b);
}

static void end_session(struct imap_input *i, const char *text)
{
	fe_imap_bye(session_of(i), text);
}

static const struct imap_input_class input_class = {
	.command = on_command, .refuse = on_refusal, .write = write_to_client, .bye = end_session
};

static void end_idle(struct fe_imap *s, struct bytes line)
{
	if (!bytes_equal_nocase_str(line, "DONE")) {
		fe_imap_bad(s, s->cmd.text, s->cmd.c.tag, "DONE was expected");
		if (s->cmd.is_idling_here)
			fe_imap_done(s);
		else
			fe_imap_bye(s, "not DONE");
	} else if (s->cmd.link != NULL && s->cmd.is_sent) {
		s->cmd.is_idling = false;
		conn_write(s->cmd.link->base.conn, BYTES_LIT("DONE\r\n"));
	} else {
		fe_imap_end(s, "OK", "done"); /* no server waits for its DONE: none was asked, or it is lost */
	}
}

/* A line that is no command: a step of AUTHENTICATE, or the end of IDLE. False: none is complete. */
static bool read_line(struct fe_imap *s)
{
	struct bytes line;

	if (!imap_input_line(&s->input, imap_limits_before_login.line, &line))
		return false;
	if (s->auth.is_reading)
		fe_auth_line(s, bytes_trim(line));
	else
		end_idle(s, bytes_trim(line));
	imap_line_free(&line);
	return true;
}

/* False: nothing more can be done now. */
static bool read_input(struct fe_imap *s)
{
	const struct imap_frame_limits *limits = s->user == NULL ? &imap_limits_before_login : &s->limits;

	if (s->auth.is_reading || s->cmd.is_idling)
		return read_line(s);
	if (s->cmd.number != 0)
		return fe_ahead_read(s);
	if (s->output.from != NULL)
		s->output.is_awaited = true;
	if (s->auth.is_waiting || s->output.from != NULL)
		return false;
	if (s->wants_inbox) {
		s->wants_inbox = false;
		fe_autocreate_begin(s);
		return false;
	}
	return imap_input_read(&s->input, limits, limits->literal);
}

/* Pipelined commands that are answered here run for one slice, and then in the user's next turn. */
static void on_input(struct conn *c, void *arg)
{
	const uint64_t until = clock_mono_ns() + loop_slice_ns();
	struct fe_imap *s = arg;

	while (!s->is_leaving && conn_input(c).n > 0 && read_input(s) && conn_has_time(c, until, s->user))
		;
}

static bool owes_answer(const struct fe_imap *s)
{
	if (s->auth.is_reading || s->cmd.is_idling)
		return false;
	return s->cmd.number != 0 || s->auth.is_waiting || s->output.is_awaited;
}

/* A client that has ended its input may still read, so its commands are answered. */
static void on_client_eof(struct conn *c, void *arg)
{
	if (owes_answer(arg))
		conn_set_deadline(c, CLIENT_CHECK_MS);
	else
		conn_close(c);
}

/* Usually such a client has gone, and its command should end. Its system reveals that only when it gets output. */
static void check_client(struct conn *c, void *arg)
{
	struct fe_imap *s = arg;

	if (conn_is_hung_up(c, false)) {
		conn_abort(c);
		return;
	}
	if (s->client_checks == 0)
		fe_imap_say(s, "* OK still working");
	if (s->client_checks < MAX_CHECK_DOUBLINGS)
		s->client_checks++;
	conn_set_deadline(c, (uint64_t)CLIENT_CHECK_MS << s->client_checks);
}

static void on_drained(struct conn *c, void *arg)
{
	struct fe_imap *s = arg;

	(void)c;
	LIST_EACH(m, &s->links)
	conn_pause(LIST_OBJECT(m, struct imap_link, in_session)->base.conn, false);
	if (s->cmd.operation != NULL && s->cmd.operation->kind->drained != NULL)
		s->cmd.operation->kind->drained(s);
}

static void on_timeout(struct conn *c, void *arg)
{
	(void)c;
	fe_imap_bye(arg, "silent for too long");
}

static void greet(struct fe_imap *s)
{
	struct buffer out = { 0 };

	buffer_add_str(&out, "* OK [");
	fe_auth_write_capability(s, &out);
	buffer_addf(&out, "] %s Roost ready\r\n", fe_imap_frontend(s)->name);
	conn_write_buffer(s->conn, &out);
}

static void on_closed(struct conn *c, void *arg, const struct fault *why)
{
	(void)c;
	(void)why;
	if (!fe_orphan_begin(arg))
		fe_imap_free(arg);
}

void fe_imap_free(struct fe_imap *s)
{
	s->is_dead = true;
	fe_ahead_free(s);
	fe_imap_forget(s);
	fe_watch_end(s);
	fe_notify_free(s);
	LIST_EACH(m, &s->links)
	imap_link_drop(LIST_OBJECT(m, struct imap_link, in_session));
	list_remove(&s->base.in_shard);
	(void)map_take_u64(&s->base.shard->imap_sessions, s->id);
	(void)atomic_fetch_sub(&fe_imap_frontend(s)->imap_sessions, 1);
	imap_input_fini(&s->input);
	fe_auth_fini(s);
	buffer_fini(&s->output.held);
	fe_selected_forget(s);
	free(s->user);
	free(s->program.name);
	free(s);
}

static const struct conn_events events = {
	.on_input = on_input,
	.on_drained = on_drained,
	.on_timeout = on_timeout,
	.on_deadline = check_client,
	.on_eof = on_client_eof,
	.on_closed = on_closed,
};

void fe_imap_accept(struct conn *c, void *arg)
{
	struct frontend *fe = arg;
	const struct config *cfg = fe->config;
	struct fe_imap *s = must_calloc(1, sizeof(*s));

	s->conn = c;
	s->id = conn_id(c);
	imap_input_init(&s->input, &input_class, cfg, &fe->inflight, c);
	fe_session_begin(&s->base, &session_class, fe, c);
	(void)map_put_u64(&s->base.shard->imap_sessions, s->id, s);
	fe_auth_init(s);
	s->limits = (struct imap_frame_limits){ (size_t)config_number(cfg, "imap_max_line"),
		                                (size_t)config_number(cfg, "imap_max_literal"),
		                                (size_t)config_number(cfg, "imap_max_command"), (size_t)fe->max_message,
		                                (size_t)config_number(cfg, "imap_max_append") };
	if (s->limits.messages < s->limits.message)
		s->limits.messages = s->limits.message;
	list_init(&s->links);
	(void)atomic_fetch_add(&fe->imap_sessions, 1);
	conn_set_events(c, &events, s);
	if (s->base.shard->is_ending)
		fe_imap_bye(s, "[UNAVAILABLE] the frontend is stopping");
	else
		greet(s);
}

const struct fe_part fe_imap_part = {
	.processes = FE_IN_FRONTEND,
	FE_SERVICES({ .key = "imap_listen", .accept = fe_imap_accept, IMAP_SERVICE },
	            { .key = "imaps_listen", .is_tls = true, .accept = fe_imap_accept, IMAP_SERVICE }),
	FE_CHECKS(fe_program_check_config),
	.close = fe_trace_close,
};
