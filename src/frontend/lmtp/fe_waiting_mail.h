/* fe_waiting_mail.h - follows the mail that this frontend defers, so that it does not bounce unnoticed. The status
 * names the mailboxes that have deferred mail for hours, and a message that is left out after crashes is put on hold.
 */
#ifndef ROOST_FRONTEND_LMTP_FE_WAITING_MAIL_H
#define ROOST_FRONTEND_LMTP_FE_WAITING_MAIL_H

#include "fe_lmtp_session.h"

/* REPLY is the final one for RECIPIENT's mailbox TARGET, which is NULL if none was found. fe_lmtp_verdict() calls this.
 * With a joint reply, also call it for each of the other targets, with its own reply. On the session's loop. */
void fe_waiting_note_reply(const struct fe_lmtp *s, struct bytes recipient, const struct fe_recipient *target,
                           const char *reply);
/* The MTA gives REPLY to a sender, before it has accepted the message for TARGET. On a loop's thread. */
void fe_waiting_note_refusal(struct frontend *fe, const struct fe_recipient *target, const char *reply);
/* Append "waiting_mailboxes" to a JSON object, unless there are none. Any thread. */
void fe_waiting_json(struct frontend *fe, struct buffer *to);

#endif
