/* mail_access.c - rights come from the ACL as it is now (RFC 4314), and from the groups that are known now. */
#include "mail_access.h"

acl_rights_t mail_rights(const struct mail_user *u, struct bytes name, struct bytes acl)
{
	if (u->names.user.n == 0 && !u->names.is_admin)
		return acl_effective(acl, BYTES_LIT("anyone"), false);
	return names_rights(&u->names, name, acl);
}

bool mail_may(const struct mail_user *u, enum mailbox_action action, struct bytes name, struct bytes acl)
{
	return access_grants(action, mail_rights(u, name, acl));
}

bool mail_allows(enum mailbox_action action, acl_rights_t rights, struct mail_error *e)
{
	const enum access_verdict verdict = access_decide(action, rights);
	const enum mail_code hidden = action == MAY_INSERT ? MAIL_NO_TARGET : MAIL_NO_MAILBOX;

	return verdict == ACCESS_ALLOWED ||
	       mail_fail(e, verdict == ACCESS_DENIED ? MAIL_DENIED : hidden, "%s", access_refusal(action, verdict));
}

bool mail_knows_groups(const struct mail_user *u)
{
	const struct acl_groups *groups = u->server->names.groups;
	struct buffer login = { 0 };
	const bool knows = groups == NULL || groups->are_known == NULL ||
	                   groups->are_known(groups->arg, names_decode_user(u->names.user, &login));

	buffer_fini(&login);
	return knows;
}

bool mail_depends_on_groups(const struct mail_user *u, struct bytes name, struct bytes acl)
{
	const struct names *n = &u->names;
	const struct acl_user alone = { n->user, n->config, NULL };

	return n->user.n > 0 && !bytes_equal_str(n->user, "anyone") &&
	       acl_depends_on_groups(acl, &alone, names_is_owner(n, name, n->user));
}

bool mail_rights_can_lapse(const struct mail_user *u, struct bytes name, struct bytes acl)
{
	/* A domain's administrator loses the mailboxes of a user who is appointed too. */
	return u->names.is_domain_admin || mail_depends_on_groups(u, name, acl);
}

static bool awaits_groups(const struct mail_user *u, struct bytes name, struct bytes acl)
{
	return u->is_absent && mail_depends_on_groups(u, name, acl) && !mail_knows_groups(u);
}

bool mail_check(const struct mail_user *u, enum mailbox_action action, struct bytes name, struct bytes acl,
                acl_rights_t *rights_r, struct mail_error *e)
{
	const bool awaits = awaits_groups(u, name, acl); /* first, because the groups may arrive at any moment */

	*rights_r = mail_rights(u, name, acl);
	if (awaits)
		return mail_fail(e, MAIL_GROUPS_UNKNOWN, "the user's groups are not known yet");
	return mail_allows(action, *rights_r, e);
}

bool mail_find(const struct mail_user *u, struct store_view *v, struct bytes name, enum mailbox_action action,
               struct mailbox *m_r, acl_rights_t *rights_r, struct mail_error *e)
{
	struct fault why;
	const enum store_result result = store_view_mailbox(v, name, m_r, &why);

	*rights_r = 0;
	if (result == STORE_FAILED)
		return mail_fail_with(e, &why);
	return result == STORE_OK ? mail_check(u, action, name, m_r->acl, rights_r, e) : mail_allows(action, 0, e);
}

enum store_result mail_find_inbox(const struct mail_user *u, struct store_view *v, struct mailbox *m_r,
                                  struct fault *why)
{
	struct buffer inbox = { 0 };
	enum store_result result = STORE_NO_MAILBOX;

	names_inbox(&u->names, u->names.user, &inbox);
	if (inbox.n <= NAMES_MAX)
		result = store_view_mailbox(v, buffer_bytes(&inbox), m_r, why);
	buffer_fini(&inbox);
	return result;
}

bool mail_is_mail_name(struct store_view *v, struct bytes name)
{
	struct mailbox m;

	for (; name.n > 0; name = names_above(name)) {
		if (store_view_mailbox(v, name, &m, NULL) == STORE_OK)
			return mailbox_is_mail(m.acl);
	}
	return true;
}

struct mail_handle mail_handle_of(const struct mail_user *u, const struct mailbox *m)
{
	return (struct mail_handle){ m->id, mail_rights(u, m->name, m->acl), mail_reader(u, m->name) };
}
