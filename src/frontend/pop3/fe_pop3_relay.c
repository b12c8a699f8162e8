/* fe_pop3_relay.c - a client's commands and their answers, whichever backend gives them.
 *
 * Commands go to the backend as soon as they are complete, but stay in the client's connection until they are answered,
 * one after the other. When the backend is lost all that are there go to the next one. What is no command for a backend
 * is answered here, when its turn has come. */
#include <stdlib.h>
#include <sys/random.h>

#include "alloc.h"
#include "fe_pop3.h"
#include "log.h"
#include "reply_outcome.h"

/* Those who lost the same backend look for the next one within a millisecond for each of them, and within this time. */
#define DELAY_MOST_MS 2000
/* A line of so many bytes is never too long: looking up the limit costs more than all else. */
#define LINE_ALWAYS 255
/* Bytes of an answer that are worth a system call of their own. */
#define LARGE 4096

static void set_homeless(struct fe_pop3 *s, bool is_homeless)
{
	atomic_uint_fast64_t *count = &fe_pop3_frontend(s)->pop3_homeless;

	if (s->relay.is_homeless != is_homeless)
		(void)(is_homeless ? atomic_fetch_add(count, 1) : atomic_fetch_sub(count, 1));
	s->relay.is_homeless = is_homeless;
}

uint64_t fe_pop3_relay_delay_ms(const struct fe_pop3 *s)
{
	uint64_t others = atomic_load(&fe_pop3_frontend(s)->pop3_homeless);
	uint32_t random = 0;

	if (!s->relay.is_homeless)
		return 0;
	/* Without random numbers all wait as long: no harm. */
	(void)!getrandom(&random, sizeof(random), GRND_NONBLOCK);
	return random % (others < DELAY_MOST_MS ? others : DELAY_MOST_MS);
}

void fe_pop3_relay_fini(struct fe_pop3 *s)
{
	set_homeless(s, false);
	free(s->relay.lost_address);
	s->relay.lost_address = NULL;
	free(s->relay.ticket);
	s->relay.ticket = NULL;
	pop3_marks_fini(&s->relay.marks);
}

static bool is_for_backend(enum pop3_verb verb)
{
	switch (verb) {
	case POP3_CAPA:
	case POP3_QUIT:
	case POP3_STAT:
	case POP3_LIST:
	case POP3_RETR:
	case POP3_DELE:
	case POP3_NOOP:
	case POP3_RSET:
	case POP3_TOP:
	case POP3_UIDL:
		return true;
	case POP3_USER:
	case POP3_PASS:
	case POP3_AUTH:
	case POP3_STLS:
	case POP3_XRESUME:
	case POP3_XMARK:
	case POP3_XLOGIN:
	case POP3_XPEER:
	case POP3_UNKNOWN:
		break;
	}
	return false;
}

/* Whether the client may send a line of N bytes. The limit may be another one since the backend was given it. */
static bool is_too_long(const struct fe_pop3 *s, size_t off, size_t n)
{
	return n > LINE_ALWAYS && off >= s->relay.sent && n > pop3_line_max(&s->auth.line);
}

/* The command at OFF of the client's input. Its length with the line's end; 0: it is not complete, or none for a
 * backend. */
static size_t command_at(const struct fe_pop3 *s, size_t off, struct pop3_command *cmd_r)
{
	struct bytes in = bytes_from(conn_input(s->auth.line.conn), off);
	size_t n = bytes_find(in, '\n');
	struct fault why;

	if (n == in.n || is_too_long(s, off, n + 1) ||
	    !pop3_command_parse(bytes_sub(in, 0, n > 0 && in.p[n - 1] == '\r' ? n - 1 : n), cmd_r, &why))
		return 0;
	return is_for_backend(cmd_r->verb) ? n + 1 : 0;
}

static void find_backend(struct fe_pop3 *s)
{
	if (s->link != NULL || s->pause.is_pending)
		return;
	s->pause.deadline_ms = loop_now_ms(s->base.shard->loop) + FRONTEND_PATIENCE_MS;
	s->has_synced = false;
	set_homeless(s, true);
	fe_pause_for(&s->pause, fe_pop3_relay_delay_ms(s));
}

