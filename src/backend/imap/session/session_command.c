/* session_command.c - the command at hand: parsed, allowed or not, handed to its handler, gone on with when what it
 * waits for has come, and when it is done the news of the selected mailbox and the tagged answer. */
#include "session_private.h"

#include <assert.h>
#include <stdlib.h>

#include "admin_audit.h"
#include "alloc.h"
#include "answer.h"
#include "clock.h"
#include "crash.h"
#include "dispatch.h"
#include "imap_suspect.h"
#include "inprogress.h"
#include "limit.h"
#include "log.h"
#include "notify.h"
#include "operation.h"
#include "policy.h"
#include "selected.h"

struct command *session_command_new(const struct session *s)
{
	struct command *cmd = must_calloc(1, sizeof(*cmd));

	cmd->started_ns = clock_mono_ns();
	cmd->arena.is_secret = s->state == SESSION_NOT_AUTHED;
	return cmd;
}

void session_command_free(struct command *cmd)
{
	if (cmd->has_answer)
		admin_audit_answer(&cmd->arena, cmd->audit, cmd->status == ANSWER_OK, buffer_bytes(&cmd->text));
	buffer_fini(&cmd->code);
	buffer_fini(&cmd->text);
	arena_fini(&cmd->arena);
	free(cmd);
}

void session_free_command(struct session *s)
{
	struct command *cmd = s->cmd;

	inprogress_end(s);
	(void)imap_input_hold(&s->input, 0);
	s->cmd = NULL;
	s->client.suspect = (struct suspect){ 0 };
	session_command_free(cmd);
}

/* Whether EXPUNGE may be told while VERB is answered (RFC 3501 section 7.4.1). */
static bool may_expunge(const struct imap_command *c)
{
	return (c->is_uid && !imap_command_uses_numbers(c)) ||
	       (c->verb != IMAP_FETCH && c->verb != IMAP_STORE && c->verb != IMAP_SEARCH && c->verb != IMAP_SORT &&
	        c->verb != IMAP_THREAD);
}

static void turn_come(void *arg);

static void post_turn(struct session *s)
{
	if (s->client.conn != NULL)
		loop_step_queue(s->client.shard->loop, &s->client.step, s->identity.user, turn_come, s);
}

/* A command that has run for so long checks in each step whether its client is still there. */
#define LONG_COMMAND_NS 100000000u

/* Input is not read during a command. A client may end its direction and still wait for answers; a frontend does not.
 */
bool session_is_abandoned(struct session *s, const struct command *cmd)
{
	if (clock_mono_ns() - cmd->started_ns > LONG_COMMAND_NS &&
	    conn_is_hung_up(s->client.conn, (s->features & IMAP_F_RESUME) != 0))
		session_bye(s, "the connection was closed");
	return s->state == SESSION_ENDING;
}

bool session_has_time(struct session *s, uint64_t until_ns)
{
	if (!s->has_yielded && clock_mono_ns() > until_ns) {
		s->has_yielded = true;
		post_turn(s);
	}
	return !s->has_yielded;
}

void session_wake(struct session *s)
{
	post_turn(s);
}

static void finish_command(struct session *s)
{
	struct command *cmd = s->cmd;
	bool is_logout = cmd->c.verb == IMAP_LOGOUT && cmd->has_answer && cmd->status == ANSWER_OK;
	/* No answer follows a missing one. */
	bool owes_answers = cmd->has_answer && !list_is_empty(&s->ahead);

	assert(cmd->has_answer || s->client.is_leaving || s->state == SESSION_ENDING);
	if (s->state == SESSION_SELECTED && !cmd->is_quiet && cmd->has_answer && cmd->status != ANSWER_BAD)
		(void)selected_sync(s, cmd, may_expunge(&cmd->c));
	else if (s->state == SESSION_SELECTED && cmd->has_answer)
		ticket_send(s);
	if (s->notify != NULL && s->state != SESSION_ENDING && cmd->has_answer && cmd->status != ANSWER_BAD) {
		notify_forget(s, cmd);
		if (!notify_tell(s))
			post_turn(s);
	}
	if (s->state != SESSION_ENDING) {
		if (cmd->tells_modseq && s->state == SESSION_SELECTED && (s->features & IMAP_F_QRESYNC) != 0 &&
		    cmd->status == ANSWER_OK && cmd->code.n == 0)
			buffer_addf(&cmd->code, "HIGHESTMODSEQ %llu", (unsigned long long)s->selected->modseq);
		if (cmd->missed > 0 && cmd->status == ANSWER_OK && cmd->code.n == 0)
			buffer_add_str(&cmd->code, "EXPUNGEISSUED");
		/* RFC 7162 section 3.2: else it would go on from a MODSEQ behind the expunges that it was not told. */
		if (s->state == SESSION_SELECTED && (s->features & IMAP_F_QRESYNC) != 0 &&
		    s->selected->gone_count > 0 && cmd->has_answer && cmd->status != ANSWER_BAD && !cmd->is_quiet)
			session_tell_modseq(s);
		limit_tell(s, cmd);
		if (cmd->has_answer && !cmd->was_sent)
			answer_send(s, cmd);
	}
	s->bad = cmd->has_answer && cmd->status == ANSWER_BAD ? s->bad + 1 : 0;
	log_event(LOG_DEBUG, "imap.command.done", LOG_U64("conn", s->client.id),
	          LOG_STR("command", imap_command_name(&cmd->c)), LOG_NS("dur", clock_mono_ns() - cmd->started_ns));
	session_free_command(s);
	s->client.is_awaited = false;
	if (is_logout && s->state != SESSION_ENDING) {
		session_enter(s, SESSION_ENDING);
		conn_close(s->client.conn);
	} else if (s->bad >= IMAP_BAD_MAX) {
		session_bye(s, "too many bad commands");
	} else if (s->state == SESSION_NOT_AUTHED && login_is_spent(&s->login)) {
		session_bye(s, "too many failed logins");
	} else if (s->client.is_leaving && !owes_answers) {
		session_say_notice(s);
	}
}

