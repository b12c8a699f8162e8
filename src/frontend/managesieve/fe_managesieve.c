/* fe_managesieve.c - a backend keeps nothing of a session but its user. So each command looks for the master of the
 * INBOX again, and is sent until one answers or FRONTEND_PATIENCE_MS are over; a change has an id, and is done once.
 *
 * An administrator's scripts are the global ones. Once accounts are kept, any Roost server answers for all, and only
 * Cyrus servers have copies of their own. Until then every server has one. A change goes to each copy in turn, and a
 * question to the first that answers. */
#include "fe_managesieve.h"

#include <stdio.h>
#include <stdlib.h>

#include "alloc.h"
#include "fe_part.h"
#include "fe_pause.h"
#include "locations_site.h"
#include "log.h"
#include "missing.h"
#include "outcomes.h"
#include "peer_link.h"
#include "reply_outcome.h"
#include "sieve_config.h"
#include "sieve_link.h"

struct fe_sieve {
	struct fe_session base;
	struct managesieve_front front;
	struct sieve_link *link;
	struct fe_pause pause;
	struct timed_request timed;
	struct buffer inbox; /* internal name; empty: an administrator */
	char server[LOCATIONS_SERVER_MAX];
	struct sieve_request request;
	struct sieve_task {
		enum { TASK_NONE, TASK_LOGIN, TASK_COMMAND } kind;
		bool has_synced, has_asked_for_inbox;
		/* Of a command that goes round the servers: */
		bool is_done_somewhere, is_unknown_somewhere;
		bool uses_registry, is_past_registry;
		struct buffer missed;  /* the names of those that have not done it */
		struct buffer refusal; /* of one of them */
	} task;
};

static void task_route(void *arg);

static struct locations *task_locations(const struct fe_sieve *s)
{
	return s->base.shard->fe->locations;
}

static void task_clear(struct fe_sieve *s)
{
	fe_pause_cancel(&s->pause);
	timed_request_abandon(&s->timed);
	buffer_fini(&s->request.line);
	buffer_fini(&s->task.missed);
	buffer_fini(&s->task.refusal);
	s->task = (struct sieve_task){ .kind = TASK_NONE };
}

static void task_finish(struct fe_sieve *s, struct bytes lines)
{
	task_clear(s);
	managesieve_answer_lines(&s->front, lines);
}

static void task_fail(struct fe_sieve *s, const char *status, const char *text)
{
	const bool is_login = s->task.kind == TASK_LOGIN;

	task_clear(s);
	if (is_login)
		managesieve_refuse_login(&s->front, status, text);
	else
		managesieve_answer(&s->front, status, text);
}

static void fe_sieve_end(struct fe_sieve *s, const char *bye)
{
	sieve_link_drop(&s->link);
	task_clear(s);
	line_session_end(&s->front.line, bye);
}

static void task_start(struct fe_sieve *s)
{
	s->request.losses = 0;
	s->pause.deadline_ms = loop_now_ms(s->base.shard->loop) + FRONTEND_PATIENCE_MS;
	task_route(s);
}

/* ---- round the servers ---- */

static void round_finish(struct fe_sieve *s)
{
	const struct sieve_task *t = &s->task;
	struct buffer out = { 0 }, text = { 0 };

	if (!t->is_done_somewhere && !t->is_unknown_somewhere) {
		buffer_add(&out, buffer_bytes(&t->refusal));
	} else if (t->missed.n == 0) {
		buffer_add_str(&out, "OK\r\n");
	} else {
		buffer_add_str(&text, "these servers have not confirmed it:");
		buffer_add(&text, buffer_bytes(&t->missed));
		managesieve_write_response(&out, "NO (TRYLATER)", buffer_bytes(&text));
	}
	task_finish(s, buffer_bytes(&out));
	buffer_fini(&out);
	buffer_fini(&text);
}

static bool round_advance(struct fe_sieve *s)
{
	const char *after = s->task.is_past_registry ? s->server : "";

	if (!s->task.uses_registry)
		return locations_next_server(task_locations(s), s->server, s->server);
	s->task.is_past_registry = true;
	return locations_next_with_own_scripts(task_locations(s), after, s->server);
}

static void round_next(struct fe_sieve *s, bool is_missed)
{
	if (is_missed)
		buffer_addf(&s->task.missed, " %s", s->server);
	sieve_link_drop(&s->link);
	if (round_advance(s))
		task_start(s);
	else
		round_finish(s);
}

static void round_answered(struct fe_sieve *s, struct bytes lines, const struct managesieve_response *last)
{
	/* A server that has deleted or renamed it at an earlier attempt does not make this one fail. */
	const bool is_missed = last->status != MANAGESIEVE_OK && !bytes_equal_nocase_str(last->code, "NONEXISTENT");

	if (last->status == MANAGESIEVE_OK) {
		s->task.is_done_somewhere = true;
	} else if (is_missed || s->task.refusal.n == 0) {
		buffer_clear(&s->task.refusal);
		buffer_add(&s->task.refusal, lines);
	}
	round_next(s, is_missed);
}

