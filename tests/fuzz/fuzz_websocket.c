/* fuzz_websocket.c - a client's frames, after a byte that says how they are split. */
#include "fuzz.h"
#include "push_state.h"
#include "websocket.h"

#define MAX_MESSAGE 300

static void record_events(struct bytes in, size_t step, struct buffer *to)
{
	struct websocket_reader r = { .max_message = MAX_MESSAGE };
	enum websocket_event event = WEBSOCKET_MORE;
	struct buffer known = { 0 };

	while (in.n > 0 && event != WEBSOCKET_FAILED && event != WEBSOCKET_GOT_CLOSE) {
		struct bytes piece = bytes_sub(in, 0, step);
		const size_t n = piece.n;

		event = websocket_read(&r, &piece);
		in = bytes_from(in, n - piece.n);
		FUZZ_CHECK(r.message.n <= MAX_MESSAGE && r.control.n <= WEBSOCKET_MAX_CONTROL);
		FUZZ_CHECK(event != WEBSOCKET_MORE || piece.n == 0);
		if (event == WEBSOCKET_MORE)
			continue;
		buffer_addf(to, "%d %u ", (int)event, r.status);
		buffer_add(to, buffer_bytes(event == WEBSOCKET_GOT_MESSAGE ? &r.message : &r.control));
		if (event == WEBSOCKET_GOT_MESSAGE) {
			push_state_read(buffer_bytes(&r.message), &known);
			push_state_write(buffer_bytes(&known), to);
			buffer_clear(&r.message);
		}
	}
	buffer_fini(&known);
	websocket_reader_fini(&r);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct bytes in = bytes_make(data, size);
	const size_t step = fuzz_chunk(fuzz_take_byte(&in));
	struct buffer complete = { 0 }, split = { 0 };

	record_events(in, SIZE_MAX, &complete);
	record_events(in, step, &split);
	FUZZ_CHECK(bytes_equal(buffer_bytes(&complete), buffer_bytes(&split)));
	buffer_fini(&complete);
	buffer_fini(&split);
	return 0;
}
