/* fuzz_filter_block.c - the search index's blocks and filters. The input is a text after three bytes, of which the last
 * two choose the part of it that is searched for. Its block is also decoded and searched with a byte that they change.
 */
#include "alloc.h"
#include "filter_block.h"
#include "fuzz.h"
#include "index_maker.h"

#define MESSAGES 3

/* The messages have ever shorter ends of TEXT. */
static struct block_shape encode_text(struct bytes text, struct buffer *block)
{
	static struct index_maker *maker;
	struct entry_set set = { 0 };
	struct block_shape shape;

	if (maker == NULL)
		maker = index_maker_new();
	for (uint32_t i = 0; i < MESSAGES; i++) {
		index_maker_begin(maker, &set);
		index_maker_add_body(maker, bytes_from(text, i * text.n / MESSAGES), false);
		index_maker_add_value(maker, TERM_SUBJECT, bytes_sub(text, i, 20), false);
		(void)index_maker_finish(maker, i + 1, i + 1);
	}
	shape = block_encode(&set, set.entries, set.count, block);
	entry_set_fini(&set);
	return shape;
}

/* False: BLOCK is malformed. HAS_KEY is set for the messages with KEY in a word of their body. */
static bool search_block(const struct block_shape *shape, struct bytes block, struct bytes key, bool *has_key)
{
	struct term_group *groups = must_calloc(shape->groups.count, sizeof(*groups));
	bool ok = groups_read_directory(&shape->groups, bytes_from(block, block_offset(shape, BLOCK_DIRECTORY)),
	                                groups);

	for (size_t i = 0; ok && i < shape->groups.count; i++) {
		const struct bytes group = bytes_sub(block, block_offset(shape, BLOCK_GROUPS) + groups[i].at,
		                                     groups[i].size);

		if (groups[i].field == TERM_BODY)
			ok = group_search(&groups[i], group, key, false, has_key, MESSAGES);
	}
	free(groups);
	return ok;
}

static void check_block(struct bytes text, struct bytes key, size_t changed, uint8_t change)
{
	struct buffer block = { 0 }, again = { 0 };
	const struct block_shape shape = encode_text(text, &block);
	const bool may_search = key.n > 0 && bytes_find(key, TERM_END) == key.n;
	struct entry_set set = { 0 };
	bool has_key[MESSAGES] = { false };

	FUZZ_CHECK(block.n == block_size(&shape) && block_decode(&shape, buffer_bytes(&block), &set));
	(void)block_encode(&set, set.entries, set.count, &again);
	FUZZ_CHECK(bytes_equal(buffer_bytes(&again), buffer_bytes(&block)));
	FUZZ_CHECK(!may_search || search_block(&shape, buffer_bytes(&block), key, has_key));
	for (size_t i = 0; i < MESSAGES; i++) {
		const struct bytes body = bytes_from(text, i * text.n / MESSAGES);

		FUZZ_CHECK(!has_key[i] || bytes_search(body, key) < body.n);
	}
	block.p[block.n - 1 - changed % block.n] ^= change;
	if (block_decode(&shape, buffer_bytes(&block), &set))
		(void)block_encode(&set, set.entries + MESSAGES, MESSAGES, &again);
	if (may_search)
		(void)search_block(&shape, buffer_bytes(&block), key, has_key);
	entry_set_fini(&set);
	buffer_fini(&block);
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
	check_block(rest, bytes_sub(rest, data[1], data[2]), (size_t)data[1] << 8 | data[2], data[0]);
	check_filter(rest, data[0], bytes_sub(rest, data[1], data[2]));
	return 0;
}
