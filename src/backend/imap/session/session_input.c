/* session_input.c - what an IMAP client sends: commands, or lines for the command at hand. */
#include "follow_plan.h"
#include "position_gate.h"
#include "session_private.h"

#include "clock.h"
#include "receiver.h"

/* Of the JSON of one JMAP call, which resolved references can make larger than its request. */
#define MAX_XJMAP_HEAD (32u << 20)

static struct session *session_of(struct imap_input *i)
{
	return LIST_OBJECT(i, struct session, input);
}

static void on_command(struct imap_input *i, size_t n)
{
	session_command(session_of(i), n);
}

static void on_refusal(struct imap_input *i, const struct imap_refusal *r)
{
	struct session *s = session_of(i);
	struct buffer line = { 0 };

	atomic_fetch_add(&s->backend->counters.limits_hit, 1);
	session_leave_for(s, conn_input(i->conn));
	if (r->found == FRAME_MORE)
		client_report_cause(&s->client, inflight_cause(r->text));
	buffer_add(&line, r->tag);
	buffer_addf(&line, " %s %s\r\n", r->status, r->text);
	session_send(s, &line);
	s->bad++;
	if (r->found != FRAME_MORE && s->bad >= IMAP_BAD_MAX)
		session_bye(s, "too many bad commands");
}

static void write_to_client(struct imap_input *i, struct bytes b)
{
	session_write(session_of(i), b);
}

static void end_session(struct imap_input *i, const char *text)
{
	session_bye(session_of(i), text);
}

void session_input_init(struct session *s, struct backend *b, struct conn *conn)
{
	static const struct imap_input_class class = {
		.command = on_command, .refuse = on_refusal, .write = write_to_client, .bye = end_session
	};

	list_init(&s->ahead);
	imap_input_init(&s->input, &class, b->cfg, &b->mail.inflight, conn);
}

static size_t lower(size_t a, size_t b)
{
	return a < b ? a : b;
}

/* NAME has a space on each side. */
static bool begins_with_command(struct bytes input, const char *name)
{
	const struct bytes start = bytes_sub(input, 0, 80);

	return bytes_starts_nocase(bytes_from(start, bytes_find(start, ' ')), bytes_of(name));
}

/* The rest of a refused command is no position, whatever it looks like. */
bool session_is_at_position(struct session *s)
{
	return s->input.framer.is_skipping || (position_gate_is_open(&s->client) && conn_input(s->client.conn).n > 0);
}

/* One step of framing; false: more input is needed. */
static bool read_command(struct session *s)
{
	const struct imap_frame_limits *first = &imap_limits_before_login;
	struct imap_frame_limits limits = s->backend->limits->frame;
	uint64_t value_max = config_number(s->backend->cfg, "metadata_max_value");

	if (s->state == SESSION_NOT_AUTHED) {
		limits.line = lower(limits.line, first->line);
		limits.literal = limits.message = limits.messages = lower(limits.literal, first->literal);
		limits.command = lower(limits.command, first->command);
	} else if (s->identity.is_proxy && begins_with_command(conn_input(s->client.conn), " XFOLLOW ")) {
		limits.literal += FOLLOW_MAX_LIST_BYTES;
		limits.command += FOLLOW_MAX_LIST_BYTES;
	} else if (s->identity.is_proxy && begins_with_command(conn_input(s->client.conn), " XJMAP ")) {
		limits.message = limits.message > MAX_XJMAP_HEAD ? limits.message : MAX_XJMAP_HEAD;
		limits.messages += MAX_XJMAP_HEAD;
	}
	return imap_input_read(&s->input, &limits, value_max < limits.literal ? value_max : limits.literal);
}

/* A line for the command at hand; false: none is complete. */
static bool read_line(struct session *s)
{
	struct bytes line;
	enum cmd_step step;

	if (!imap_input_line(&s->input, s->backend->limits->frame.line, &line))
		return false;
	step = s->cmd->on_line(s, s->cmd, line);
	imap_line_free(&line);
	session_stepped(s, step);
	return true;
}

/* While a command runs nothing is read, so that a client that sends ahead waits. */
static void pace_input(struct session *s)
{
	const bool is_busy = s->cmd != NULL && s->cmd->step != CMD_WANT_INPUT;

	if (s->has_yielded)
		conn_pause(s->client.conn, true);
	else if (conn_input_has_ended(s->client.conn) && !is_busy)
		conn_close(s->client.conn);
	else
		conn_pause(s->client.conn, is_busy && !session_may_read_ahead(s));
}

void session_run(struct session *s)
{
	const uint64_t until = clock_mono_ns() + loop_slice_ns();
	bool goes_on = true;

	if (s->is_running)
		return;
	s->is_running = true;
	while (goes_on && s->is_ready && s->client.conn != NULL && s->state != SESSION_ENDING) {
		if (receiver_takes_input(s->receiver))
			break;
		if (s->cmd == NULL) {
			struct bytes in = conn_input(s->client.conn);

			goes_on = in.n > 0 && !session_is_full(s) && session_has_time(s, until) &&
			          session_is_at_position(s) && !session_receive(s) && read_command(s);
		} else if (s->cmd->step == CMD_WANT_INPUT) {
			goes_on = read_line(s);
		} else {
			goes_on = session_read_ahead(s);
		}
	}
	if (s->client.conn != NULL && s->state != SESSION_ENDING)
		pace_input(s);
	s->is_running = false;
}
