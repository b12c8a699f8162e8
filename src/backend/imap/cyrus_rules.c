/* cyrus_rules.c - each rule is checked in one view, before the change is submitted. */
#include "cyrus_rules.h"

#include "answer.h"
#include "mail_metadata.h"
#include "view_find.h"

#define PROTECTED "Mailbox has a special use, which specialuse_protect protects"

/* As a set of enum special_use. */
static unsigned protected_uses(const struct session *s)
{
	const struct config *cfg = s->backend->cfg;
	struct bytes word;
	unsigned all = 0, one;

	if ((s->features & IMAP_F_STANDARD) != 0)
		return 0;
	if (!config_is_set(cfg, "specialuse_protect"))
		return imap_is_like_cyrus(cfg, s->features) ? ~0u : 0;
	for (size_t i = 0; config_word(cfg, "specialuse_protect", i, &word); i++)
		all |= special_use_parse(word, &one) ? one : 0;
	return all;
}

/* Only a use that was set counts, not one that follows from the folder's name. */
static bool is_protected(struct session *s, struct store_view *v, const struct mailbox *m)
{
	struct buffer owner = { 0 };
	const bool has_owner = names_owner(&s->user.names, m->name, &owner);
	const struct attribute of = { .user = buffer_bytes(&owner), .name = BYTES_LIT(METADATA_SPECIAL_USE) };
	struct bytes value;
	unsigned uses;
	const bool is = has_owner && !names_administers(&s->user.names, m->name) &&
	                store_view_attribute(v, m->id, &of, &value, NULL) == STORE_OK &&
	                special_use_parse(value, &uses) && (uses & protected_uses(s)) != 0;

	buffer_fini(&owner);
	return is;
}

static bool has_listed_children(const struct session *s, struct store_view *v, struct bytes parent)
{
	struct buffer top = { 0 };
	struct view_names it;
	struct bytes name;
	struct mailbox m;
	mailbox_id_t id;
	bool has = false;

	names_parent_of_children(&s->user.names, parent, &top);
	store_view_tree(v, buffer_bytes(&top), &it);
	while (!has && view_names_next(&it, &name, &id))
		has = name.n > top.n && store_view_mailbox_by_id(v, id, &m, NULL) == STORE_OK &&
		      mailbox_is_mail(m.acl) && mail_may(&s->user, MAY_LIST, m.name, m.acl);
	view_names_end(&it);
	buffer_fini(&top);
	return has;
}

/* Whether the ACL itself lets the user delete M, without the rights of an administrator. */
static bool is_granted_deletion(const struct session *s, const struct mailbox *m)
{
	struct mail_user plain = s->user;

	plain.names.is_admin = plain.names.is_domain_admin = false;
	return mail_may(&plain, MAY_DELETE, m->name, acl_entries(m->acl));
}

/* *VIEW_R is left open if the user may do ACTION to the mailbox NAME, and some rule is on. Otherwise it is NULL. */
static bool find_subject(struct session *s, struct command *cmd, struct bytes name, enum mailbox_action action,
                         struct store_view **view_r, struct mailbox *m_r)
{
	const bool has_rules = imap_is_like_cyrus(s->backend->cfg, s->features) || protected_uses(s) != 0;

	*view_r = NULL;
	if (!has_rules || names_is_deleted(name, NULL, NULL))
		return true;
	if ((*view_r = session_view(s, cmd)) == NULL)
		return false;
	if (store_view_mailbox(*view_r, name, m_r, NULL) != STORE_OK || !mail_may(&s->user, action, name, m_r->acl))
		store_view_close(view_r);
	return true;
}

bool cyrus_rules_allow_delete(struct session *s, struct command *cmd, struct bytes name)
{
	const bool is_like_cyrus = imap_is_like_cyrus(s->backend->cfg, s->features);
	const char *code = NULL, *text = NULL;
	struct store_view *v;
	struct mailbox m;

	if (!find_subject(s, cmd, name, MAY_DELETE, &v, &m))
		return false;
	if (v == NULL)
		return true;
	if (is_like_cyrus && !is_granted_deletion(s, &m)) {
		code = "NOPERM";
		text = "give yourself the right x with SETACL first";
	} else if (is_like_cyrus && !names_is_user_root(name) && has_listed_children(s, v, name)) {
		code = "HASCHILDREN";
		text = "Mailbox has children, delete those first";
	} else if (is_protected(s, v, &m)) {
		code = "CANNOT";
		text = PROTECTED;
	}
	store_view_close(&v);
	if (code != NULL)
		(void)answer_no(cmd, code, text);
	return code == NULL;
}

bool cyrus_rules_allow_rename(struct session *s, struct command *cmd, struct bytes from, struct bytes to)
{
	const bool stays = names_same_owner(from, to) && (names_is_user_root(names_above(to)) ||
	                                                  config_switch(s->backend->cfg, "allowspecialusesubfolder"));
	struct store_view *v;
	struct mailbox m;
	bool is_refused;

	if (stays || !find_subject(s, cmd, from, MAY_RENAME, &v, &m))
		return stays;
	is_refused = v != NULL && is_protected(s, v, &m);
	store_view_close(&v);
	if (is_refused)
		(void)answer_no(cmd, "CANNOT", PROTECTED);
	return !is_refused;
}
