/* fuzz_filter_block.c - the search index's blocks and filters. The first three bytes are the shape of a block, and the
 * rest is the block. The same bytes are also a text, and the second and third say which part of it is searched for. */
#include "filter_block.h"
#include "fuzz.h"

static void check_block(const struct block_shape *shape, struct bytes block)
{
	struct filter_entry entries[UINT8_MAX];
	struct buffer again = { 0 };

	if (!block_decode(shape, block, 0, entries) || block.n < block_size(shape))
		return;
	block_encode(entries, shape->count, block, &again);
	FUZZ_CHECK(again.n == block_size(shape) && bytes_starts(block, buffer_bytes(&again)));
	buffer_fini(&again);
}

static void check_filter(struct bytes text, uint8_t seed, struct bytes key)
{
	static struct filter_maker *maker;
	struct filter_probe probes[FILTER_PROBES_MAX];
	const size_t count = filter_probes(key, probes);
	struct buffer filter = { 0 };
	uint8_t width;

	if (maker == NULL)
		maker = filter_maker_new();
	filter_add_text(maker, text);
	width = filter_finish(maker, seed, 1, &filter);
	FUZZ_CHECK(count <= FILTER_PROBES_MAX && filter.n == (size_t)width * FILTER_SLICES);
	for (size_t i = 0; width > 0 && i < count; i++)
		FUZZ_CHECK(filter_passes(filter.p + (size_t)probes[i].slice * width, width, seed, probes[i]));
	buffer_fini(&filter);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	const struct bytes rest = bytes_from(bytes_make(data, size), 3);

	if (size < 3)
		return 0;
	check_block(&(struct block_shape){ data[0], { data[1], data[2] } }, rest);
	check_filter(rest, data[0], bytes_sub(rest, data[1], data[2]));
	return 0;
}
