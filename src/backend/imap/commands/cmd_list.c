/* LIST (RFC 3501 section 6.3.8; RFC 5258, 6154, 5819, 8440, 9590): what is on this backend; a frontend answers for the
 * whole murder. Which rows there are is lister.h's. METADATA stands behind all rows, since there may be much of it: it
 * is told as the client takes it.
 *
 * The names in the user's scope (grants.h) are gone through, some milliseconds at a time and as the client takes the
 * rows: in each turn from the name behind the last one on, in a view of its own. A mailbox that is renamed meanwhile
 * may be told by both names, or neither. */
#include "answer.h"
#include "clock.h"
#include "dispatch.h"
#include "imap_writer.h"
#include "list_ranges.h"
#include "lister.h"
#include "metadata.h"
#include "status.h"
#include "view_find.h"

/* Mailboxes whose METADATA is to be told; in the command's arena. */
struct metadata_want {
	struct metadata_want *next;
	struct bytes internal, external;
};

struct metadata_wants {
	struct metadata_want *first, *last;
	bool is_begun; /* ROWS are the first's */
	struct metadata_rows rows;
};

/* The names in the order of the answer: the user's own first, INBOX at their head, then everything else. The
 * subscriptions are read before, and the lister's remaining rows come last. */
enum list_pass { PASS_SUBSCRIPTIONS, PASS_OWN, PASS_OTHERS, PASS_ALL, PASS_REST, PASS_OVER };

/* In the command's arena. */
struct listing {
	struct session *s;
	struct command *cmd;
	struct store_view *v; /* of this turn */
	const struct grants_scope *scope;
	struct lister lister;
	struct list_ranges ranges; /* that are still to be read */
	struct list_source source;
	struct special_uses uses;
	struct buffer out;
	struct metadata_wants *wants; /* NULL: none are asked for */
	struct buffer inbox;          /* of the user, internal */
	bool wants_deleted; /* those that are kept, too: an administrator asks for them by their first level */
	enum list_pass pass;
	struct buffer from; /* where the next turn goes on in this pass; empty: at its beginning */
};

static void free_listing(void *arg)
{
	struct listing *l = arg;

	lister_fini(&l->lister);
	special_uses_fini(&l->uses);
	buffer_fini(&l->out);
	buffer_fini(&l->inbox);
	buffer_fini(&l->from);
}

/* Whether the user may look up the mailbox ID, INTERNAL. */
static bool may_look_up(struct listing *l, struct bytes internal, mailbox_id_t id)
{
	struct mailbox m;

	if (store_view_mailbox_by_id(l->v, id, &m, NULL) != STORE_OK)
		return false;
	return (mailbox_is_mail(m.acl) && names_is_owner(&l->s->user.names, internal, bytes_of(l->s->identity.user))) ||
	       mail_may(&l->s->user, MAY_LIST, internal, m.acl);
}

static bool exists(void *arg, struct bytes internal)
{
	struct listing *l = arg;
	struct mailbox m;

	return store_view_mailbox(l->v, internal, &m, NULL) == STORE_OK && may_look_up(l, internal, m.id);
}

static bool is_selectable(void *arg, struct bytes internal)
{
	struct listing *l = arg;
	struct mailbox m;

	return store_view_mailbox(l->v, internal, &m, NULL) == STORE_OK &&
	       mail_may(&l->s->user, MAY_READ, internal, m.acl);
}

static bool has_children(void *arg, struct bytes internal)
{
	struct listing *l = arg;
	struct view_names it;
	struct bytes name;
	mailbox_id_t id;
	struct buffer prefix = { 0 };
	bool has = false;

	buffer_add(&prefix, internal);
	buffer_add_u8(&prefix, '.');
	store_view_names(l->v, buffer_bytes(&prefix), &it);
	it.scope = l->scope;
	while (!has && view_names_next(&it, &name, &id))
		has = may_look_up(l, name, id);
	view_names_end(&it);
	buffer_fini(&prefix);
	return has;
}

static void want_metadata(struct listing *l, struct bytes external, struct bytes internal)
{
	struct metadata_want *w = arena_zalloc(&l->cmd->arena, sizeof(*w));

	w->internal = arena_copy(&l->cmd->arena, internal);
	w->external = arena_copy(&l->cmd->arena, external);
	if (l->wants->last != NULL)
		l->wants->last->next = w;
	else
		l->wants->first = w;
	l->wants->last = w;
}

