/* compressed_body.c - locates the frames of a compressed body. */
#include "compressed_body.h"

#include "cursor.h"

uint32_t body_frame_start(struct bytes ends, size_t block)
{
	struct cursor c = cursor_of(block == 0 ? BYTES_NONE : bytes_from(ends, 4 * (block - 1)));
	uint32_t at;

	return cursor_u32le(&c, &at) ? at : 0;
}

bool body_frames_fit(struct bytes ends, uint32_t stored)
{
	struct cursor c = cursor_of(ends);
	uint32_t last = 0, end;

	for (; cursor_u32le(&c, &end); last = end) {
		if (end <= last)
			return false;
	}
	return last == stored;
}