/* False: it cannot go now. */
static bool forward(struct fe_pop3 *s, const struct pop3_command *cmd, size_t length)
{
	struct fe_pop3_relay *r = &s->relay;

	if (s->link == NULL && r->sent == 0 && cmd->verb == POP3_QUIT && pop3_marks_is_empty(&r->marks)) {
		fe_pop3_end(s, "+OK bye"); /* there is nothing to do */
		return false;
	}
	if (s->link == NULL || !fe_link_is_ready(&s->link->base)) {
		find_backend(s);
		return false;
	}
	fe_link_send_position(&s->link->base);
	if (!pop3_link_write(s->link, bytes_sub(conn_input(s->auth.line.conn), r->sent, length)))
		return false;
	s->auth.line.errors = 0;
	if (r->sent == 0)
		fe_pop3_time_request(s, cmd->verb);
	if (!r->has_answer)
		pop3_answer_begin(&r->answer, cmd);
	r->has_answer = true;
	r->sent += length;
	return true;
}

void fe_pop3_relay_run(struct fe_pop3 *s)
{
	const uint64_t until = line_session_slice_end();
	struct line_session *line = &s->auth.line;
	struct pop3_command cmd;
	bool goes_on = true;

	while (goes_on && line->state == FPOP3_RELAY && !conn_is_full(line->conn)) {
		size_t n = command_at(s, s->relay.sent, &cmd);

		if (n > 0)
			goes_on = forward(s, &cmd, n);
		else
			goes_on = s->relay.sent == 0 && line_session_has_time(line, until) && line_session_read(line);
	}
	if (conn_input_has_ended(line->conn) && line->state == FPOP3_RELAY && !line_session_has_line(line))
		fe_pop3_end(s, NULL);
}

/* The first command has its answer. */
static void answered(struct fe_pop3 *s)
{
	struct fe_pop3_relay *r = &s->relay;
	struct pop3_command cmd;
	size_t n = command_at(s, 0, &cmd);

	if (r->answer.is_ok && cmd.verb == POP3_DELE)
		pop3_marks_add(&r->marks, cmd.number);
	else if (r->answer.is_ok && cmd.verb == POP3_RSET)
		pop3_marks_fini(&r->marks);
	if (cmd.verb == POP3_QUIT) {
		fe_pop3_end(s, NULL);
		return;
	}
	conn_consume(s->auth.line.conn, n);
	r->sent -= n;
	r->has_answer = r->sent > 0;
	if (r->has_answer) {
		(void)command_at(s, 0, &cmd);
		fe_pop3_time_request(s, cmd.verb);
		pop3_answer_begin(&r->answer, &cmd);
	}
	fe_pop3_relay_run(s);
}

/* What is in IN of the answer to the first command. USED_R as from pop3_answer_read(). */
static enum pop3_answer_result pass_answer(struct fe_pop3 *s, struct bytes in, size_t *used_r)
{
	struct bytes pass = BYTES_NONE;
	enum pop3_answer_result result;
	size_t used;

	*used_r = 0;
	do {
		struct bytes more;

		result = pop3_answer_read(&s->relay.answer, bytes_from(in, *used_r), &more, &used);
		*used_r += used;
		/* What is left out comes before all that is passed on: the parts adjoin. */
		pass = pass.n == 0 ? more : bytes_make(pass.p, pass.n + more.n);
	} while (result == POP3_ANSWER_MORE && used > 0);
	if (pass.n > 0) {
		s->relay.losses = 0;
		s->relay.deaths = (struct master_losses){ 0 };
	}
	if (pass.n >= LARGE)
		conn_write_through(s->auth.line.conn, pass);
	else
		conn_write(s->auth.line.conn, pass); /* with other answers of this turn */
	return result;
}

