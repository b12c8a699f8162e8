/* fe_imap_command.c - the client's command at hand: parsed, allowed or not, carried out by its handler, ended. */
#include "fe_imap_command.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "admin_audit.h"
#include "alloc.h"
#include "fe_imap.h"
#include "fe_imap_ahead.h"
#include "fe_imap_link.h"
#include "fe_imap_operation.h"
#include "imap_suspect.h"

#define FAILURES_MAX 10

enum fe_step fe_imap_reply(struct fe_imap *s, const char *status, const char *text)
{
	admin_audit_answer(&s->cmd.arena, s->cmd.audit, strcmp(status, "OK") == 0, bytes_of(text));
	fe_trace_answer(s, s->cmd.text, status, text);
	fe_imap_answer(s, s->cmd.c.tag, status, text);
	return FE_DONE;
}

enum fe_step fe_imap_missing(struct fe_imap *s, const char *text)
{
	return s->cmd.has_synced ? fe_imap_reply(s, "NO", text) : FE_SYNC;
}

enum fe_step fe_imap_choose(struct fe_imap *s, const char *server)
{
	s->cmd.is_sent = false;
	s->cmd.losses = 0;
	s->cmd.deaths = (struct master_losses){ 0 };
	s->cmd.change = 0;
	s->cmd.place = BYTES_NONE;
	s->cmd.is_for_selected = false;
	s->cmd.other_count = 0;
	(void)snprintf(s->cmd.server, sizeof(s->cmd.server), "%s", server);
	return FE_FORWARD;
}

enum fe_step fe_imap_choose_for(struct fe_imap *s, struct bytes internal, const char *server)
{
	enum fe_step step = fe_imap_choose(s, server);

	fe_moved_set_place(s, arena_copy(&s->cmd.arena, internal));
	return step;
}

void fe_imap_choose_with(struct fe_imap *s, struct bytes *names, size_t count)
{
	s->cmd.others = names;
	s->cmd.other_count = count;
}

void fe_imap_end(struct fe_imap *s, const char *status, const char *text)
{
	(void)fe_imap_reply(s, status, text);
	fe_imap_done(s);
}

void fe_imap_begin(struct fe_imap *s, uint64_t patience_ms)
{
	s->cmd.number = ++s->commands;
	s->cmd.began_ms = loop_now_ms(s->base.shard->loop);
	s->cmd.deadline_ms = s->cmd.began_ms + patience_ms;
}

void fe_imap_begin_audit(struct fe_imap *s, struct fe_command *cmd)
{
	if (s->user != NULL && admin_audit_applies(&s->names, s->auth.authcid, &cmd->c))
		cmd->audit = admin_audit_imap(&cmd->arena, s->conn, &s->names, s->auth.authcid, &cmd->c,
		                              buffer_bytes(&s->selected.name));
}

void fe_imap_forget(struct fe_imap *s)
{
	timed_request_abandon(&s->request);
	(void)imap_input_hold(&s->input, 0);
	timer_free(&s->cmd.retry);
	fe_operation_end(s);
	buffer_fini(&s->cmd.raw);
	buffer_fini(&s->cmd.final);
	arena_fini(&s->cmd.arena);
	s->cmd = (struct fe_command){ 0 };
}

void fe_imap_done(struct fe_imap *s)
{
	fe_ahead_give_up(s);
	fe_imap_forget(s);
	conn_kick(s->conn);
}

void fe_imap_replace_raw(struct fe_imap *s, struct buffer *to)
{
	/* The parsed command borrows from the old bytes: they stay until it is done. */
	arena_on_free(&s->cmd.arena, free, s->cmd.raw.p);
	s->cmd.raw = *to;
	*to = (struct buffer){ 0 };
}

static void run_again(struct fe_imap *s)
{
	fe_imap_run(s, s->cmd.handler);
}

static void run_later(void *arg)
{
	struct fe_imap *s = arg;

	timer_free(&s->cmd.retry);
	run_again(s);
}