/* What goes with a row: rights and status. */
static void add_more(struct listing *l, struct bytes external, struct bytes internal)
{
	unsigned options = l->cmd->c.list_options;
	struct mailbox m;
	acl_rights_t rights;

	if (internal.n == 0 || (options & (LIST_RETURN_MYRIGHTS | LIST_RETURN_STATUS | LIST_RETURN_METADATA)) == 0 ||
	    store_view_mailbox(l->v, internal, &m, NULL) != STORE_OK)
		return;
	rights = mail_rights(&l->s->user, internal, m.acl);
	if ((options & LIST_RETURN_MYRIGHTS) != 0) {
		buffer_add_str(&l->out, "* MYRIGHTS ");
		imap_write_mailbox(&l->out, external, l->s->user.names.is_utf8);
		buffer_add_u8(&l->out, ' ');
		acl_rights_show(&l->out, l->s->backend->cfg, rights);
		buffer_add_str(&l->out, "\r\n");
	}
	if ((options & LIST_RETURN_STATUS) != 0 && access_grants(MAY_READ, rights))
		status_write(l->s, l->v, &m, external, l->cmd->c.status_items, NULL, &l->out);
	if (l->wants != NULL && access_grants(MAY_USE_METADATA, rights))
		want_metadata(l, external, internal);
}

static void row(void *arg, struct bytes row, struct bytes external, struct bytes internal)
{
	struct listing *l = arg;

	buffer_add(&l->out, row);
	add_more(l, external, internal);
	if (l->out.n > 32 * 1024) {
		session_write(l->s, buffer_bytes(&l->out));
		buffer_clear(&l->out);
	}
}

/* Whether NAME is one of those that this pass is for. */
static bool is_of_pass(const struct listing *l, struct bytes name)
{
	struct bytes inbox = buffer_bytes(&l->inbox);
	/* A prefix is not yet a level: user.fred is not above user.freddy. */
	bool is_own = names_is_in_tree(name, inbox);

	return l->pass == PASS_ALL || is_own == (l->pass == PASS_OWN);
}

static bool must_pause(const struct listing *l, uint64_t until)
{
	return clock_mono_ns() > until || session_is_full(l->s);
}

/* Continue the pass in the first range. False: there is more to come. */
static bool list_some(struct listing *l, uint64_t until)
{
	struct view_names it;
	struct bytes name, last = BYTES_NONE;
	mailbox_id_t id;
	bool has;

	if (l->pass == PASS_OWN)
		store_view_names_from(l->v, buffer_bytes(&l->inbox), buffer_bytes(&l->from), &it);
	else
		store_view_names_from(l->v, BYTES_NONE, list_ranges_start(&l->ranges, buffer_bytes(&l->from)), &it);
	it.scope = l->scope;
	while ((has = view_names_next(&it, &name, &id) && !list_ranges_is_beyond(&l->ranges, name))) {
		if (is_of_pass(l, name) && names_is_visible(&l->s->user.names, name) &&
		    (l->wants_deleted || !names_is_deleted(name, NULL, NULL)) && may_look_up(l, name, id))
			lister_name(&l->lister, name);
		last = name;
		if (must_pause(l, until))
			break;
	}
	buffer_clear(&l->from);
	if (has) { /* the first key behind it */
		buffer_add(&l->from, last);
		buffer_add_u8(&l->from, '\0');
	}
	view_names_end(&it);
	return !has;
}

static enum list_pass next_pass(const struct listing *l)
{
	if (l->pass == PASS_SUBSCRIPTIONS && lister_wants_names(&l->lister))
		return l->s->identity.is_admin ? PASS_ALL : PASS_OWN;
	/* Others' mailboxes are of no special use to him. */
	if (l->pass == PASS_OWN && (l->cmd->c.list_options & LIST_SELECT_SPECIAL_USE) == 0)
		return PASS_OTHERS;
	return l->pass == PASS_REST ? PASS_OVER : PASS_REST;
}

/* False: there are more. */
static bool take_subscriptions(struct listing *l, uint64_t until)
{
	struct view_subscriptions it;
	struct bytes internal;
	bool has_more, is_over = false;

	store_view_subscriptions_from(l->v, bytes_of(l->s->identity.user), buffer_bytes(&l->from), &it);
	while ((has_more = view_subscriptions_next(&it, &internal)) && !is_over) {
		if (mail_is_mail_name(l->v, internal))
			lister_subscription(&l->lister, internal);
		is_over = clock_mono_ns() > until;
	}
	buffer_clear(&l->from);
	if (has_more)
		buffer_add(&l->from, internal);
	view_subscriptions_end(&it);
	return !has_more;
}

/* False: the pass is not complete. */
static bool run_pass(struct listing *l, uint64_t until)
{
	if (l->pass == PASS_SUBSCRIPTIONS)
		return !lister_wants_subscriptions(&l->lister) || take_subscriptions(l, until);
	while (l->pass == PASS_ALL && l->ranges.count > 1) {
		if (!list_some(l, until))
			return false;
		list_ranges_drop_first(&l->ranges);
		if (must_pause(l, until))
			return false;
	}
	if (l->pass != PASS_REST)
		return list_some(l, until);
	while (!lister_finish_step(&l->lister)) {
		if (must_pause(l, until))
			return false;
	}
	return true;
}