/* ---- the way to one server ---- */

static void task_give_up(struct fe_sieve *s, const char *why)
{
	timed_request_end(&s->timed, OUTCOME_FAILED, bytes_of(why));
	log_event(LOG_WARNING, "frontend.managesieve.given_up", LOG_U64("conn", conn_id(s->front.line.conn)),
	          LOG_STR("server", s->server), LOG_STR("why", why));
	if (s->inbox.n > 0) {
		task_fail(s, "NO (TRYLATER)",
		          s->request.changes ? "your server has not confirmed the change"
		                             : "your server cannot be reached");
		return;
	}
	s->task.is_unknown_somewhere = true;
	round_next(s, true);
}

static void task_retry(struct fe_sieve *s, const char *why)
{
	sieve_link_drop(&s->link);
	timed_request_retry(&s->timed, why);
	if (outcomes_is_hopeless(s->base.shard->fe->outcomes, s->server, TRAFFIC_SIEVE) ||
	    !fe_pause_to_retry(&s->pause, FRONTEND_PATIENCE_MS))
		task_give_up(s, why);
}

static void task_answered(void *arg, struct bytes lines, const struct managesieve_response *last)
{
	struct fe_sieve *s = arg;

	if (bytes_equal_nocase_str(last->code, "TRYLATER"))
		timed_request_end(&s->timed,
		                  outcome_of_temporary_error(&sieve_link_base(s->link)->report,
		                                             managesieve_reply_explanation(lines)),
		                  bytes_trim(lines));
	else
		timed_request_end(&s->timed, last->status == MANAGESIEVE_OK ? OUTCOME_SERVED : OUTCOME_IGNORED,
		                  BYTES_NONE);
	if (s->task.kind == TASK_LOGIN) { /* the list shows what came of it */
		sieve_link_drop(&s->link);
		s->task.has_asked_for_inbox = true;
		s->task.has_synced = false;
		task_route(s);
	} else if (s->inbox.n == 0 && s->request.changes) {
		round_answered(s, lines, last);
	} else {
		task_finish(s, lines);
	}
}

static void task_link_lost(void *arg, const char *why, bool may_repeat)
{
	struct fe_sieve *s = arg;

	timed_request_refused(&s->timed, outcome_of_scope(sieve_link_base(s->link)->refusal));
	s->link = NULL;
	if (s->task.kind == TASK_NONE)
		return;
	if (may_repeat)
		task_retry(s, why);
	else
		task_give_up(s, why);
}

static void task_send(struct fe_sieve *s)
{
	static const struct sieve_link_events owner = { task_answered, task_link_lost };
	char address[LOCATIONS_ADDRESS_MAX];
	uint64_t before, epoch;
	const bool has_master = locations_master(task_locations(s), s->server, SERVICE_IMAP, address, &before);

	timed_request_begin(&s->timed, outcomes_row(s->base.shard->fe->outcomes, s->server, TRAFFIC_SIEVE),
	                    (struct outcome_event){ .user = map_hash(bytes_of(s->front.line.identity.user)),
	                                            .kind = s->request.changes },
	                    s->request.line.n);
	if (!locations_master(task_locations(s), s->server, SERVICE_SIEVE, address, &epoch)) {
		if (has_master && epoch == before)
			task_give_up(s, "the server's master has no sieve_listen");
		else
			task_retry(s, "the server has no master");
		return;
	}
	if (s->link != NULL && !bytes_equal_str(bytes_of(address), sieve_link_base(s->link)->address))
		sieve_link_drop(&s->link);
	if (s->link == NULL && peer_link_rests(address)) {
		task_retry(s, "TLS with the server fails");
		return;
	}
	if (s->link == NULL)
		s->link = sieve_link_dial(s->base.shard, s->server, address, s->front.line.identity.user,
		                          s->front.line.login.ticket, &owner, s);
	sieve_link_ask(s->link, &s->request);
}

static void task_without_inbox(struct fe_sieve *s, enum locations_result found)
{
	sieve_link_drop(&s->link);
	s->server[0] = '\0';
	if (!s->task.has_synced) {
		s->task.has_synced = true;
		fe_pause_to_sync(&s->pause);
	} else if (found != LOCATIONS_NONE) {
		task_retry(s, "the mailbox list is not complete");
	} else if (account_awaits_inbox(s->base.shard->fe->config, bytes_of(s->front.line.identity.user))) {
		task_fail(s, "NO (TRYLATER)", "your INBOX is not ready yet");
	} else if (s->task.kind != TASK_LOGIN) {
		fe_sieve_end(s, "BYE \"you have no INBOX\"");
	} else if (!s->task.has_asked_for_inbox && config_switch(s->base.shard->fe->config, "autocreate") &&
	           locations_any_server(task_locations(s), buffer_bytes(&s->inbox), s->server)) {
		task_send(s);
	} else {
		task_fail(s, "NO", "you have no INBOX");
	}
}

