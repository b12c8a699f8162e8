/* location.c - a cut at the first '!', and what counts as equal. */
#include "location.h"

#include "released_texts.h"

struct location location_of(struct bytes text)
{
	size_t n = bytes_find(text, '!');

	return (struct location){ bytes_sub(text, 0, n), bytes_from(text, n + 1) };
}

bool location_same_server(struct bytes a, struct bytes b)
{
	return bytes_equal_nocase(a, b);
}

bool location_equal(struct bytes a, struct bytes b)
{
	struct location x = location_of(a), y = location_of(b);

	return location_same_server(x.server, y.server) &&
	       (x.partition.n == 0 || y.partition.n == 0 || bytes_equal(x.partition, y.partition));
}

void mupdate_read_slot(struct bytes text, uint32_t *index_r, uint32_t *count_r)
{
	const struct bytes numbers = bytes_from(bytes_sub(text, 0, bytes_find(text, ']')), sizeof(MUPDATE_SLOT) - 1);
	const size_t space = bytes_find(numbers, ' ');
	uint64_t index, count;

	if (bytes_starts(text, BYTES_LIT(MUPDATE_SLOT)) &&
	    bytes_to_u64(bytes_sub(numbers, 0, space), MUPDATE_SLOTS_MAX, &index) &&
	    bytes_to_u64(bytes_from(numbers, space + 1), MUPDATE_SLOTS_MAX, &count) && index < count) {
		*index_r = (uint32_t)index;
		*count_r = (uint32_t)count;
	}
}

bool mupdate_refuses_name(struct bytes text)
{
	return bytes_starts(text, BYTES_LIT("[INUSE] ")) || released_text_is(text, RELEASED_NAME_EXISTS) ||
	       released_text_is(text, RELEASED_NAME_ELSEWHERE);
}