void session_tell_news(struct session *s)
{
	bool is_idle = s->cmd != NULL && s->cmd->c.verb == IMAP_IDLE && s->cmd->step == CMD_WANT_INPUT;
	bool is_all = true;

	if (s->state == SESSION_ENDING || s->client.conn == NULL || (s->cmd != NULL && !is_idle) ||
	    (!is_idle && s->notify == NULL))
		return;
	if (session_has_new_rights(s))
		session_take_rights(s);
	if (s->state == SESSION_SELECTED) {
		if (!selected_sync(s, NULL, is_idle || !notify_delays_expunge(s)))
			return;
		is_all = !s->selected->is_behind;
	}
	is_all = notify_tell(s) && is_all;
	if (!is_all && !session_is_full(s))
		post_turn(s);
}

/* A command that waits has somebody who will wake it: a hang is a failed assertion here. */
static void check(struct session *s)
{
	struct command *cmd = s->cmd;

	if (cmd == NULL)
		return;
	switch (cmd->step) {
	case CMD_DONE:
		abort(); /* a finished command stays */
	case CMD_WANT_INPUT:
		assert(cmd->on_line != NULL);
		break;
	case CMD_WANT_OUTPUT:
		assert(cmd->resume != NULL);
		break;
	case CMD_WANT_COMMIT:
		assert(s->client.waiting > 0);
		break;
	case CMD_WANT_BODY:
		assert(cmd->resume != NULL && s->client.waiting > 0);
		break;
	case CMD_WANT_TURN:
		assert(cmd->resume != NULL && loop_step_is_queued(&s->client.step));
		break;
	}
}

void session_stepped(struct session *s, enum cmd_step step)
{
	struct command *cmd = s->cmd;

	for (;;) {
		cmd->step = step;
		if (step == CMD_DONE || s->state == SESSION_ENDING) {
			if (step == CMD_WANT_COMMIT)
				return; /* the session goes when the answer has come */
			finish_command(s);
			return;
		}
		if (step == CMD_WANT_OUTPUT && !session_is_full(s)) {
			step = cmd->resume(s, cmd);
			continue;
		}
		break;
	}
	if (step == CMD_WANT_TURN)
		post_turn(s);
	if (step == CMD_WANT_COMMIT)
		inprogress_wait(s);
	check(s);
}

static void turn_come(void *arg)
{
	struct session *s = arg;

	if (s->cmd != NULL && s->cmd->step == CMD_WANT_TURN) {
		session_continue(s);
	} else {
		session_tell_news(s);
		if (!s->has_yielded)
			return;
	}
	s->has_yielded = false;
	session_run(s);
}

void session_continue(struct session *s)
{
	struct crash_scope scope;

	crash_enter_client(&scope, &s->client);
	session_stepped(s, s->cmd->resume(s, s->cmd));
	crash_leave(&scope);
}

void session_resume(struct session *s, enum cmd_step step)
{
	assert(s->cmd != NULL && s->cmd->step == CMD_WANT_COMMIT);
	session_stepped(s, step);
	session_run(s);
}

void session_read_ended(void *arg)
{
	struct session *s = arg;

	if (login_resume(&s->login))
		return;
	if (s->cmd != NULL && s->cmd->step == CMD_WANT_BODY && s->state != SESSION_ENDING)
		session_continue(s);
	else
		session_tell_news(s);
	session_run(s);
}

