/* stream_ticket.h - tickets with which a browser opens a JMAP stream, where it cannot send credentials. Any thread.
 *
 * A ticket is the permit of a login (permit.h), encrypted and authenticated with a key that is derived from the key of
 * the cookies. Nothing is stored, so every frontend accepts it, also while the directory is down. */
#ifndef ROOST_TOKENS_STREAM_TICKET_H
#define ROOST_TOKENS_STREAM_TICKET_H

#include "permit.h"

/* A WebSocket can call every method, whereas an EventSource reveals only states. */
enum stream_ticket_kind {
	STREAM_TICKET_REQUESTED,  /* for both kinds of stream */
	STREAM_TICKET_IN_SESSION, /* for an EventSource */
	STREAM_TICKET_IN_EVENT,   /* for resuming an EventSource; it is never part of a URL */
};

/* Append a ticket in base64url for P, which is the permit of a session, and return the second from which it is
 * refused. The lifetime counts from the login with a credential, so a ticket cannot renew itself. */
uint64_t stream_ticket_write(const struct permit_context *c, enum stream_ticket_kind kind, const struct permit *p,
                             struct buffer *to);
/* Returns the permit, which the caller must judge and free. NULL: TICKET is forged, expired or of another kind. */
struct permit *stream_ticket_read(const struct config *config, enum stream_ticket_kind kind, struct bytes ticket);

#endif
