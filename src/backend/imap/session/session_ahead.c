/* session_ahead.c - pipelined APPENDs share a commit.
 *
 * While an APPEND of one message waits for the writer, the next ones are read and submitted, each as an intent of its
 * own. The oldest stays the command at hand and the others queue behind it, so they are answered in order. A frontend's
 * XOPERATION lines between them are read, too.
 *
 * Nothing is written to the client here. Anything else stays in the input until the queue is empty: other commands,
 * malformed ones, synchronizing literals, large messages, those that a frontend sends again, and those for which
 * max_inflight has no room. */
#include "session_private.h"

#include "crash.h"
#include "operation.h"
#include "selected.h"

#define AHEAD_COMMANDS_MAX 256
#define AHEAD_BYTES_MAX (2u << 20)

static struct command *newest_command(const struct session *s)
{
	return list_is_empty(&s->ahead) ? s->cmd : LIST_OBJECT(s->ahead.prev, struct command, in_ahead);
}

bool session_may_read_ahead(const struct session *s)
{
	/* NOTIFY would take queued messages for another client's. */
	if (s->cmd == NULL || s->client.is_leaving || s->notify != NULL)
		return false;
	/* New rights may end the session, which has answers to give first. */
	if (session_has_new_rights(s))
		return false;
	return newest_command(s)->shares_commit && s->ahead_count < AHEAD_COMMANDS_MAX &&
	       s->ahead_bytes <= AHEAD_BYTES_MAX - CONN_INPUT_MAX && !session_is_full(s);
}

/* Whether the first N bytes of the input are a line that a frontend sends before a command: it is noted then. */
static bool note_ahead(struct session *s, size_t n)
{
	const struct bytes text = bytes_sub(conn_input(s->client.conn), 0, n);
	struct command line = { 0 };
	struct fault why = { 0 };
	bool is_noted;

	if (!s->identity.is_proxy || imap_framer_has_messages(text))
		return false;
	is_noted = imap_command_parse(text, &s->backend->limits->command, &line.arena, &line.c, &why) ==
	                   IMAP_PARSE_OK &&
	           line.c.verb == IMAP_XOPERATION && operation_note(s, &line);
	arena_fini(&line.arena);
	return is_noted;
}

/* The first N bytes of the input as a command; NULL: it has to wait. */
static struct command *parse_plain_append(struct session *s, size_t n)
{
	const struct bytes text = bytes_sub(conn_input(s->client.conn), 0, n);
	struct fault why = { 0 };
	struct command *cmd;

	if (n > CONN_INPUT_MAX || !imap_framer_has_messages(text) || !imap_input_hold(&s->input, n))
		return NULL;
	(void)imap_input_hold(&s->input, 0); /* the handler takes the room */
	cmd = session_command_new(s);
	if (imap_command_parse(text, &s->backend->limits->command, &cmd->arena, &cmd->c, &why) != IMAP_PARSE_OK ||
	    !imap_command_is_plain_append(&cmd->c) || !operation_begin_new(s, cmd, text)) {
		session_command_free(cmd);
		return NULL;
	}
	cmd->c.tag = arena_copy(&cmd->arena, cmd->c.tag);
	cmd->ahead_bytes = n;
	return cmd;
}

static void run_ahead(struct session *s, struct command *cmd)
{
	struct command *oldest = s->cmd;

	atomic_fetch_add_explicit(&s->backend->counters.imap_commands, 1, memory_order_relaxed);
	s->cmd = cmd; /* the trace looks there */
	cmd->step = session_dispatch(s, cmd);
	s->cmd = oldest;
	conn_consume(s->client.conn, cmd->ahead_bytes);
	list_push(&s->ahead, &cmd->in_ahead);
	s->ahead_count++;
	s->ahead_bytes += cmd->ahead_bytes;
}

/* Run the first N bytes of the input, which FRAMER has read. False: the command has to wait. */
static bool append_ahead(struct session *s, size_t n, const struct imap_framer *framer)
{
	const struct suspect oldest = s->client.suspect;
	struct crash_scope scope;
	struct command *cmd;

	s->client.suspect = session_suspect(s, n);
	crash_enter_client(&scope, &s->client);
	cmd = suspect_is_left_out(s->client.suspect.key) ? NULL : parse_plain_append(s, n);
	if (cmd != NULL) {
		s->input.framer = *framer;
		run_ahead(s, cmd);
	}
	crash_leave(&scope);
	s->client.suspect = oldest;
	return cmd != NULL;
}

bool session_read_ahead(struct session *s)
{
	struct imap_framer framer = s->input.framer; /* a copy: a command that waits is framed again */
	struct fault why = { 0 };
	enum imap_frame found;
	struct bytes in, tag;
	size_t n = 0;

	if (conn_input(s->client.conn).n == 0 || !session_may_read_ahead(s) || !session_is_at_position(s))
		return false;
	in = conn_input(s->client.conn);
	found = imap_framer_next(&framer, in, &s->backend->limits->frame, &n, &tag, &why);
	if (found == FRAME_MORE && n <= CONN_INPUT_MAX) {
		s->input.framer = framer;
		return false;
	}
	if (found == FRAME_COMMAND && note_ahead(s, n)) {
		atomic_fetch_add_explicit(&s->backend->counters.imap_commands, 1, memory_order_relaxed);
		s->input.framer = framer;
		conn_consume(s->client.conn, n);
		return true;
	}
	if (found != FRAME_COMMAND || !append_ahead(s, n, &framer)) {
		newest_command(s)->shares_commit = false;
		return false;
	}
	return true;
}

bool session_take_ahead(struct session *s)
{
	if (list_is_empty(&s->ahead))
		return false;
	s->cmd = LIST_OBJECT(list_shift(&s->ahead), struct command, in_ahead);
	s->ahead_count--;
	s->ahead_bytes -= s->cmd->ahead_bytes;
	return true;
}

void session_done_in_order(struct session *s, struct command *cmd)
{
	if (cmd != s->cmd) {
		cmd->step = CMD_DONE;
		return;
	}
	session_stepped(s, CMD_DONE);
	while (s->cmd == NULL && session_take_ahead(s))
		session_stepped(s, s->cmd->step);
	session_run(s);
}
