/* websocket.c - a frame's head is collected byte by byte, and its data is unmasked as it arrives. */
#include "websocket.h"

#include <openssl/sha.h>

#include "base64.h"
#include "utf8.h"

#define FRAME_FINAL 0x80
#define FRAME_RESERVED 0x70
#define FRAME_OPCODE 0x0f
#define FRAME_CONTROL 0x08
#define FRAME_MASKED 0x80
#define FRAME_LENGTH 0x7f
#define FRAME_LENGTH_16 126
#define FRAME_LENGTH_64 127
#define FRAME_MASK_SIZE 4

bool websocket_accept(struct bytes key, struct buffer *to)
{
	struct buffer text = { 0 };
	uint8_t digest[SHA_DIGEST_LENGTH];
	bool ok = base64_decode(&text, key) && text.n == 16;

	buffer_clear(&text);
	buffer_add(&text, key);
	buffer_add_str(&text, "258EAFA5-E914-47DA-95CA-C5AB0DC85B11");
	ok = ok && SHA1(text.p, text.n, digest) != NULL;
	if (ok)
		base64_encode(to, bytes_make(digest, sizeof(digest)));
	buffer_fini(&text);
	return ok;
}

void websocket_reader_fini(struct websocket_reader *r)
{
	buffer_fini(&r->message);
	buffer_fini(&r->control);
}

static enum websocket_event fail_websocket(struct websocket_reader *r, unsigned status, const char *reason)
{
	r->status = status;
	r->reason = reason;
	return WEBSOCKET_FAILED;
}

static bool is_websocket_text(struct bytes text)
{
	for (size_t i = 0, n; i < text.n; i += n) {
		if ((n = text.p[i] < 0x80 ? 1 : utf8_valid(bytes_from(text, i))) == 0)
			return false;
	}
	return true;
}

static size_t extended_length_size(const struct websocket_reader *r)
{
	const unsigned length = r->head[1] & FRAME_LENGTH;

	return length == FRAME_LENGTH_64 ? 8 : length == FRAME_LENGTH_16 ? 2 : 0;
}

/* What the first two bytes show. Returns NULL if the frame is in order. */
static const char *frame_violation(const struct websocket_reader *r)
{
	const unsigned opcode = r->head[0] & FRAME_OPCODE;

	if ((r->head[0] & FRAME_RESERVED) != 0)
		return "A frame has a reserved bit.";
	if ((r->head[1] & FRAME_MASKED) == 0)
		return "A frame is not masked.";
	if ((opcode & ~(unsigned)FRAME_CONTROL) > WEBSOCKET_BINARY)
		return "A frame has an unknown opcode.";
	if ((opcode & FRAME_CONTROL) != 0)
		return (r->head[0] & FRAME_FINAL) == 0 || extended_length_size(r) > 0
		               ? "A control frame is fragmented or too long."
		               : NULL;
	if ((opcode == WEBSOCKET_CONTINUATION) != r->is_in_message)
		return r->is_in_message ? "A message begins within another." : "A continuation has no message.";
	return NULL;
}

static enum websocket_event begin_frame_data(struct websocket_reader *r)
{
	const size_t size = extended_length_size(r);

	r->length = size == 0 ? r->head[1] & FRAME_LENGTH : bytes_read_be(bytes_make(r->head + 2, size));
	if (size > 0 && (r->length < (size == 2 ? FRAME_LENGTH_16 : 0x10000) || r->length > INT64_MAX))
		return fail_websocket(r, WEBSOCKET_PROTOCOL_ERROR, "The length of a frame is malformed.");
	if ((r->head[0] & FRAME_OPCODE) == WEBSOCKET_BINARY)
		return fail_websocket(r, WEBSOCKET_UNSUPPORTED_DATA, "Only text messages are accepted.");
	if ((r->head[0] & FRAME_CONTROL) != 0)
		buffer_clear(&r->control);
	else if (r->length > r->max_message - r->message.n)
		return fail_websocket(r, WEBSOCKET_TOO_BIG, "The message is too large.");
	r->offset = 0;
	r->is_in_payload = true;
	return WEBSOCKET_MORE;
}

static enum websocket_event read_frame_head(struct websocket_reader *r, struct bytes *in)
{
	const char *violation;