struct body_reader session_body_reader(struct session *s)
{
	return (struct body_reader){ .client = &s->client, .done = session_read_ended, .arg = s };
}

static unsigned state_bit(const struct session *s)
{
	return s->state == SESSION_NOT_AUTHED ? IMAP_ST_NOT_AUTHED
	       : s->state == SESSION_SELECTED ? IMAP_ST_SELECTED
	                                      : IMAP_ST_AUTHED;
}

static void begin_command_audit(struct session *s, struct command *cmd)
{
	struct mailbox selected = { 0 };
	struct store_view *v = NULL;
	struct fault why;

	if (cmd->audit != NULL || s->client.conn == NULL ||
	    !admin_audit_applies(&s->user.names, s->identity.authcid, &cmd->c))
		return;
	if (cmd->c.row->states == IMAP_ST_SELECTED && (v = mail_view(&s->user, &why)) != NULL)
		(void)store_view_mailbox_by_id(v, s->selected->id, &selected, &why);
	cmd->audit = admin_audit_imap(&cmd->arena, s->client.conn, &s->user.names, s->identity.authcid, &cmd->c,
	                              selected.name);
	store_view_close(&v);
}

/* Each call brings a ticket of its own. */
static bool is_allowed_without_ticket(const struct session *s, enum imap_verb verb)
{
	if (verb == IMAP_XAUTOCREATE)
		return !session_is_of_frontend(s);
	return verb == IMAP_CAPABILITY || verb == IMAP_NOOP || verb == IMAP_LOGOUT || verb == IMAP_XJMAP ||
	       verb == IMAP_XJMAPWATCH;
}

bool session_is_of_frontend(const struct session *s)
{
	const struct config *c = s->backend->cfg;
	const struct bytes user = bytes_of(s->identity.user);

	return s->identity.is_restricted ? auth_needs_tickets(c, user) : s->identity.is_proxy && auth_is_proxy(c, user);
}

enum cmd_step session_dispatch(struct session *s, struct command *cmd)
{
	cmd_fn *handler;

	if ((cmd->c.row->states & state_bit(s)) == 0)
		return answer_bad(cmd, s->state == SESSION_NOT_AUTHED                   ? "log in first"
		                       : (cmd->c.row->states & IMAP_ST_NOT_AUTHED) != 0 ? "logged in already"
		                                                                        : "select a mailbox first");
	if (s->identity.is_restricted && !is_allowed_without_ticket(s, cmd->c.verb))
		return answer_no(cmd, "NOPERM", "this needs a ticket for IMAP");
	if (cmd->c.verb != IMAP_LOGOUT && !backend_may_serve(s->backend)) {
		s->client.is_leaving = true;
		s->client.notice = NOTICE_NOT_MASTER;
		cmd->is_quiet = true;
		return s->identity.is_proxy ? answer_no(cmd, "XNOTMASTER", "not the master any more")
		                            : answer_no(cmd, "UNAVAILABLE", "not the master any more");
	}
	if (s->state != SESSION_NOT_AUTHED && session_names_moved(s, cmd))
		return session_answer_moved(s, cmd);
	if (session_has_new_rights(s))
		session_take_rights(s);
	if (s->state == SESSION_ENDING)
		return CMD_DONE;
	if ((s->features & IMAP_F_UIDONLY) != 0 && imap_command_uses_numbers(&cmd->c)) {
		(void)answer_bad(cmd, IMAP_UIDREQUIRED);
		buffer_add_str(answer_code(cmd), "UIDREQUIRED");
		return CMD_DONE;
	}
	if ((cmd->c.row->traits & IMAP_T_SWITCHES) != 0)
		s->features |= imap_command_enables(&cmd->c);
	else
		session_enable(s, imap_command_enables(&cmd->c));
	begin_command_audit(s, cmd);
	if (session_begins_following(s, cmd))
		return CMD_WANT_COMMIT;
	handler = dispatch_handler(cmd->c.verb);
	return handler != NULL ? session_with_threads(s, cmd, handler) : answer_bad(cmd, "unknown command");
}

void session_leave_for(struct session *s, struct bytes command)
{
	if (s->state != SESSION_SELECTED || !imap_framer_selects(command))
		return;
	session_enter(s, SESSION_AUTHED);
	session_write_str(s, "* OK [CLOSED] the former mailbox is closed\r\n");
}

/* A command with messages is parsed in the input, where it stays until its handler has been called. */
static struct bytes text_of_command(const struct session *s, const struct command *cmd)
{
	return cmd->input_bytes > 0 ? bytes_sub(conn_input(s->client.conn), 0, cmd->input_bytes) : cmd->bytes;
}

