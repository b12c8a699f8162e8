/* websocket.h - the server's side of the WebSocket protocol (RFC 6455), for text messages and without extensions. Pure.
 */
#ifndef ROOST_PROTOCOL_JMAP_PUSH_WEBSOCKET_H
#define ROOST_PROTOCOL_JMAP_PUSH_WEBSOCKET_H

#include "buffer.h"

#define WEBSOCKET_MAX_CONTROL 125

enum websocket_opcode {
	WEBSOCKET_CONTINUATION = 0,
	WEBSOCKET_TEXT = 1,
	WEBSOCKET_BINARY = 2,
	WEBSOCKET_CLOSE = 8,
	WEBSOCKET_PING = 9,
	WEBSOCKET_PONG = 10,
};

enum websocket_status {
	WEBSOCKET_NORMAL = 1000,
	WEBSOCKET_GOING_AWAY = 1001,
	WEBSOCKET_PROTOCOL_ERROR = 1002,
	WEBSOCKET_UNSUPPORTED_DATA = 1003,
	WEBSOCKET_INVALID_DATA = 1007,
	WEBSOCKET_POLICY_VIOLATION = 1008,
	WEBSOCKET_TOO_BIG = 1009,
	WEBSOCKET_TRY_AGAIN = 1013,
};

/* Append the value of Sec-WebSocket-Accept for KEY. False: KEY is not the base64 of 16 bytes. */
bool websocket_accept(struct bytes key, struct buffer *to);

/* Zero-initialize, and set MAX_MESSAGE. */
struct websocket_reader {
	size_t max_message;
	struct buffer message; /* the caller empties it after WEBSOCKET_GOT_MESSAGE */
	struct buffer control; /* the data of the last control frame */
	unsigned status;       /* with WEBSOCKET_GOT_CLOSE and WEBSOCKET_FAILED: for the closing frame */
	const char *reason;    /* likewise; static */

	/* Private. */
	uint8_t head[14];
	uint8_t head_size;
	bool is_in_payload, is_in_message;
	uint64_t length, offset; /* of the frame's payload */
};

enum websocket_event {
	WEBSOCKET_MORE,        /* all input is consumed */
	WEBSOCKET_GOT_MESSAGE, /* it is valid UTF-8 */
	WEBSOCKET_GOT_PING,
	WEBSOCKET_GOT_PONG,
	WEBSOCKET_GOT_CLOSE,
	WEBSOCKET_FAILED,
};

/* Consume a client's bytes from *IN, up to the next event. The result does not depend on how the input is split. Do
 * not call again after WEBSOCKET_GOT_CLOSE or WEBSOCKET_FAILED. */
enum websocket_event websocket_read(struct websocket_reader *r, struct bytes *in);
void websocket_reader_fini(struct websocket_reader *r);

/* Append the head of a final frame that has SIZE bytes of data. */
void websocket_write_head(struct buffer *to, enum websocket_opcode opcode, size_t size);
/* Append a closing frame. REASON is ASCII, and is cut if it does not fit. */
void websocket_write_close(struct buffer *to, unsigned status, const char *reason);

#endif
