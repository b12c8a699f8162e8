/* message_reader.h - reads the records of many messages of a mailbox from one view. It is faster than a lookup for each
 * if the UIDs are mostly in ascending order. */
#ifndef ROOST_MAIL_MESSAGE_READER_H
#define ROOST_MAIL_MESSAGE_READER_H

#include "store_view.h"

/* Set VIEW and MAILBOX, and zero the rest. */
struct message_reader {
	struct store_view *view;
	mailbox_id_t mailbox;
	struct view_messages it;
	struct message msg; /* the last one that was read; uid 0: none */
	uint32_t asked;     /* the UID of the previous call; no message lies between it and MSG */
	bool is_open;
};

/* False: the message was expunged, or cannot be read. */
bool message_reader_get(struct message_reader *r, uint32_t uid, struct message *m_r);
/* Call this before the view is closed. */
void message_reader_end(struct message_reader *r);

#endif
