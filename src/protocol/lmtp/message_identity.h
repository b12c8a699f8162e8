/* message_identity.h - the id by which a mailbox recognizes a message that an MTA repeats, or that comes again because
 * a user has forwarded it (docs/internals/frontend.md). Pure.
 *
 * The id is a digest of the message's content and its *origin*, which differs each time that somebody sends it. A
 * backend records the origin in its Received field, so a forwarded copy has it too. Whoever imitates that field
 * suppresses only a message with the same content. */
#ifndef ROOST_LMTP_MESSAGE_IDENTITY_H
#define ROOST_LMTP_MESSAGE_IDENTITY_H

#include "buffer.h"
#include "lmtp_command.h"

/* An MTA may add these to name the recipient before it has expanded an alias. */
#define RECIPIENT_FIELDS "Delivered-To Envelope-To X-Envelope-To X-Original-To"
/* In a backend's Received field, after the server's name. */
#define BACKEND_COMMENT "(Roost)"

/* Set ORIGIN_R if a script has redirected the message with HEADER, and no backend has stored it since. */
bool message_origin_of_redirect(struct bytes header, uint8_t origin_r[LMTP_OP_ID_SIZE]);
/* A digest of HEADER without the fields that an MTA adds at each attempt. It is an origin if HEADER has a queue id. */
void message_origin_of_header(struct bytes header, uint8_t origin_r[LMTP_OP_ID_SIZE]);
/* Append the fields of HEADER that tell how the message has come to its recipient. */
void message_add_route_fields(struct bytes header, struct buffer *to);
/* Whether a backend has written the value RECEIVED of a Received field. */
bool message_was_stored(struct bytes received);
void message_identity(struct bytes message, const uint8_t origin[LMTP_OP_ID_SIZE], uint8_t id_r[LMTP_OP_ID_SIZE]);

#endif
