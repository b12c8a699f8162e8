/* fe_jmap_ticket.h - issues tickets for streams (stream_ticket.h), and logs their holders in. */
#ifndef ROOST_FRONTEND_JMAP_FE_JMAP_TICKET_H
#define ROOST_FRONTEND_JMAP_FE_JMAP_TICKET_H

#include "fe_jmap.h"
#include "stream_ticket.h"

#define FE_JMAP_TICKET_PATH "/jmap/ws/ticket"
/* In the id of an event, a ticket follows the states after this character. */
#define FE_JMAP_TICKET_SEPARATOR '.'

/* As stream_ticket_write(). */
uint64_t fe_jmap_add_ticket(const struct frontend *fe, enum stream_ticket_kind kind, const struct permit *p,
                            struct buffer *to);
void fe_jmap_serve_ticket(struct frontend *fe, struct http_exchange *x);

/* Whether the request for an EventSource logs in with a ticket. A client that can send credentials keeps the URL from
 * its Session after the ticket has expired, so they take precedence. */
bool fe_jmap_events_use_ticket(struct http_exchange *x);
/* As fe_jmap_authenticate(), for the two kinds of stream. */
void fe_jmap_authenticate_events(struct frontend *fe, struct http_exchange *x, fe_call_handler *handler);
void fe_jmap_authenticate_socket(struct frontend *fe, struct http_exchange *x, fe_call_handler *handler);

#endif
