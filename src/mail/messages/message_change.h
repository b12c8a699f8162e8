/* message_change.h - what the changes of messages share, within this folder. */
#ifndef ROOST_MAIL_MESSAGES_MESSAGE_CHANGE_H
#define ROOST_MAIL_MESSAGES_MESSAGE_CHANGE_H

#include "mail_call.h"
#include "mail_messages.h"

const struct uid_range *message_set_copy_uids(const struct message_set *set, struct arena *a);
const struct bytes *message_keywords_copy(const struct bytes *keywords, size_t count, struct arena *a);

/* SUB is about to add messages to M or change their flags. Have it journal an event if M has a script. */
void message_change_mark_event(const struct mail_user *u, struct store_view *v, const struct mailbox *m,
                               enum event_cause cause, struct submission *sub);

/* New messages, for mail_driver.arrived(). */
struct message_arrival {
	mailbox_id_t from; /* 0: they are not copies */
	bool is_move;
	bool replaces; /* a conflict means that the replaced message is gone */
	void *tag;     /* for the result */
};
/* mail_submit() for an intent that adds messages. */
void message_change_submit(const struct mail_user *u, struct submission *sub, const struct message_arrival *arrival,
                           mail_done_fn *done);
/* The same for a repeated command of one intent, which gets the answer of its first attempt. */
void message_change_repeat(const struct mail_user *u, enum intent_op op, const struct message_arrival *arrival,
                           mail_done_fn *done);

#endif
