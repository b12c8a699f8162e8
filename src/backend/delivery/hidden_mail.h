/* hidden_mail.h - a master lists its users who have received mail in Roost while their old server still serves them
 * (import_record.h). They cannot see that mail before their switch, so the status names them. Any thread. */
#ifndef ROOST_BACKEND_DELIVERY_HIDDEN_MAIL_H
#define ROOST_BACKEND_DELIVERY_HIDDEN_MAIL_H

#include "background.h"

extern struct background_job hidden_mail;

/* Append the field `hidden_mail`, unless the list is empty or this member is a replica. */
void hidden_mail_status_json(struct buffer *to);
/* Append all names, one on each line. False: this master has not searched yet. */
bool hidden_mail_add_names(struct buffer *to);

#endif