size_t fe_pop3_relay_answer(struct fe_pop3 *s, struct bytes in)
{
	enum pop3_answer_result result;
	size_t used;

	if (!s->relay.has_answer) { /* what nobody asked for is why the session ends */
		conn_write(s->auth.line.conn, in);
		fe_pop3_end(s, NULL);
		return in.n;
	}
	result = pass_answer(s, in, &used);
	timed_request_progress(&s->request);
	if (result == POP3_ANSWER_OVER) {
		const struct bytes line = bytes_trim(bytes_sub(in, 0, used));

		timed_request_end(&s->request,
		                  s->relay.answer.is_ok ? OUTCOME_SERVED : outcome_of_pop3(&s->link->base.report, line),
		                  line);
		answered(s);
	} else if (result == POP3_ANSWER_WRONG) {
		fe_pop3_relay_given_up(s, "its answer is not what the client has the beginning of");
	}
	return used;
}

/* Answer the first command here. The session continues, unless the client has a part of the answer. */
static void refuse_resend(struct fe_pop3 *s, const char *why)
{
	struct fe_pop3_relay *r = &s->relay;
	struct pop3_command cmd;
	const size_t n = command_at(s, 0, &cmd);

	if (r->answer.has_begun || n == 0 || cmd.verb == POP3_QUIT) {
		fe_pop3_relay_given_up(s, why);
		return;
	}
	log_event(LOG_WARNING, "frontend.pop3.not_resent", LOG_U64("conn", s->id), LOG_STR("server", s->server),
	          LOG_STR("why", why));
	line_session_replyf(&s->auth.line, "-ERR [SYS/TEMP] %s", why);
	conn_consume(s->auth.line.conn, n);
	r->has_answer = false;
	r->losses = 0;
	r->deaths = (struct master_losses){ 0 };
}

/* A backend that crashes answers the command itself. Any other end of its connection comes without notice, so a
 * hand-over is recognised only now, by the former master being up. */
static void count_loss(struct fe_pop3 *s)
{
	struct fe_pop3_relay *r = &s->relay;
	const bool has_left = locations_is_replica(fe_pop3_frontend(s)->locations, s->server, SERVICE_POP3,
	                                           r->lost_address);
	const char *refusal = master_losses_add(&r->deaths, has_left ? MASTER_LEFT : MASTER_VANISHED, r->lost_epoch);

	free(r->lost_address);
	r->lost_address = NULL;
	if (refusal != NULL)
		refuse_resend(s, refusal);
}

void fe_pop3_relay_found(struct fe_pop3 *s)
{
	set_homeless(s, false);
	if (s->relay.lost_address != NULL)
		count_loss(s);
	fe_pop3_relay_run(s);
}

void fe_pop3_relay_lost(struct fe_pop3 *s, const char *address, const char *why)
{
	struct fe_pop3_relay *r = &s->relay;

	if (r->has_answer) {
		r->lost_address = must_strdup(address);
		r->lost_epoch = r->epoch;
	}
	r->sent = 0;
	pop3_answer_again(&r->answer);
	if (r->has_answer && ++r->losses >= FRONTEND_LOSSES_MAX)
		fe_pop3_relay_given_up(s, why);
	else
		fe_pop3_relay_run(s);
}

void fe_pop3_relay_end(struct fe_pop3 *s, const char *text)
{
	const bool is_within_answer = s->relay.has_answer && s->relay.answer.has_begun;

	fe_pop3_end(s, is_within_answer ? NULL : text);
}

void fe_pop3_relay_given_up(struct fe_pop3 *s, const char *why)
{
	struct pop3_command cmd;
	bool is_quit = command_at(s, 0, &cmd) > 0 && cmd.verb == POP3_QUIT;

	log_event(LOG_INFO, "frontend.pop3.lost", LOG_U64("conn", s->id), LOG_STR("server", s->server),
	          LOG_STR("why", why));
	fe_pop3_relay_end(s, is_quit ? "-ERR [SYS/TEMP] not the master any more, see what was deleted"
	                             : "-ERR [SYS/TEMP] this session cannot continue, log in again");
}
