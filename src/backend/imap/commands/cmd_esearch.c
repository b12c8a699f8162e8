/* ESEARCH (RFC 7377): one search in several mailboxes, one after the other, each as if it were selected for reading;
 * with an answer for each that has something to tell. Which ones is found out at the beginning, from one snapshot; one
 * that goes before its turn comes has no answer.
 *
 * Of the selected mailbox, named as "selected", it is the session's own UID list that is searched. */
#include <stdlib.h>

#include "alloc.h"
#include "answer.h"
#include "selected.h"
#include "context.h"
#include "dispatch.h"
#include "inprogress.h"
#include "limit.h"
#include "mailbox_filter.h"
#include "map.h"
#include "search_answer.h"

struct esearch {
	struct search_command search;    /* first: it is the ARG of enter_mailbox() */
	struct query_mailbox *mailboxes; /* owned; only the selected mailbox has its rights set */
	size_t count, cap;
	size_t reported;   /* the number of finished mailboxes in the last progress report */
	struct map known;  /* ids, as keys */
	uint64_t messages; /* in all of them, as they were at the beginning */
	bool is_over;      /* there are more than may be searched */

	/* The current mailbox. */
	struct selected *opened; /* owned; NULL: it is the selected one */
	struct buffer name;      /* external */
	struct search_answer answer;
};

static void free_esearch(void *arg)
{
	struct esearch *e = arg;

	selected_free(&e->opened);
	buffer_fini(&e->name);
	map_fini(&e->known);
	free(e->mailboxes);
}

static void add(struct session *s, struct esearch *e, const struct mailbox *m)
{
	mailbox_id_t id = m == NULL ? s->selected->id : m->id;

	if (map_get_u64(&e->known, id) != NULL)
		return;
	if (e->count >= s->backend->limits->max_search_mailboxes) {
		e->is_over = true;
		return;
	}
	(void)map_put_u64(&e->known, id, e);
	e->mailboxes = must_grow(e->mailboxes, e->count, &e->cap, sizeof(*e->mailboxes));
	e->mailboxes[e->count++] = (struct query_mailbox){ id, m == NULL ? s->selected->rights : 0 };
	e->messages += m == NULL ? s->selected->count : m->exists;
}

/* Whether the user may search M; one that he did not name must be in his list, too (RFC 7377 section 2.2). */
static bool may_search(struct session *s, const struct mailbox *m, bool is_named)
{
	return mail_may(&s->user, is_named ? MAY_READ : MAY_LIST_AND_READ, m->name, m->acl) &&
	       names_is_visible(&s->user.names, m->name);
}

struct collecting {
	struct session *s;
	struct esearch *e;
	struct store_view *v;
	const struct grants_scope *scope;
	const struct mailbox_filter *filter;
};

static void add_by_name(const struct collecting *c, struct bytes internal, bool is_named)
{
	struct mailbox m;

	if (store_view_mailbox(c->v, internal, &m, NULL) == STORE_OK && may_search(c->s, &m, is_named))
		add(c->s, c->e, &m);
}

static void add_prefix(void *arg, struct bytes prefix)
{
	const struct collecting *c = arg;
	struct view_names it;
	struct bytes name;
	mailbox_id_t id;

	if (c->filter->kind == FILTER_MAILBOXES) {
		add_by_name(c, prefix, true);
		return;
	}
	store_view_names(c->v, prefix, &it);
	it.scope = c->scope;
	while (!c->e->is_over && view_names_next(&it, &name, &id)) {
		if (mailbox_filter_has(c->filter, &c->s->user.names, name))
			add_by_name(c, name, false);
	}
	view_names_end(&it);
}

static void collect(struct session *s, struct command *cmd, struct esearch *e, struct store_view *v)
{
	struct collecting c = { s, e, v, store_view_scope(v, &s->user.names, &cmd->arena), NULL };
	struct mailbox_filters filters;
	struct view_subscriptions it;
	struct bytes name;

	if (cmd->c.filter_count == 0)
		add(s, e, NULL);
	for (size_t i = 0; i < cmd->c.filter_count; i++)
		mailbox_filter_resolve(&cmd->c.filters[i], &s->user.names, &cmd->arena);
	mailbox_filter_unite(&cmd->c, &s->user.names, &cmd->arena, &filters);
	for (size_t i = 0; i < filters.count; i++) {
		const struct mailbox_filter *f = c.filter = &filters.at[i];

		if (f->kind == FILTER_SELECTED)
			add(s, e, NULL);
		mailbox_filter_each_prefix(f, &s->user.names, add_prefix, &c);
		if (f->kind != FILTER_SUBSCRIBED)
			continue;
		store_view_subscriptions(v, bytes_of(s->identity.user), &it);
		while (!e->is_over && view_subscriptions_next(&it, &name))
			add_by_name(&c, name, false);
		view_subscriptions_end(&it);
	}
}