	r->head[r->head_size++] = in->p[0];
	*in = bytes_from(*in, 1);
	if (r->head_size == 2 && (violation = frame_violation(r)) != NULL)
		return fail_websocket(r, WEBSOCKET_PROTOCOL_ERROR, violation);
	return r->head_size < 2 + extended_length_size(r) + FRAME_MASK_SIZE ? WEBSOCKET_MORE : begin_frame_data(r);
}

static void read_frame_data(struct websocket_reader *r, struct bytes *in)
{
	struct buffer *to = (r->head[0] & FRAME_CONTROL) != 0 ? &r->control : &r->message;
	const uint8_t *mask = r->head + r->head_size - FRAME_MASK_SIZE;
	const struct bytes piece = bytes_sub(*in, 0, r->length - r->offset);
	uint8_t *clear = buffer_reserve(to, piece.n);

	for (size_t i = 0; i < piece.n; i++)
		clear[i] = piece.p[i] ^ mask[(r->offset + i) % FRAME_MASK_SIZE];
	to->n += piece.n;
	r->offset += piece.n;
	*in = bytes_from(*in, piece.n);
}

/* The others are reserved, or must not be sent (section 7.4). */
static bool is_close_status(unsigned status)
{
	return (status >= 1000 && status <= 1003) || (status >= 1007 && status <= 1014) ||
	       (status >= 3000 && status <= 4999);
}

static enum websocket_event read_close(struct websocket_reader *r)
{
	const struct bytes data = buffer_bytes(&r->control);

	r->status = data.n >= 2 ? (unsigned)(data.p[0] << 8 | data.p[1]) : WEBSOCKET_NORMAL;
	r->reason = "";
	if (data.n == 1 || !is_close_status(r->status))
		return fail_websocket(r, WEBSOCKET_PROTOCOL_ERROR, "The closing frame has no valid status.");
	if (!is_websocket_text(bytes_from(data, 2)))
		return fail_websocket(r, WEBSOCKET_INVALID_DATA, "The reason for closing is not UTF-8.");
	return WEBSOCKET_GOT_CLOSE;
}

static enum websocket_event end_frame(struct websocket_reader *r)
{
	const unsigned opcode = r->head[0] & FRAME_OPCODE;

	r->is_in_payload = false;
	r->head_size = 0;
	if (opcode == WEBSOCKET_CLOSE)
		return read_close(r);
	if ((opcode & FRAME_CONTROL) != 0)
		return opcode == WEBSOCKET_PING ? WEBSOCKET_GOT_PING : WEBSOCKET_GOT_PONG;
	r->is_in_message = (r->head[0] & FRAME_FINAL) == 0;
	if (r->is_in_message)
		return WEBSOCKET_MORE;
	return is_websocket_text(buffer_bytes(&r->message))
	               ? WEBSOCKET_GOT_MESSAGE
	               : fail_websocket(r, WEBSOCKET_INVALID_DATA, "The message is not UTF-8.");
}

enum websocket_event websocket_read(struct websocket_reader *r, struct bytes *in)
{
	enum websocket_event event = WEBSOCKET_MORE;

	while (event == WEBSOCKET_MORE && in->n > 0) {
		if (r->is_in_payload)
			read_frame_data(r, in);
		else
			event = read_frame_head(r, in);
		if (r->is_in_payload && r->offset == r->length)
			event = end_frame(r);
	}
	return event;
}

void websocket_write_head(struct buffer *to, enum websocket_opcode opcode, size_t size)
{
	const size_t extension = size > 0xffff ? 8 : size >= FRAME_LENGTH_16 ? 2 : 0;

	buffer_add_u8(to, (uint8_t)(FRAME_FINAL | opcode));
	buffer_add_u8(to, extension == 8 ? FRAME_LENGTH_64 : extension == 2 ? FRAME_LENGTH_16 : (uint8_t)size);
	for (size_t i = extension; i > 0; i--)
		buffer_add_u8(to, (uint8_t)(size >> (8 * (i - 1))));
}

void websocket_write_close(struct buffer *to, unsigned status, const char *reason)
{
	const struct bytes text = bytes_sub(bytes_of(reason), 0, WEBSOCKET_MAX_CONTROL - 2);

	websocket_write_head(to, WEBSOCKET_CLOSE, 2 + text.n);
	buffer_add_u8(to, (uint8_t)(status >> 8));
	buffer_add_u8(to, (uint8_t)status);
	buffer_add(to, text);
}
