/* fuzz_checkpoint.c - the reader of checkpoints. The input becomes the content of blocks with correct checksums, so
 * that it reaches the decoders: a byte for the size of the pieces that are fed, then for each block its kind, a 16-bit
 * size and its content. A kind with the high bit set is compressed first. */
#include "checkpoint.h"
#include "compression.h"
#include "fuzz.h"
#include "index.h"

static void add_header(struct buffer *file)
{
	buffer_add_str(file, CHECKPOINT_MAGIC);
	buffer_add_u32le(file, 2);
	buffer_add_u32le(file, 0);
	buffer_add_u32le(file, 32);
	buffer_add_u32le(file, 0);
	buffer_add_u64le(file, entry_hash(buffer_bytes(file)));
}

static void add_block(struct buffer *file, uint8_t kind, struct bytes content)
{
	const size_t start = file->n;
	struct buffer frame = { 0 };

	if ((kind & 0x80) != 0) {
		buffer_add_u32le(&frame, (uint32_t)content.n);
		FUZZ_CHECK(compress_frame(&frame, content, 1));
		content = buffer_bytes(&frame);
	}
	buffer_add_str(file, "RCB1");
	buffer_add_u32le(file, kind & 7);
	buffer_add_u64le(file, content.n);
	buffer_add_u64le(file, entry_hash(content));
	buffer_add_u64le(file, entry_hash(bytes_from(buffer_bytes(file), start)));
	buffer_add(file, content);
	buffer_fini(&frame);
}

static bool count_record(void *arg, size_t table, struct bytes key, struct bytes value, struct fault *why)
{
	(void)why;
	FUZZ_CHECK(table < CHECKPOINT_TABLES_MAX && key.n > 0 && key.n <= KV_KEY_MAX);
	fuzz_touch(key);
	fuzz_touch(value);
	++*(size_t *)arg;
	return true;
}

static void touch_body(void *arg, lsn_t body, const struct index_body *b)
{
	(void)arg;
	(void)body;
	if (b != NULL)
		fuzz_touch(b->structure);
}

static size_t count_records(struct bytes file, size_t piece)
{
	size_t count = 0;
	struct checkpoint_reader r = { .record = count_record, .body = touch_body, .arg = &count };
	struct fault why;

	while (file.n > 0 && checkpoint_feed(&r, bytes_sub(file, 0, piece), &why))
		file = bytes_from(file, piece);
	checkpoint_reader_fini(&r);
	return count;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct bytes in = bytes_make(data, size);
	const size_t piece = fuzz_chunk(fuzz_take_byte(&in));
	struct buffer file = { 0 };

	(void)count_records(in, piece);
	add_header(&file);
	while (in.n > 0) {
		const uint8_t kind = fuzz_take_byte(&in), low = fuzz_take_byte(&in), high = fuzz_take_byte(&in);
		const size_t n = (size_t)high << 8 | low;

		add_block(&file, kind, bytes_sub(in, 0, n));
		in = bytes_from(in, n);
	}
	FUZZ_CHECK(count_records(buffer_bytes(&file), piece) == count_records(buffer_bytes(&file), SIZE_MAX));
	buffer_fini(&file);
	return 0;
}
