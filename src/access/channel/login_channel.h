/* login_channel.h - a frontend's connections to its login process.
 *
 * Each loop has one connection for all its calls. A call waits while the process restarts, and for as long as the
 * process answers pings. It fails after LOGIN_CHANNEL_PATIENCE_MS without any answer. */
#ifndef ROOST_ACCESS_CHANNEL_LOGIN_CHANNEL_H
#define ROOST_ACCESS_CHANNEL_LOGIN_CHANNEL_H

#include "fault.h"
#include "list.h"
#include "login_wire.h"

#define LOGIN_CHANNEL_PATIENCE_MS 5000
#define LOGIN_CHANNEL_SILENT "the login process does not answer"

struct conn;

/* Before the loops start. PATH is borrowed. */
void login_channel_use(const char *path);
bool login_channel_is_used(void);

/* The caller sets the first two members, and zeroes the others. */
struct login_call {
	/* ANSWER is borrowed, and NULL after a failure. It is never called from within login_call_send(). */
	void (*answered)(void *arg, const struct login_message *answer);
	void *arg;
	uint64_t id; /* it stays the same for further messages of this call */
	struct list in_channel;
	struct buffer request; /* empty unless an answer is awaited */
	unsigned sends;
};

/* These work on the current loop. */
void login_call_send(struct login_call *call, struct login_message request);
/* Does nothing unless an answer is awaited. */
void login_call_cancel(struct login_call *call);
/* Send a message that has no answer, if this loop is connected. */
void login_channel_notify(const struct login_message *m);
/* Whether the connection stays open between calls. A loop cannot end while it does. */
void login_channel_keep(bool is_kept);
/* A further connection, or NULL. */
struct conn *login_channel_connect(void);

/* For a thread that may wait. *ANSWER_R borrows from IN. False with WHY, a FAULT_OPERATOR if nothing listens. */
bool login_channel_ask(const struct login_message *request, unsigned timeout_ms, struct buffer *in,
                       struct login_message *answer_r, struct fault *why);

/* For both ends of a connection. */
void login_message_send(struct conn *c, const struct login_message *m);
/* Returns the size of the next message, which the caller consumes, or 0 if there is none. A message that is malformed
 * or larger than MAX aborts C. */
size_t login_message_receive(struct conn *c, size_t max, struct login_message *m_r);

#endif