static enum imap_parse parse_command(struct session *s, struct command *cmd, struct fault *why)
{
	const enum imap_parse parsed = imap_command_parse(text_of_command(s, cmd), &s->backend->limits->command,
	                                                  &cmd->arena, &cmd->c, why);

	if (cmd->input_bytes > 0)
		cmd->c.tag = arena_copy(&cmd->arena, cmd->c.tag);
	if (parsed == IMAP_PARSE_OK)
		s->client.suspect.what = bytes_of(imap_command_name(&cmd->c));
	return parsed;
}

static void consume_command(struct session *s, struct command *cmd)
{
	if (cmd->input_bytes > 0 && s->client.conn != NULL) {
		conn_consume(s->client.conn, cmd->input_bytes);
		(void)imap_input_hold(&s->input, 0);
	}
	cmd->input_bytes = 0;
}

static enum cmd_step refuse_command(struct session *s, struct command *cmd, const struct fault *why)
{
	(void)operation_begin(s, cmd, text_of_command(s, cmd));
	cmd->is_quiet = true;
	if (why->kind == FAULT_LIMIT)
		atomic_fetch_add(&s->backend->counters.limits_hit, 1);
	consume_command(s, cmd);
	return answer_bad(cmd, why->what);
}

static cmd_fn begin_after_prefetch;

static enum cmd_step begin_command(struct session *s, struct command *cmd)
{
	enum cmd_step step;

	if (session_prefetch(s, cmd)) {
		cmd->resume = begin_after_prefetch;
		return CMD_WANT_BODY;
	}
	step = operation_begin(s, cmd, text_of_command(s, cmd)) ? session_dispatch(s, cmd) : CMD_DONE;
	consume_command(s, cmd);
	return step;
}

/* The input may have moved meanwhile. */
static enum cmd_step begin_after_prefetch(struct session *s, struct command *cmd)
{
	struct fault why = { 0 };

	cmd->resume = NULL;
	if (cmd->input_bytes > 0 && parse_command(s, cmd, &why) != IMAP_PARSE_OK)
		return refuse_command(s, cmd, &why);
	return begin_command(s, cmd);
}

struct suspect session_suspect(const struct session *s, size_t n)
{
	return imap_suspect(s->state != SESSION_NOT_AUTHED ? s->identity.user : NULL,
	                    s->state == SESSION_SELECTED ? s->selected->id : 0,
	                    bytes_sub(conn_input(s->client.conn), 0, n));
}

/* The parser gets only the tag, because the rest may be what crashes it. */
static enum cmd_step refuse_suspect(struct session *s, struct command *cmd)
{
	const struct bytes tag = imap_suspect_tag(text_of_command(s, cmd));
	struct fault why;

	cmd->bytes = bytes_of(arena_printf(&cmd->arena, "%.*s NOOP\r\n", BYTES_FMT(tag)));
	consume_command(s, cmd);
	if (parse_command(s, cmd, &why) != IMAP_PARSE_OK)
		return refuse_command(s, cmd, &why);
	cmd->is_quiet = true;
	return operation_begin(s, cmd, cmd->bytes)
	               ? answer_later(cmd, CAUSE_SUSPECT, "SERVERBUG", "this command " SUSPECT_REFUSAL)
	               : CMD_DONE;
}

static void run_command(struct session *s, size_t n)
{
	const struct bytes text = bytes_sub(conn_input(s->client.conn), 0, n);
	struct command *cmd = session_command_new(s);
	struct fault why = { 0 };

	s->cmd = cmd;
	atomic_fetch_add_explicit(&s->backend->counters.imap_commands, 1, memory_order_relaxed);
	session_leave_for(s, text);
	if (imap_framer_has_messages(text)) {
		cmd->input_bytes = n;
	} else {
		cmd->bytes = arena_copy(&cmd->arena, text);
		conn_consume(s->client.conn, n);
	}
	if (suspect_is_left_out(s->client.suspect.key))
		session_stepped(s, refuse_suspect(s, cmd));
	else if (parse_command(s, cmd, &why) != IMAP_PARSE_OK)
		session_stepped(s, refuse_command(s, cmd, &why));
	else if (operation_note(s, cmd))
		session_free_command(s);
	else
		session_stepped(s, begin_command(s, cmd));
}

void session_command(struct session *s, size_t n)
{
	struct crash_scope scope;

	s->client.suspect = session_suspect(s, n);
	crash_enter_client(&scope, &s->client);
	conn_mark_boundary(s->client.conn);
	run_command(s, n);
	crash_leave(&scope);
}