/* More of the next mailbox's entries. One that is gone meanwhile has none. */
static void tell_some(struct session *s, struct command *cmd, struct store_view *v, struct metadata_wants *w,
                      struct buffer *out)
{
	const struct metadata_want *want = w->first;
	struct mailbox m;

	if (!w->is_begun) {
		w->is_begun = store_view_mailbox(v, want->internal, &m, NULL) == STORE_OK;
		if (w->is_begun)
			metadata_collect(s, v, &cmd->arena, m.id, want->internal, want->external, cmd->c.metadata,
			                 &w->rows);
	}
	if (!w->is_begun || metadata_write(s, v, &w->rows, out)) {
		w->is_begun = false;
		w->first = want->next;
	}
}

static enum cmd_step tell_metadata(struct session *s, struct command *cmd)
{
	const uint64_t until = clock_mono_ns() + loop_slice_ns();
	struct metadata_wants *w = cmd->state;
	struct buffer out = { 0 };
	struct store_view *v;

	if (session_is_full(s))
		return CMD_WANT_OUTPUT;
	v = session_view(s, cmd);
	if (v == NULL)
		return CMD_DONE;
	while (w->first != NULL && !session_is_full(s)) {
		tell_some(s, cmd, v, w, &out);
		session_write(s, buffer_bytes(&out));
		buffer_clear(&out);
		if (clock_mono_ns() > until)
			break;
	}
	store_view_close(&v);
	buffer_fini(&out);
	if (w->first != NULL)
		return session_is_full(s) ? CMD_WANT_OUTPUT : CMD_WANT_TURN;
	return answer_ok(cmd, "done");
}

static enum cmd_step go_on(struct session *s, struct command *cmd)
{
	struct listing *l = cmd->state;
	uint64_t until = clock_mono_ns() + loop_slice_ns();

	if (session_is_abandoned(s, cmd) || (l->v = session_view(s, cmd)) == NULL)
		return CMD_DONE;
	while (l->pass != PASS_OVER && run_pass(l, until))
		l->pass = next_pass(l);
	store_view_close(&l->v);
	session_write(s, buffer_bytes(&l->out));
	buffer_clear(&l->out);
	if (l->pass != PASS_OVER)
		return session_is_full(s) ? CMD_WANT_OUTPUT : CMD_WANT_TURN;
	if (l->wants == NULL || l->wants->first == NULL)
		return answer_ok(cmd, "done");
	cmd->state = l->wants;
	cmd->resume = tell_metadata;
	return tell_metadata(s, cmd);
}

enum cmd_step cmd_list(struct session *s, struct command *cmd)
{
	struct listing *l;
	struct buffer line = { 0 };

	if (lister_wants_separator(&cmd->c)) {
		buffer_addf(&line, "* %s (\\Noselect) \"%c\" \"\"\r\n", lister_response_name(&cmd->c),
		            s->user.names.sep);
		session_send(s, &line);
		return answer_ok(cmd, "done");
	}
	l = arena_zalloc(&cmd->arena, sizeof(*l));
	l->s = s;
	l->cmd = cmd;
	l->v = session_view(s, cmd);
	if (l->v == NULL)
		return CMD_DONE;
	if ((cmd->c.list_options & LIST_RETURN_METADATA) != 0)
		l->wants = arena_zalloc(&cmd->arena, sizeof(*l->wants));
	l->scope = store_view_scope(l->v, &s->user.names, &cmd->arena);
	mail_special_uses(&s->user.names, l->v, &l->uses);
	l->source = (struct list_source){
		l, exists, has_children, is_selectable, row, &l->uses, imap_is_like_cyrus(s->backend->cfg, s->features)
	};
	lister_init(&l->lister, &s->user.names, &cmd->c, &l->source);
	l->ranges = list_ranges_of(&l->lister, store_view_find_domains, l->v, &cmd->arena);
	for (size_t i = 0; i < cmd->c.pattern_count; i++)
		l->wants_deleted = l->wants_deleted || bytes_starts(lister_prefix(&l->lister, i), BYTES_LIT("DELETED"));
	arena_on_free(&cmd->arena, free_listing, l);
	names_inbox(&s->user.names, bytes_of(s->identity.user), &l->inbox);
	store_view_close(&l->v);
	l->pass = PASS_SUBSCRIPTIONS;
	cmd->state = l;
	cmd->resume = go_on;
	return go_on(s, cmd);
}
