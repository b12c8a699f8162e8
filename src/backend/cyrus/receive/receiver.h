/* receiver.h - the receiving end of Cyrus's replication (docs/reference/cyrus.md), for a session that has
 * logged in at the csync port or the IMAP port. On the client's loop. */
#ifndef ROOST_BACKEND_RECEIVE_RECEIVER_H
#define ROOST_BACKEND_RECEIVE_RECEIVER_H

#include "backend_private.h"

struct receiver;

/* The command is answered. IS_OVER: the connection has to be closed. */
typedef void receiver_done_fn(struct client *c, bool is_over);

/* IS_TAGGED: commands and answers are IMAP's. */
struct receiver *receiver_new(struct client *c, bool is_tagged, receiver_done_fn *done);
/* The client is gone. A command that runs ends by itself. NULL is allowed. */
void receiver_free(struct receiver **r);
/* Read, do and answer the command at the front of the input. Until DONE the input is the receiver's. */
void receiver_begin(struct receiver *r);
/* The client is about to leave in order. True: a push has to be ended first, and DONE follows. NULL is allowed. */
bool receiver_leave(struct receiver *r);
/* Between LOCALCREATE and the end of its XFER; only while no command runs. NULL is allowed. */
bool receiver_has_dumps(const struct receiver *r);
/* There may be input. False: no command runs, and it is the session's. NULL is allowed. */
bool receiver_takes_input(struct receiver *r);

/* Add to a master's status the XFERs that have left standby copies. Any thread. */
void receiver_status_json(struct backend *b, struct buffer *to);

/* listener_fn of `csync_listen`; ARG is the struct backend. */
void csync_session_accept(struct conn *conn, void *arg);

#endif
