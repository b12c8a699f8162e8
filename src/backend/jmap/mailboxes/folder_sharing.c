/* folder_sharing.c - the rights of a Mailbox. */
#include "folder_sharing.h"

#include "folder_label.h"
#include "folder_steps.h"

const struct share_right mailbox_share_rights[] = {
	{ "mayReadItems", ACL_LOOKUP | ACL_READ, 0 },
	{ "mayAddItems", ACL_INSERT, 0 },
	{ "mayRemoveItems", ACL_DELETE | ACL_EXPUNGE, 0 },
	{ "maySetSeen", ACL_SEEN, 0 },
	{ "maySetKeywords", ACL_WRITE, 0 },
	{ "mayCreateChild", ACL_CREATE, 0 },
	{ "mayRename", ACL_DELETE_MAILBOX, 0 },
	{ "mayDelete", ACL_DELETE_MAILBOX, 0 },
	{ "maySubmit", ACL_POST, 0 },
	{ "mayShare", ACL_ADMIN, 0 },
	{ NULL, 0, 0 },
};

json_t *folder_rights_json(acl_rights_t rights)
{
	return share_rights_json(mailbox_share_rights, rights);
}

json_t *folder_sharees(const struct folder_tree *t, struct bytes acl)
{
	return share_with_json(&(struct share_scope){ .rights = mailbox_share_rights, .owner = &t->owner }, acl);
}

/* As with SETACL, the right to administer is enough to give any other. */
bool sharing_plan_make(struct call *c, struct folder_tree *t, const struct folder *f, json_t *before, json_t *after,
                       struct sharing_plan *p)
{
	const struct share_scope scope = { mailbox_share_rights, "mailbox", &t->owner,
		                           mail_may(&c->task.user, MAY_ADMINISTER, f->name, f->acl) ? ACL_ALL : 0,
		                           &t->scratch };

	return share_with_plan(c, &scope, f->acl, before, after, p);
}

static acl_rights_t rights_of_sharee(const struct call *c, struct bytes user, struct bytes name, struct bytes acl)
{
	const struct mail_user u = mail_user_of(c->task.user.server, NULL, user, false);
	const acl_rights_t rights = mail_rights(&u, name, acl);

	if (!access_grants(MAY_LIST, rights))
		return 0;
	return ACL_LOOKUP |
	       share_rights_shown(mailbox_share_rights,
	                          name.n == c->root.n ? rights & ~(acl_rights_t)ACL_DELETE_MAILBOX : rights);
}

bool sharing_plan_apply(struct call *c, unsigned object, struct folder_tree *t, const struct folder *f,
                        struct bytes name, const struct sharing_plan *p)
{
	struct share_notice *notices = arena_array(&t->scratch, p->count, sizeof(*notices));
	const struct bytes label = bytes_equal(name, f->name)
	                                   ? f->label
	                                   : folder_label_of(&t->owner, folder_last_level(name), &t->scratch);
	const struct call_place place = { object, FOLDER_SET_ACL };
	const bool was_done = call_was_done(c, place);

	if (p->count == 0)
		return true;
	if (!folder_step_acl(c, object, name, f->acl, p->acl))
		return false;
	if (!was_done)
		share_notices_send(c, place, SHARED_MAILBOX, f->id, label, notices,
		                   share_with_notices(c, p, name, f->acl, rights_of_sharee, notices));
	return true;
}
