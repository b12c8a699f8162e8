/* api_message.c - a message is its size, and then each field with its size. */
#include "api_message.h"

#include "cursor.h"

void api_message_write(const struct api_message *m, struct buffer *to)
{
	const size_t start = to->n;

	buffer_add_u32le(to, 0);
	for (size_t i = 0; i < API_FIELD_COUNT; i++)
		buffer_add_bytes32(to, m->at[i]);
	buffer_set_u32le(to, start, (uint32_t)(to->n - start));
}

size_t api_message_size(struct bytes in)
{
	struct cursor c = cursor_of(in);
	uint32_t size;

	return cursor_u32le(&c, &size) ? size : sizeof(size);
}

bool api_message_read(struct bytes in, struct api_message *m_r)
{
	struct cursor c = cursor_of(bytes_from(in, sizeof(uint32_t)));

	for (size_t i = 0; i < API_FIELD_COUNT; i++) {
		if (!cursor_bytes32(&c, UINT32_MAX, &m_r->at[i]))
			return false;
	}
	return true;
}
