/* fuzz_pack.c - the input is read as each thing that a pack holds, and as a message with base64 in it. */
#include "base64_run.h"
#include "fuzz.h"
#include "pack_file.h"
#include "packed_message.h"
#include "store_message.h"

static void check_extent(struct bytes fields)
{
	struct buffer description = { 0 }, again = { 0 }, content = { 0 };
	struct extent e, same;

	buffer_add(&description, fields);
	buffer_add_u64le(&description, entry_hash(fields));
	if (extent_read(buffer_bytes(&description), &e)) {
		const struct extent_item *last = &e.items[e.item_count - 1];

		FUZZ_CHECK(e.first <= e.items[0].key && last->key <= e.last && last->start + last->size == e.size);
		FUZZ_CHECK(extent_seek_item(&e, last->key) == e.item_count - 1);
		FUZZ_CHECK(extent_block_at(&e, e.size - 1) == e.block_count - 1);
		extent_write(&again, &e);
		FUZZ_CHECK(extent_read(buffer_bytes(&again), &same) && same.stored == e.stored &&
		           same.use_count == e.use_count);
		extent_fini(&same);
		extent_fini(&e);
	}
	for (struct bytes rest = fields; pack_next_extent(&rest, &e);)
		extent_fini(&e);
	if (extent_block_decode(
		    &(struct extent_block){ .size = 64, .stored = (uint32_t)fields.n, .hash = entry_hash(fields) },
		    fields, &content))
		FUZZ_CHECK(content.n == 64);
	buffer_fini(&description);
	buffer_fini(&again);
	buffer_fini(&content);
}

static void check_runs(struct bytes message, size_t skipped)
{
	struct buffer content = { 0 }, text = { 0 };

	for (struct base64_run run = { 0 }; base64_run_find(message, (size_t)run.start + run.size, 16, &run);) {
		const size_t offset = skipped % run.size;
		size_t from, count;

		FUZZ_CHECK(base64_run_is_valid(&run));
		buffer_clear(&content);
		buffer_clear(&text);
		base64_run_decode(message, &run, &content);
		base64_run_content(&run, offset, run.size - offset, &from, &count);
		base64_run_encode(&run, offset, run.size - offset, bytes_sub(buffer_bytes(&content), from, count),
		                  &text);
		FUZZ_CHECK(bytes_equal(buffer_bytes(&text), bytes_sub(message, run.start + offset, run.size - offset)));
	}
	buffer_fini(&content);
	buffer_fini(&text);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	const struct bytes input = bytes_make(data, size);
	struct packed_message head;
	struct summary summary;

	check_extent(input);
	check_runs(input, size > 0 ? data[size - 1] : 0);
	if (packed_message_decode(input, &head)) {
		fuzz_touch(head.structure);
		fuzz_touch(head.runs);
	}
	if (summary_read(input, 1, &summary))
		fuzz_touch(summary.structure);
	return 0;
}