void fe_imap_run(struct fe_imap *s, fe_handler *handler)
{
	s->cmd.handler = handler;
	fe_moved_follow(s);
	switch (fe_imap_fetch_then(s, handler)) {
	case FE_DONE:
		fe_imap_done(s);
		return;
	case FE_FORWARD:
		fe_imap_try(s);
		return;
	case FE_SYNC:
		fe_imap_sync_then(s, run_again);
		return;
	case FE_LATER:
		fe_imap_retry(s, run_later);
		return;
	case FE_FETCH:
		timer_free(&s->cmd.retry);
		s->cmd.retry = timer_new(s->base.shard->loop, run_later, s);
		timer_start(s->cmd.retry, s->cmd.fetch.delay_ms, 0);
		return;
	case FE_WAITS:
		return;
	}
}

/* The session may end meanwhile, and so may its command. */
struct sync_wait {
	struct fe_shard *shard;
	uint64_t session, command;
	void (*next)(struct fe_imap *s);
};

static void synced(void *arg)
{
	struct sync_wait w = *(struct sync_wait *)arg;
	struct fe_imap *s = map_get_u64(&w.shard->imap_sessions, w.session);

	free(arg);
	if (s != NULL && !s->is_leaving && s->cmd.number == w.command)
		w.next(s);
}

static struct sync_wait *sync_wait_new(struct fe_imap *s, void (*next)(struct fe_imap *s))
{
	struct sync_wait *w = must_alloc(sizeof(*w));

	*w = (struct sync_wait){ s->base.shard, s->id, s->cmd.number, next };
	return w;
}

void fe_imap_sync_then(struct fe_imap *s, void (*next)(struct fe_imap *s))
{
	s->cmd.has_synced = true;
	locations_sync(fe_imap_locations(s), synced, sync_wait_new(s, next));
}

enum fe_step fe_imap_refresh_then(struct fe_imap *s, fe_handler *handler)
{
	s->cmd.handler = handler;
	if (s->cmd.has_followed)
		return handler(s);
	locations_refresh(fe_imap_locations(s), synced, sync_wait_new(s, run_again), NULL);
	return FE_WAITS;
}

void fe_imap_bad(struct fe_imap *s, struct bytes command, struct bytes tag, const char *text)
{
	fe_trace_answer(s, command, "BAD", text);
	fe_imap_answer(s, tag, "BAD", text);
	if (++s->failures >= FAILURES_MAX)
		fe_imap_bye(s, "too many errors");
}

/* Why the command may not be given now; NULL: it may. */
static const char *wrong_state(const struct fe_imap *s)
{
	unsigned state = s->user == NULL ? IMAP_ST_NOT_AUTHED : fe_has_selected(s) ? IMAP_ST_SELECTED : IMAP_ST_AUTHED;

	if ((s->cmd.c.row->states & state) != 0)
		return NULL;
	if (s->user == NULL)
		return "log in first";
	return (s->cmd.c.row->states & IMAP_ST_NOT_AUTHED) != 0 ? "logged in already" : "select a mailbox first";
}

/* Backends of earlier releases, and Cyrus, need the charset. */
static void insert_charset(struct fe_imap *s)
{
	const struct bytes raw = buffer_bytes(&s->cmd.raw);
	const size_t position = (size_t)(s->cmd.c.missing_charset - raw.p);
	struct buffer command = { 0 };

	buffer_add(&command, bytes_sub(raw, 0, position));
	buffer_add_str(&command, "UTF-8 ");
	buffer_add(&command, bytes_from(raw, position));
	fe_imap_replace_raw(s, &command);
	s->cmd.c.missing_charset = NULL;
}

static enum fe_step dispatch(struct fe_imap *s)
{
	fe_handler *handler = fe_imap_handler(s->cmd.c.verb);
	unsigned enables = imap_command_enables(&s->cmd.c);

