/* new_message.h - prepares a message for the store, however it has arrived. Any thread. */
#ifndef ROOST_MAIL_MESSAGES_NEW_MESSAGE_H
#define ROOST_MAIL_MESSAGES_NEW_MESSAGE_H

#include "mail_server.h"

/* A larger message takes too long for an event loop, and is prepared on the pool. */
#define NEW_MESSAGE_MAX_ON_LOOP (256u << 10)

struct message_form {
	bool keeps_line_ends;  /* otherwise a bare LF becomes CR LF */
	bool has_cyrus_ids;    /* it keeps its EMAILID and THREADID from Cyrus, if all members can read them */
	uint64_t cyrus_thread; /* 0: none */
};
/* The forms of a message that a sender has written, and of one that was stored before. */
extern const struct message_form message_as_text, message_as_stored;

struct new_message {
	struct bytes body;      /* the given bytes if they are unchanged, else in the arena */
	struct bytes structure; /* the MIME structure and the ids (email_id.h), in the arena */
};

struct new_message new_message_prepare(const struct mail_server *s, struct bytes body, const struct message_form *form,
                                       struct arena *a);

#endif
