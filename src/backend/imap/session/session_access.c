/* session_access.c - names and mailboxes as a session's user may have them: by the ACL of now (RFC 4314). */
#include "answer.h"
#include "imap_refusal.h"
#include "selected.h"

bool session_name(struct session *s, struct command *cmd, struct bytes name, struct bytes *internal_r)
{
	struct buffer to = { 0 };
	struct fault why;
	bool ok = names_to_internal(&s->user.names, name, &to, &why);

	if (ok)
		*internal_r = arena_copy(&cmd->arena, buffer_bytes(&to));
	else
		(void)answer_no(cmd, "CANNOT", arena_printf(&cmd->arena, IMAP_INVALID_NAME "%s", why.what));
	buffer_fini(&to);
	return ok;
}

bool session_two_names(struct session *s, struct command *cmd, struct bytes *from_r, struct bytes *to_r)
{
	const struct names_source *source = s->user.names.source;
	bool ok = session_name(s, cmd, cmd->c.mailbox, from_r) && session_name(s, cmd, cmd->c.target, to_r);

	/* user/fred leads to what is stored as user.Fred, and is the name that it shall have. */
	if (ok && bytes_equal(*from_r, *to_r)) {
		s->user.names.source = NULL;
		ok = session_name(s, cmd, cmd->c.target, to_r);
		s->user.names.source = source;
	}
	return ok;
}

struct store_view *session_view(struct session *s, struct command *cmd)
{
	struct fault why;
	struct store_view *v = mail_view(&s->user, &why);

	if (v == NULL)
		(void)answer_fault(s, cmd, &why);
	return v;
}

bool session_allows(struct session *s, struct command *cmd, enum mailbox_action action, acl_rights_t rights)
{
	struct mail_error e;

	return mail_allows(action, rights, &e) || answer_refused(s, cmd, &e);
}

bool session_mailbox(struct session *s, struct command *cmd, struct store_view *v, struct bytes internal,
                     enum mailbox_action action, struct mailbox *m_r, acl_rights_t *rights_r)
{
	struct mail_error e;

	return mail_find(&s->user, v, internal, action, m_r, rights_r, &e) || answer_refused(s, cmd, &e);
}

bool session_has_new_rights(const struct session *s)
{
	struct store_view *v;
	struct mailbox m;

	if (s->state != SESSION_SELECTED)
		return false;
	/* No event reports a change of groups. Groups that have become unknown revoke nothing. */
	if (!s->selected->has_new_rights && s->selected->rights_can_lapse &&
	    (!s->selected->knew_groups || mail_knows_groups(&s->user))) {
		v = backend_view(s->backend, NULL);
		s->selected->has_new_rights = v != NULL && selected_mailbox(s->selected, v, &m, NULL) == STORE_OK &&
		                              mail_rights(&s->user, m.name, m.acl) != s->selected->rights;
		store_view_close(&v);
	}
	return s->selected->has_new_rights;
}

void session_take_rights(struct session *s)
{
	struct mailbox m;
	acl_rights_t rights;
	struct store_view *v = backend_view(s->backend, NULL);

	s->selected->has_new_rights = false;
	if (v != NULL && selected_mailbox(s->selected, v, &m, NULL) == STORE_OK) {
		rights = mail_rights(&s->user, m.name, m.acl);
		s->selected->reader = mail_reader(&s->user, m.name);
		s->selected->rights_can_lapse = mail_rights_can_lapse(&s->user, m.name, m.acl);
		s->selected->knew_groups = s->selected->rights_can_lapse && mail_knows_groups(&s->user);
		if (!access_grants(MAY_READ, rights))
			session_bye(s, "you may not read the mailbox any more");
		else if (selected_take_rights(s->selected, rights))
			selected_write_flags(s, v, &m);
	}
	store_view_close(&v);
}

/* Cyrus ignores the numbers beyond the last message. */
static void drop_excess_numbers(struct seqset *set, uint32_t last)
{
	seqset_resolve(set, last);
	while (set->count > 0 && set->ranges[set->count - 1].first > last)
		set->count--;
	if (set->count > 0 && set->ranges[set->count - 1].last > last)
		set->ranges[set->count - 1].last = last;
}

bool session_messages(struct session *s, struct command *cmd, uint32_t **index_r, size_t *count_r)
{
	struct seqset *set = &cmd->c.set;

	if (!cmd->c.is_uid && !set->is_saved && imap_is_like_cyrus(s->backend->cfg, s->features)) {
		if (s->selected->count > 0)
			drop_excess_numbers(set, (uint32_t)s->selected->count);
		if (s->selected->count == 0 || set->count == 0) {
			(void)answer_no(cmd, NULL, "No matching messages");
			return false;
		}
	}
	if (selected_resolve(s->selected, set, cmd->c.is_uid, &cmd->arena, index_r, count_r))
		return true;
	(void)answer_bad(cmd, "no message of that number");
	return false;
}
