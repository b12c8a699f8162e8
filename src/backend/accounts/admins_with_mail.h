/* admins_with_mail.h - a master lists the administrators of domains who have mail on its server. The status names them
 * while a daemon lacks `domain_admins_keep_names`. Any thread. */
#ifndef ROOST_BACKEND_ACCOUNTS_ADMINS_WITH_MAIL_H
#define ROOST_BACKEND_ACCOUNTS_ADMINS_WITH_MAIL_H

#include "background.h"

extern struct background_job admins_with_mail;

/* Have the list updated soon, if any domain has an administrator. */
void admins_with_mail_note_commit(void);
/* Append the field `domain_admins_with_mail`, unless the list is empty or this member is a replica. */
void admins_with_mail_status_json(struct buffer *to);

#endif
