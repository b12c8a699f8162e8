/* search_command.c - the session supplies its own list of UIDs as the scope, so that a hit's position is its message
 * number minus one. */
#include "search_command.h"

#include <stdlib.h>

#include "answer.h"
#include "inprogress.h"
#include "limit.h"
#include "search_condition.h"

static bool test_condition(void *arg, const void *custom, const struct match_candidate *c)
{
	const struct search_command *sc = arg;

	return condition_is_met(custom, sc->selected, c);
}

static void resume_search(void *arg)
{
	struct session *s = ((struct search_command *)arg)->session;

	session_resume(s, s->cmd->resume(s, s->cmd));
}

/* query_scope_fn. */
static enum store_result selected_scope(void *arg, size_t index, struct store_view *v, const struct mailbox *m,
                                        struct query_scope *scope_r, struct fault *why)
{
	const struct search_command *sc = arg;

	(void)index;
	(void)v;
	(void)why;
	*scope_r = sc->scope;
	/* The end of the command reports that the mailbox was deleted. */
	return selected_was_deleted_since(sc->selected, m) ? STORE_NO_MAILBOX : STORE_OK;
}

static void free_query(void *arg)
{
	query_free(arg);
}

static bool begin_query(struct session *s, struct command *cmd, struct search_command *sc, struct query_spec *spec)
{
	struct fault why;

	spec->filter = (struct filter_spec){ cmd->c.search->children, cmd->c.charset, test_condition, resume_search,
		                             sc };
	sc->session = s;
	sc->query = query_new(&s->user, spec, &why);
	if (sc->query == NULL) {
		(void)answer_no(cmd, "BADCHARSET (US-ASCII UTF-8)", "that charset is not known");
		return false;
	}
	arena_on_free(&cmd->arena, free_query, &sc->query);
	return true;
}

/* Let a SEARCH stop early if it returns only its first or last hits. */
static void limit_hits(const struct imap_command *c, struct query_spec *spec)
{
	if (c->verb != IMAP_SEARCH)
		return;
	if (c->return_options == SEARCH_RETURN_MIN)
		spec->enough_hits = 1;
	if (c->has_modseq)
		return;
	if (c->return_options == SEARCH_RETURN_MAX) {
		spec->enough_hits = 1;
		spec->needs_last = true;
	}
	if (c->return_options == SEARCH_RETURN_PARTIAL) {
		spec->needs_last = c->partial_to < 0;
		spec->enough_hits = (size_t)llabs(c->partial_to);
	}
}

bool search_command_begin(struct session *s, struct command *cmd, struct search_command *sc, enum query_mode mode)
{
	struct query_spec spec = { .mailboxes = &sc->mailbox,
		                   .mailbox_count = 1,
		                   .scope = selected_scope,
		                   .mode = mode,
		                   .criteria = cmd->c.criteria,
		                   .criterion_count = cmd->c.criterion_count,
		                   .algorithm = cmd->c.algorithm };

	if (imap_command_needs_charset(&cmd->c, s->features)) {
		(void)answer_bad(cmd, IMAP_NEEDS_CHARSET);
		return false;
	}
	limit_hits(&cmd->c, &spec);
	sc->mailbox = (struct query_mailbox){ s->selected->id, s->selected->rights };
	if (!begin_query(s, cmd, sc, &spec))
		return false;
	sc->scope = search_command_enter(sc, cmd, s->selected);
	if (cmd->limited_uid == 0 || cmd->c.verb == IMAP_SEARCH)
		return true;
	cmd->limited_uid = 0; /* a part of the messages cannot be sorted or threaded */
	(void)limit_refuse(s, cmd);
	return false;
}

bool search_command_begin_each(struct session *s, struct command *cmd, struct search_command *sc,
                               const struct query_mailbox *mailboxes, size_t count, query_scope_fn *scope)
{
	struct query_spec spec = { .mailboxes = mailboxes, .mailbox_count = count, .scope = scope, .mode = QUERY_EACH };

	return begin_query(s, cmd, sc, &spec);
}

struct query_scope search_command_enter(struct search_command *sc, struct command *cmd, const struct selected *selected)
{
	uint32_t limited_uid;
	struct query_scope scope;

	sc->selected = selected;
	conditions_resolve(&cmd->c, selected, &cmd->arena);
	scope = conditions_scope(&cmd->c, selected, sc->session->backend->limits->message_limit, &limited_uid);
	if (limited_uid != 0)
		cmd->limited_uid = limited_uid;
	return scope;
}

enum query_state search_command_step(struct search_command *sc, struct command *cmd)
{
	struct session *s = sc->session;
	enum query_state state;
	struct fault why;

	if (session_is_abandoned(s, cmd))
		return QUERY_FAILED;
	state = query_step(sc->query, &why);
	if (state == QUERY_FAILED) {
		(void)answer_fault(s, cmd, &why);
	} else if (state == QUERY_DONE) {
		cmd->missed += query_result(sc->query)->expunged;
	} else if (state != QUERY_MAILBOX_DONE && cmd->c.verb != IMAP_ESEARCH) { /* ESEARCH counts mailboxes */
		const struct query_progress progress = query_progress(sc->query);

		inprogress_tell(s, cmd, progress.done, progress.total);
	}
	return state;
}

enum cmd_step search_command_pause(enum query_state state)
{
	return state == QUERY_AGAIN ? CMD_WANT_TURN : state == QUERY_WAITS ? CMD_WANT_COMMIT : CMD_DONE;
}