static void task_route(void *arg)
{
	struct fe_sieve *s = arg;
	enum locations_result found = LOCATIONS_NONE;
	struct arena a = { 0 };
	struct place place;

	if (s->inbox.n == 0) {
		if (s->task.uses_registry && !s->task.is_past_registry)
			(void)locations_site_server(task_locations(s), SERVICE_SIEVE, s->server);
		task_send(s);
		return;
	}
	if (s->inbox.n <= NAMES_MAX)
		found = locations_find(task_locations(s), buffer_bytes(&s->inbox), &a, &place);
	arena_fini(&a);
	if (found != LOCATIONS_FOUND) {
		task_without_inbox(s, found);
		return;
	}
	(void)snprintf(s->server, sizeof(s->server), "%s", place.server);
	if (s->task.kind == TASK_LOGIN)
		task_finish(s, BYTES_LIT("OK\r\n"));
	else if (!place.is_active)
		task_retry(s, "the INBOX is being made or moved");
	else
		task_send(s);
}

/* ---- the session ---- */

static void fe_sieve_logged_in(struct managesieve_front *f)
{
	struct fe_sieve *s = LIST_OBJECT(f, struct fe_sieve, front);
	struct frontend *fe = s->base.shard->fe;
	const struct bytes user = bytes_of(f->line.identity.user);
	const struct names n = frontend_names(fe, user, false);

	(void)atomic_fetch_add(&fe->logins, 1);
	sieve_link_drop(&s->link); /* of the user before UNAUTHENTICATE */
	buffer_clear(&s->inbox);
	s->request.account = f->line.identity.account;
	if (!frontend_allows(fe, GATE_CLIENTS)) {
		managesieve_refuse_login(f, "NO (TRYLATER)", "the mailbox list is not there yet");
	} else if (f->line.identity.is_admin) {
		task_finish(s, BYTES_LIT("OK\r\n"));
	} else {
		names_inbox(&n, user, &s->inbox);
		s->task.kind = TASK_LOGIN;
		s->request.changes = false;
		buffer_add_str(&s->request.line, "XAUTOCREATE\r\n");
		task_start(s);
	}
}

static void fe_sieve_command(struct managesieve_front *f, const struct managesieve_command *cmd, struct bytes line)
{
	struct fe_sieve *s = LIST_OBJECT(f, struct fe_sieve, front);

	s->task.kind = TASK_COMMAND;
	s->request.number++;
	s->request.changes = (cmd->traits & MANAGESIEVE_T_CHANGES) != 0;
	buffer_add(&s->request.line, line);
	s->task.uses_registry = s->inbox.n == 0 && locations_site_server(task_locations(s), SERVICE_SIEVE, s->server);
	if (s->inbox.n == 0 && !s->task.uses_registry && !locations_first_server(task_locations(s), s->server))
		task_fail(s, "NO (TRYLATER)", "no server is known");
	else
		task_start(s);
}

static void fe_sieve_closed(struct managesieve_front *f)
{
	struct fe_sieve *s = LIST_OBJECT(f, struct fe_sieve, front);

	sieve_link_drop(&s->link);
	task_clear(s);
	buffer_fini(&s->inbox);
	list_remove(&s->base.in_shard);
	free(s);
}

static void fe_sieve_notice(struct fe_session *base, enum fe_notice why)
{
	fe_sieve_end(LIST_OBJECT(base, struct fe_sieve, base),
	             why == FE_NOTICE_ENDED ? "BYE \"an administrator has ended this session\""
	                                    : "BYE (TRYLATER) \"the frontend is stopping\"");
}

static void fe_sieve_describe(const struct fe_session *base, struct fe_session_facts *f_r)
{
	const struct line_session *line = &LIST_OBJECT(base, const struct fe_sieve, base)->front.line;

	*f_r = (struct fe_session_facts){ .protocol = "sieve", .user = line->identity.user, .conn = line->conn };
}

static void fe_managesieve_accept(struct conn *c, void *frontend)
{
	static const struct fe_session_class class = { fe_sieve_notice, fe_sieve_describe, NULL };
	static const struct managesieve_role hooks = { .logged_in = fe_sieve_logged_in,
		                                       .command = fe_sieve_command,
		                                       .closed = fe_sieve_closed };
	struct frontend *fe = frontend;
	const struct line_server server = frontend_line_server(fe);
	struct fe_sieve *s = must_calloc(1, sizeof(*s));

	s->pause = (struct fe_pause){ .fe = fe, .fn = task_route, .arg = s };
	fe_choose_id(s->request.session);
	managesieve_init(&s->front, &hooks, &server, c);
	fe_session_begin(&s->base, &class, fe, c);
	login_on_revoked(&s->front.line.login, fe_session_revoke, &s->base);
	if (s->base.shard->is_ending)
		fe_session_notice(&s->base, FE_NOTICE_STOPPING);
	else
		managesieve_greet(&s->front);
}

const struct fe_part fe_managesieve_part = {
	.processes = FE_IN_FRONTEND,
	FE_SERVICES({ .key = "sieve_listen", .accept = fe_managesieve_accept, MANAGESIEVE_SERVICE }),
	FE_CHECKS(sieve_config_check),
};