/* query_scope_fn. Message numbers and \Recent need a selected mailbox, so another one is opened as by EXAMINE. */
static enum store_result enter_mailbox(void *arg, size_t index, struct store_view *v, const struct mailbox *m,
                                       struct query_scope *scope_r, struct fault *why)
{
	struct esearch *e = arg;
	struct session *s = e->search.session;
	uint32_t unseen;

	selected_free(&e->opened);
	if (e->mailboxes[index].rights == 0) {
		if (selected_open(s, v, m, mail_rights(&s->user, m->name, m->acl), true, &e->opened, &unseen, why) !=
		    STORE_OK)
			return STORE_FAILED;
	} else if (selected_was_deleted_since(s->selected, m)) {
		return STORE_NO_MAILBOX;
	}
	buffer_clear(&e->name);
	names_to_external(&s->user.names, m->name, &e->name);
	*scope_r = search_command_enter(&e->search, s->cmd, e->opened == NULL ? s->selected : e->opened);
	return STORE_OK;
}

static enum cmd_step search(struct session *s, struct command *cmd);

static void report_progress(struct session *s, struct command *cmd)
{
	struct esearch *e = cmd->state;
	const size_t done = query_progress(e->search.query).mailboxes_done;

	if (done > e->reported)
		inprogress_tell(s, cmd, done, e->count);
	e->reported = done;
}

static enum cmd_step next(struct session *s, struct command *cmd)
{
	report_progress(s, cmd);
	cmd->resume = search;
	return CMD_WANT_TURN;
}

static enum cmd_step tell(struct session *s, struct command *cmd)
{
	struct esearch *e = cmd->state;
	enum cmd_step step;

	cmd->resume = tell;
	step = search_answer_tell(s, cmd, &e->answer);
	return step == CMD_DONE ? next(s, cmd) : step;
}

static enum cmd_step search(struct session *s, struct command *cmd)
{
	struct esearch *e = cmd->state;
	const enum query_state state = search_command_step(&e->search, cmd);
	const struct query_result *found = query_result(e->search.query);

	if (state == QUERY_DONE)
		return answer_ok(cmd, "done");
	if (state == QUERY_AGAIN)
		return next(s, cmd);
	if (state != QUERY_MAILBOX_DONE)
		return search_command_pause(state);
	if (e->opened == NULL && (cmd->c.return_options & SEARCH_RETURN_SAVE) != 0)
		search_answer_save(s, cmd, found);
	if (e->opened == NULL)
		context_add(s, cmd, found);
	if (found->count == 0 || cmd->c.return_options == SEARCH_RETURN_SAVE)
		return next(s, cmd);
	e->answer.mailbox = buffer_bytes(&e->name);
	search_answer_begin(s, cmd, &e->answer, &e->search, "SEARCH");
	return tell(s, cmd);
}

enum cmd_step cmd_esearch(struct session *s, struct command *cmd)
{
	struct esearch *e = arena_zalloc(&cmd->arena, sizeof(*e));
	struct store_view *v;
	bool only_selected = true, has_selected = cmd->c.filter_count == 0;

	for (size_t i = 0; i < cmd->c.filter_count; i++) {
		has_selected = has_selected || cmd->c.filters[i].kind == FILTER_SELECTED;
		only_selected = only_selected && cmd->c.filters[i].kind == FILTER_SELECTED;
	}
	if (has_selected && s->selected == NULL)
		return answer_bad(cmd, "no mailbox is selected");
	if (!only_selected && (cmd->c.return_options & SEARCH_RETURN_SAVE) != 0)
		return answer_bad(cmd, "only what is found in the selected mailbox can be saved");
	if ((cmd->c.return_options & SEARCH_RETURN_UPDATE) != 0 && s->selected == NULL && !s->identity.is_proxy)
		return answer_bad(cmd, "only of the selected mailbox are results kept up to date");
	if ((s->features & IMAP_F_UTF8) != 0 && cmd->c.charset.n > 0)
		return answer_bad(cmd, "no CHARSET once UTF8=ACCEPT is enabled");
	if (!only_selected && imap_command_has_condition(&cmd->c, CONDITION_SAVED))
		return answer_no(cmd, "CANNOT", "\"$\" is of the selected mailbox");
	if (has_selected && !context_check(s, cmd))
		return CMD_DONE;
	if ((v = session_view(s, cmd)) == NULL)
		return CMD_DONE;
	cmd->state = e;
	arena_on_free(&cmd->arena, free_esearch, e);
	collect(s, cmd, e, v);
	store_view_close(&v);
	if (e->is_over) {
		atomic_fetch_add(&s->backend->counters.limits_hit, 1);
		return answer_no(cmd, "LIMIT", "too many mailboxes");
	}
	if (!only_selected && s->backend->limits->message_limit > 0 && e->messages > s->backend->limits->message_limit)
		return limit_refuse(s, cmd);
	if (e->count == 0)
		return answer_ok(cmd, "no such mailboxes");
	if (!search_command_begin_each(s, cmd, &e->search, e->mailboxes, e->count, enter_mailbox))
		return CMD_DONE;
	cmd->resume = search;
	return search(s, cmd);
}
