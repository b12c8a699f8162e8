/* fuzz_keywords.c - a set of keywords that can be read is written to the same bytes, and a walk over any bytes stays
 * within the slots. The input is also read as the record of a mailbox. */
#include <string.h>

#include "fuzz.h"
#include "index.h"
#include "keywords.h"

static bool get_input(void *arg, mailbox_id_t mailbox, const struct attribute *row, struct bytes *value_r)
{
	*value_r = *(const struct bytes *)arg;
	return true;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct bytes input = bytes_make(data, size);
	struct mailbox m;
	const struct keyword_table table = { &m, 1, get_input, &input };
	struct buffer again = { 0 };
	struct keyword_set set, walked;
	struct keyword_walk w;
	uint64_t reference;

	if (!index_read_mailbox(input, &m))
		m = (struct mailbox){ .keyword_rows = 1 };
	FUZZ_CHECK(m.keyword_count <= KEYWORD_BITS);
	for (keyword_walk_all(table, &w); keyword_walk_next_slot(&w);)
		FUZZ_CHECK(w.slot < KEYWORD_SLOTS);
	FUZZ_CHECK(keyword_slot(table, input) <= KEYWORD_NO_SLOT);
	if (keyword_row_reference(&(struct attribute){ .name = input }, &reference))
		FUZZ_CHECK(keyword_may_be_reference(reference));
	keyword_slots_of(table, keyword_reference(1), &walked);
	if (keyword_set_read(input, &set)) {
		keyword_set_write(&again, &set);
		FUZZ_CHECK(bytes_equal(buffer_bytes(&again), input));
		FUZZ_CHECK(memcmp(&set, &walked, sizeof(set)) == 0);
	}
	buffer_fini(&again);
	return 0;
}
