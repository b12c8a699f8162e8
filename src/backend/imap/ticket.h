/* ticket.h - what a frontend needs to put its client's session back at another member: which messages the client knows,
 * under which numbers, and what it was told of them. docs/internals/formats.md has the text of it.
 *
 * The client's UID list is not in it. It is found again: the messages that are there up to the last UID that was known,
 * those that are gone and were not told, and those that were expunged since. The number of UIDs and their sum prove it.
 */
#ifndef ROOST_BACKEND_IMAP_TICKET_H
#define ROOST_BACKEND_IMAP_TICKET_H

#include "imap_session.h"

/* Bytes of a ticket, and of the messages of "$". A session that needs more cannot be put back. */
#define TICKET_MOST (256u << 10)

/* What the ticket that was sent last says; to see whether another one is due. */
struct ticket_sent {
	modseq_t modseq;
	uint64_t sum;
	uint32_t modseq_uid, last_uid;
};

/* News of the selected mailbox follow: they are collected, and go to the frontend together with the ticket for when the
 * client has them. Without effect for other clients than frontends that have asked for tickets. */
void ticket_begin_news(struct session *s);
/* Send what was collected, and a ticket if the client knows anything else than before. */
void ticket_send(struct session *s);
/* The session ends: send what was collected as it is. */
void ticket_give_up(struct session *s);

#endif
