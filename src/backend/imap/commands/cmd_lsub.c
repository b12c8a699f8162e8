/* LSUB (RFC 3501 section 6.3.9): the user's subscriptions, whether there are such mailboxes or not. They are read in
 * steps, each from its own snapshot, and as fast as the client takes the rows. */
#include "answer.h"
#include "clock.h"
#include "dispatch.h"
#include "imap_writer.h"
#include "list_pattern.h"

/* In the command's arena. */
struct listing {
	struct session *s;
	struct command *cmd;
	struct store_view *v; /* of this step */
	struct map told;      /* levels that were told, external names */
	struct buffer from;   /* the subscription at which the next step begins */
	struct buffer external, out;
};

static void free_listing(void *arg)
{
	struct listing *l = arg;

	map_fini(&l->told);
	buffer_fini(&l->from);
	buffer_fini(&l->external);
	buffer_fini(&l->out);
}

static void write_row(struct listing *l, const char *attributes, struct bytes external)
{
	buffer_addf(&l->out, "* LSUB (%s) \"%c\" ", attributes, l->s->user.names.sep);
	imap_write_mailbox(&l->out, external, l->s->user.names.is_utf8);
	buffer_add_str(&l->out, "\r\n");
	if (l->out.n > 32 * 1024) {
		session_write(l->s, buffer_bytes(&l->out));
		buffer_clear(&l->out);
	}
}

static bool is_subscribed(struct listing *l, struct bytes external)
{
	struct buffer internal = { 0 };
	bool is = names_to_internal(&l->s->user.names, external, &internal, NULL) &&
	          store_view_is_subscribed(l->v, bytes_of(l->s->identity.user), buffer_bytes(&internal));

	buffer_fini(&internal);
	return is;
}

static bool has_subscription_below(struct listing *l, struct bytes internal)
{
	struct view_subscriptions it;
	struct buffer prefix = { 0 };
	struct bytes next;
	bool has;

	names_parent_of_children(&l->s->user.names, internal, &prefix);
	buffer_add_u8(&prefix, '.');
	store_view_subscriptions_from(l->v, bytes_of(l->s->identity.user), buffer_bytes(&prefix), &it);
	has = view_subscriptions_next(&it, &next) && bytes_starts(next, buffer_bytes(&prefix));
	view_subscriptions_end(&it);
	buffer_fini(&prefix);
	return has;
}

/* With "%" a level above is told for what is below it and does not match itself, once, unless it is subscribed itself.
 */
static void list_subscription(struct listing *l, struct bytes internal, struct bytes external)
{
	const bool is_like_cyrus = imap_is_like_cyrus(l->s->backend->cfg, l->s->features);
	const struct imap_command *c = &l->cmd->c;
	struct list_matches matches;
	size_t n = 0;

	list_match_all(c->mailbox, c->patterns, c->pattern_count, external, l->s->user.names.sep, &matches);
	if (list_matches_has(&matches, external.n)) {
		write_row(l, is_like_cyrus && has_subscription_below(l, internal) ? "\\HasChildren" : "", external);
		return;
	}
	while (list_matches_parent(&matches, external, l->s->user.names.sep, &n)) {
		struct bytes parent = bytes_sub(external, 0, n);

		if (map_put(&l->told, parent, l) == NULL && !is_subscribed(l, parent))
			write_row(l, is_like_cyrus ? "\\Noselect \\HasChildren" : "\\Noselect", parent);
	}
}

static enum cmd_step lsub_step(struct session *s, struct command *cmd)
{
	const uint64_t until = clock_mono_ns() + loop_slice_ns();
	struct listing *l = cmd->state;
	struct view_subscriptions it;
	struct bytes internal;
	bool has_more, is_over = false;

	if (session_is_abandoned(s, cmd) || (l->v = session_view(s, cmd)) == NULL)
		return CMD_DONE;
	store_view_subscriptions_from(l->v, bytes_of(s->identity.user), buffer_bytes(&l->from), &it);
	while ((has_more = view_subscriptions_next(&it, &internal)) && !is_over) {
		buffer_clear(&l->external);
		names_to_external(&s->user.names, internal, &l->external);
		if (names_is_visible(&s->user.names, internal) && mail_is_mail_name(l->v, internal))
			list_subscription(l, internal, buffer_bytes(&l->external));
		is_over = clock_mono_ns() > until || session_is_full(s);
	}
	buffer_clear(&l->from);
	if (has_more)
		buffer_add(&l->from, internal);
	view_subscriptions_end(&it);
	store_view_close(&l->v);
	session_write(s, buffer_bytes(&l->out));
	buffer_clear(&l->out);
	if (has_more)
		return session_is_full(s) ? CMD_WANT_OUTPUT : CMD_WANT_TURN;
	return answer_ok(cmd, "done");
}

enum cmd_step cmd_lsub(struct session *s, struct command *cmd)
{
	struct listing *l = arena_zalloc(&cmd->arena, sizeof(*l));

	l->s = s;
	l->cmd = cmd;
	arena_on_free(&cmd->arena, free_listing, l);
	cmd->state = l;
	cmd->resume = lsub_step;
	return lsub_step(s, cmd);
}
