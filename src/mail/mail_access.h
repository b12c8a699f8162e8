/* mail_access.h - the check of a user's rights, and mailboxes looked up with it. Any thread. */
#ifndef ROOST_MAIL_MAIL_ACCESS_H
#define ROOST_MAIL_MAIL_ACCESS_H

#include "mail_error.h"
#include "mail_user.h"
#include "mailbox_access.h"

/* The rights of U in the mailbox NAME, whose ACL is given. A user without a name has the rights of "anyone". Groups
 * that are not known yet grant nothing, and their denials apply. */
acl_rights_t mail_rights(const struct mail_user *u, struct bytes name, struct bytes acl);
/* Whether these rights allow ACTION. This is for leaving mailboxes out of a list. */
bool mail_may(const struct mail_user *u, enum mailbox_action action, struct bytes name, struct bytes acl);
/* Whether RIGHTS allow ACTION. Errors: DENIED; NO_MAILBOX or NO_TARGET if the user may not know of the mailbox. */
bool mail_allows(enum mailbox_action action, acl_rights_t rights, struct mail_error *e);
/* The complete check: set *RIGHTS_R, and apply mail_allows(). For an absent user (mail_user.h) the error is
 * GROUPS_UNKNOWN if groups that are not known yet could change any of the rights. The lookup has then been started. */
bool mail_check(const struct mail_user *u, enum mailbox_action action, struct bytes name, struct bytes acl,
                acl_rights_t *rights_r, struct mail_error *e);
/* Whether the rights of U in that mailbox can change when U joins or leaves a group. */
bool mail_depends_on_groups(const struct mail_user *u, struct bytes name, struct bytes acl);
/* Whether these rights can change without a change of the ACL, which is the only one that watchers learn of. */
bool mail_rights_can_lapse(const struct mail_user *u, struct bytes name, struct bytes acl);
/* Whether the groups of U are known. If not, their lookup has been started. */
bool mail_knows_groups(const struct mail_user *u);

/* Look up the mailbox NAME in V, and apply mail_check(). Further error: FAULT. */
bool mail_find(const struct mail_user *u, struct store_view *v, struct bytes name, enum mailbox_action action,
               struct mailbox *m_r, acl_rights_t *rights_r, struct mail_error *e);
/* Look up the user's own INBOX, whatever its ACL is. OK, NO_MAILBOX, or FAILED with WHY. */
enum store_result mail_find_inbox(const struct mail_user *u, struct store_view *v, struct mailbox *m_r,
                                  struct fault *why);
/* False if NAME, or else the nearest mailbox above it, is not for mail: a subscription to it is not shown. */
bool mail_is_mail_name(struct store_view *v, struct bytes name);

/* A mailbox in which a user changes messages. It stays valid when the mailbox is renamed. A session that keeps one
 * renews it when the ACL (STORE_CHANGE_ACL) or the user's groups change. */
struct mail_handle {
	mailbox_id_t id;
	acl_rights_t rights;
	struct bytes reader; /* mail_reader(); borrowed from the user */
};
struct mail_handle mail_handle_of(const struct mail_user *u, const struct mailbox *m);

#endif
