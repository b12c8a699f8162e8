/* session_moved.c - commands that name a mailbox which has moved to another server. They are answered as by a former
 * master, so that a frontend whose list is behind sends them there and does not pass on an incomplete result. */
#include "answer.h"
#include "holds.h"
#include "domain.h"
#include "imap_url.h"
#include "login_admins.h"
#include "move_gate.h"
#include "move_source.h"
#include "policy.h"
#include "session_private.h"

static bool has_name_moved(struct session *s, const struct names *n, struct bytes name)
{
	struct buffer internal = { 0 };
	const bool has = name.n > 0 && names_to_internal(n, name, &internal, NULL) &&
	                 move_gate_has_moved(s->backend, buffer_bytes(&internal));

	buffer_fini(&internal);
	return has;
}

static bool has_inbox_moved(struct session *s)
{
	struct buffer internal = { 0 };
	bool has;

	names_inbox(&s->user.names, bytes_of(s->identity.user), &internal);
	has = move_gate_has_moved(s->backend, buffer_bytes(&internal));
	buffer_fini(&internal);
	return has;
}

static bool has_filter_moved(struct session *s, const struct mailbox_filter *f)
{
	bool has = (f->kind == FILTER_INBOXES || f->kind == FILTER_PERSONAL || f->kind == FILTER_SUBSCRIBED) &&
	           has_inbox_moved(s);

	for (size_t i = 0; i < f->name_count && !has; i++)
		has = has_name_moved(s, &s->user.names, f->names[i]);
	return has;
}

static bool has_url_moved(struct session *s, const struct command *cmd, struct bytes text)
{
	struct backend *b = s->backend;
	struct names names = s->user.names;
	struct buffer owner = { 0 };
	struct arena a = { 0 };
	struct imap_url u;
	struct fault why;
	bool has = false;

	if (imap_url_parse(text, &b->limits->command, &a, &u, &why)) {
		/* An authorized URL names the mailbox as its owner does. */
		if (cmd->c.verb == IMAP_URLFETCH && u.access != URL_ACCESS_NONE && u.user.p != NULL) {
			names_stored_user(&s->user.names, u.user, &owner);
			names = mail_names(&b->mail, buffer_bytes(&owner), auth_is_admin(b->cfg, u.user));
			domain_allow_admin(&names, login_may_act_as);
			if (s->user.names.keeps_user_names)
				names_keep_user_names(&names);
		}
		names.is_utf8 = true;
		has = has_name_moved(s, &names, u.mailbox) || holds_user(b, names.user);
	}
	buffer_fini(&owner);
	arena_fini(&a);
	return has;
}

static bool has_part_moved(struct session *s, const struct command *cmd, const struct append_message *m)
{
	bool has = false;

	for (size_t i = 0; i < m->part_count && !has; i++)
		has = m->parts[i].is_url && has_url_moved(s, cmd, m->parts[i].bytes);
	return has;
}

bool session_names_moved(struct session *s, const struct command *cmd)
{
	const struct imap_command *c = &cmd->c;
	bool has = false;

	if (move_gate_is_idle(s->backend->move_gate))
		return false;
	if (c->verb != IMAP_LOGOUT && holds_user(s->backend, s->user.names.user))
		return true;
	switch (c->verb) {
	case IMAP_SUBSCRIBE:
	case IMAP_UNSUBSCRIBE:
		return false;
	case IMAP_LIST: /* a frontend asks for the special uses of the user's own mailboxes */
		return s->identity.is_proxy && (c->list_options & LIST_SELECT_SPECIAL_USE) != 0 && has_inbox_moved(s);
	case IMAP_XFOLLOW:
		return c->word_count > 2 && has_inbox_moved(s);
	case IMAP_LSUB: /* subscriptions move with the INBOX */
		return has_inbox_moved(s);
	case IMAP_ESEARCH:
		for (size_t i = 0; i < c->filter_count && !has; i++)
			has = has_filter_moved(s, &c->filters[i]);
		return has;
	case IMAP_GENURLAUTH: /* each URL is followed by a mechanism */
	case IMAP_URLFETCH:
		for (size_t i = 0; i < c->word_count && !has; i += c->verb == IMAP_GENURLAUTH ? 2 : 1)
			has = has_url_moved(s, cmd, c->words[i]);
		return has;
	default:
		for (size_t i = 0; i < c->message_count && !has; i++)
			has = has_part_moved(s, cmd, &c->messages[i]);
		return has || has_name_moved(s, &s->user.names, c->mailbox) ||
		       has_name_moved(s, &s->user.names, c->target);
	}
}

static bool is_new_name_elsewhere(struct session *s, struct bytes name)
{
	struct buffer internal = { 0 };
	const bool is_elsewhere = names_to_internal(&s->user.names, name, &internal, NULL) &&
	                          move_source_check_name(s->backend->move_source, buffer_bytes(&internal));

	buffer_fini(&internal);
	return is_elsewhere;
}

/* A frontend sends a RENAME to the server of the old name, so repeating it would not help if only the new name is in a
 * tree that has moved. */
enum cmd_step session_answer_moved(struct session *s, struct command *cmd)
{
	const struct imap_command *c = &cmd->c;

	if (c->verb == IMAP_CREATE)
		(void)is_new_name_elsewhere(s, c->mailbox);
	if (c->verb == IMAP_RENAME && !has_name_moved(s, &s->user.names, c->mailbox) &&
	    is_new_name_elsewhere(s, c->target))
		return answer_later(
			cmd, CAUSE_MOVING, "INUSE",
			"the mailbox above the new name has just moved to another server: try again in a minute");
	cmd->is_quiet = true;
	(void)answer_store_result(s, cmd, STORE_NOT_MASTER);
	return answer_cause(cmd, CAUSE_MOVING);
}