	if ((s->features & IMAP_F_UIDONLY) != 0 && imap_command_uses_numbers(&s->cmd.c))
		return fe_imap_reply(s, "BAD", "[UIDREQUIRED] " IMAP_UIDREQUIRED);
	if (imap_command_needs_charset(&s->cmd.c, s->features))
		return fe_imap_reply(s, "BAD", IMAP_NEEDS_CHARSET);
	if (s->cmd.c.missing_charset != NULL)
		insert_charset(s);
	if ((enables & ~s->features) != 0) {
		s->features |= enables;
		/* That server learns it from the command. Other servers' ENABLE may tell of expunges, which shift its
		 * numbers. */
		if (handler == fe_to_selected && s->selected.link != NULL)
			s->selected.link->features |= enables;
		fe_imap_enable_all(s);
	}
	if (handler == NULL)
		return fe_imap_reply(s, "BAD", "unknown command");
	return fe_follow_is_due(s) ? fe_follow_begin(s) : handler(s);
}

struct imap_command_limits fe_imap_limits(const struct fe_imap *s)
{
	const struct config *cfg = fe_imap_frontend(s)->config;

	return (struct imap_command_limits){ (size_t)config_number(cfg, "imap_max_list"),
		                             (size_t)config_number(cfg, "imap_max_depth") };
}

static bool parse_raw(const struct fe_imap *s, struct fe_command *cmd, struct fault *why)
{
	const struct imap_command_limits limits = fe_imap_limits(s);

	return imap_command_parse(buffer_bytes(&cmd->raw), &limits, &cmd->arena, &cmd->c, why) == IMAP_PARSE_OK;
}

bool fe_imap_parse(const struct fe_imap *s, struct bytes bytes, struct fe_command *cmd, struct fault *why)
{
	/* The command outlives the input buffer: its bytes are copied first, then parsed where they stay. */
	imap_framer_add_non_sync(&cmd->raw, bytes);
	cmd->text = buffer_bytes(&cmd->raw);
	return parse_raw(s, cmd, why);
}

void fe_imap_reroute(struct fe_imap *s)
{
	struct fault why;

	fe_operation_end(s);
	(void)fe_imap_choose(s, "");
	s->cmd.link = NULL;
	if (parse_raw(s, &s->cmd, &why))
		fe_imap_run(s, dispatch);
	else
		fe_imap_end(s, "NO", why.what); /* a limit was lowered meanwhile */
}

static void run_client_command(struct fe_imap *s, struct bytes bytes, struct suspect *suspect)
{
	struct frontend *fe = fe_imap_frontend(s);
	const char *refusal;
	struct fault why;

	(void)atomic_fetch_add(&fe->commands, 1);
	fe_imap_leave_for(s, bytes);
	refusal = fe_imap_parse(s, bytes, &s->cmd, &why) ? wrong_state(s) : why.what;
	conn_consume(s->conn, bytes.n);
	if (refusal != NULL) {
		fe_imap_bad(s, s->cmd.text, s->cmd.c.tag, refusal);
		fe_imap_done(s);
		return;
	}
	s->failures = 0;
	suspect->what = bytes_of(imap_command_name(&s->cmd.c));
	if (s->user != NULL && s->cmd.c.verb != IMAP_CAPABILITY &&
	    s->auth.told_version != capabilities_version(fe->capabilities))
		fe_auth_tell_capabilities(s);
	fe_imap_begin(s, FRONTEND_PATIENCE_MS);
	fe_imap_begin_audit(s, &s->cmd);
	fe_imap_run(s, dispatch);
}

void fe_imap_command(struct fe_imap *s, struct bytes bytes)
{
	struct suspect suspect = imap_suspect(s->user, suspect_hash(1, buffer_bytes(&s->selected.name)), bytes);
	struct suspect_scope scope;

	if (suspect_is_left_out(suspect.key)) {
		fe_imap_leave_for(s, bytes);
		fe_trace_answer(s, bytes, "NO", "[SERVERBUG] this command " SUSPECT_REFUSAL);
		conn_write(s->conn, imap_suspect_tag(bytes));
		conn_write(s->conn, BYTES_LIT(" NO [SERVERBUG] this command " SUSPECT_REFUSAL "\r\n"));
		conn_consume(s->conn, bytes.n);
		fe_imap_done(s);
		return;
	}
	suspect_enter(&scope, &suspect, WAITS_FOR_LOCKS);
	run_client_command(s, bytes, &suspect);
	suspect_leave(&scope);
}
