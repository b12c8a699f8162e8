/* milter.h - the filter's side of the milter protocol, version 6, for a filter that wants only the queue id at the end
 * of each message. Pure. */
#ifndef ROOST_POSTFIX_MILTER_H
#define ROOST_POSTFIX_MILTER_H

#include "buffer.h"

#define MILTER_MAX_PACKET (1u << 20) /* bytes */

/* A zeroed session is at its beginning. */
struct milter_session {
	char queue_id[33]; /* of the current message; empty: Postfix has sent no valid one */
};

enum milter_result {
	MILTER_MORE,           /* the next packet is incomplete */
	MILTER_HANDLED,        /* a packet was read, and its reply was appended if it has one */
	MILTER_END_OF_MESSAGE, /* the caller answers with milter_write_verdict() */
	MILTER_CLOSE,          /* the MTA has quit, or its input is malformed */
};

/* Read one packet from *IN, and advance past it. */
enum milter_result milter_read(struct milter_session *s, struct bytes *in, struct buffer *reply);
/* REFUSAL is an SMTP reply without a line ending, or NULL to let the message pass. */
void milter_write_verdict(struct milter_session *s, const char *refusal, struct buffer *reply);

#endif
