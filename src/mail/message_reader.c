/* message_reader.c - one cursor, which steps to a near UID and seeks a distant one. */
#include "message_reader.h"

#define STEPS_MAX 8

bool message_reader_get(struct message_reader *r, uint32_t uid, struct message *m_r)
{
	/* A few steps are cheaper than a search from the top. */
	for (unsigned steps = 0; r->is_open && steps < STEPS_MAX && r->msg.uid < uid; steps++) {
		if (!view_messages_next(&r->it, &r->msg))
			return false;
	}
	if (!r->is_open || r->msg.uid < uid || uid <= r->asked) {
		message_reader_end(r);
		r->is_open = true;
		store_view_messages(r->view, r->mailbox, uid, &r->it);
		r->msg.uid = 0;
		if (!view_messages_next(&r->it, &r->msg)) {
			message_reader_end(r);
			return false;
		}
	}
	r->asked = uid;
	*m_r = r->msg;
	return r->msg.uid == uid;
}

void message_reader_end(struct message_reader *r)
{
	if (r->is_open)
		view_messages_end(&r->it);
	r->is_open = false;
}
