/* milter.c - a packet has a big-endian length of four bytes, a letter for its command, and data. */
#include "milter.h"

#include <stdio.h>
#include <string.h>

#include "queue_request.h"

#define MILTER_VERSION 6
/* The events to leave out: the connection, HELO, MAIL, RCPT, the body, header fields, their end, unknown commands and
 * DATA. */
#define UNWANTED_EVENTS 0x37fu

static void write_milter_packet(struct buffer *to, uint8_t command, struct bytes data)
{
	to->n += bytes_write_be(buffer_reserve(to, 4), data.n + 1, 4);
	buffer_add_u8(to, command);
	buffer_add(to, data);
}

/* Both sides send a version, the changes that the filter may make, and the events to leave out. */
static enum milter_result negotiate_milter(struct bytes offer, struct buffer *reply)
{
	const uint64_t version = bytes_read_be(bytes_sub(offer, 0, 4));
	uint8_t choice[12] = { 0 };

	if (offer.n < sizeof(choice))
		return MILTER_CLOSE;
	(void)bytes_write_be(choice, version < MILTER_VERSION ? version : MILTER_VERSION, 4);
	(void)bytes_write_be(choice + 8, bytes_read_be(bytes_sub(offer, 8, 4)) & UNWANTED_EVENTS, 4);
	write_milter_packet(reply, 'O', bytes_make(choice, sizeof(choice)));
	return MILTER_HANDLED;
}

static void read_milter_macros(struct milter_session *s, struct bytes pairs)
{
	while (pairs.n > 0) {
		const struct bytes name = bytes_cut(&pairs, '\0'), value = bytes_cut(&pairs, '\0');

		if ((bytes_equal_str(name, "i") || bytes_equal_str(name, "{i}")) && queue_id_is_valid(value))
			(void)snprintf(s->queue_id, sizeof(s->queue_id), "%.*s", BYTES_FMT(value));
	}
}

enum milter_result milter_read(struct milter_session *s, struct bytes *in, struct buffer *reply)
{
	const size_t size = (size_t)bytes_read_be(bytes_sub(*in, 0, 4));
	const struct bytes packet = bytes_sub(*in, 4, size), data = bytes_from(packet, 1);

	if (in->n >= 4 && (size == 0 || size > MILTER_MAX_PACKET))
		return MILTER_CLOSE;
	if (in->n < 4 || packet.n < size)
		return MILTER_MORE;
	*in = bytes_from(*in, 4 + size);
	switch (packet.p[0]) {
	case 'O':
		return negotiate_milter(data, reply);
	case 'D':
		read_milter_macros(s, bytes_from(data, 1));
		return MILTER_HANDLED;
	case 'A': /* the message is aborted */
	case 'K': /* another client follows */
		s->queue_id[0] = '\0';
		return MILTER_HANDLED;
	case 'E':
		return MILTER_END_OF_MESSAGE;
	case 'Q':
		return MILTER_CLOSE;
	default:
		write_milter_packet(reply, 'c', BYTES_NONE);
		return MILTER_HANDLED;
	}
}

void milter_write_verdict(struct milter_session *s, const char *refusal, struct buffer *reply)
{
	s->queue_id[0] = '\0';
	if (refusal != NULL)
		write_milter_packet(reply, 'y', bytes_make(refusal, strlen(refusal) + 1));
	else
		write_milter_packet(reply, 'c', BYTES_NONE);
}
