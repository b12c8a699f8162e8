/* fuzz_csync.c - input gives the same events wherever it is cut; any text is read as it was written. */
#include "csync_read.h"
#include "csync_write.h"
#include "fuzz.h"

static void trace_value(struct buffer *to, const struct csync_value *v)
{
	buffer_add_u8(to, (uint8_t)v->kind);
	buffer_add_bytes32(to, v->key);
	buffer_add_bytes32(to, v->text);
	for (v = v->first; v != NULL; v = v->next)
		trace_value(to, v);
}

static void trace(struct bytes in, size_t piece, struct buffer *to)
{
	struct csync_reader r = { .max_bytes = 4096, .reads_answers = in.n % 2 == 1 };
	enum csync_event event = CSYNC_MORE;

	for (; in.n > 0 && event != CSYNC_BAD; in = bytes_from(in, piece)) {
		struct cursor c = cursor_of(bytes_sub(in, 0, piece));

		while (event != CSYNC_BAD && (event = csync_read(&r, &c)) != CSYNC_MORE) {
			if (event == CSYNC_FILE_DATA)
				buffer_add(to, r.data);
			else if (event == CSYNC_LINE || event == CSYNC_RECORD)
				trace_value(to, event == CSYNC_LINE ? &r.line : r.record);
			else
				buffer_add_u8(to, (uint8_t)event);
		}
	}
	csync_reader_fini(&r);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	const struct bytes in = bytes_make(data, size);
	struct buffer whole = { 0 }, cut = { 0 };
	struct csync_writer w = { .out = &whole };
	struct csync_reader r = { .max_bytes = size + 4096 };
	struct cursor c;

	trace(in, size, &whole);
	trace(in, 1, &cut);
	FUZZ_CHECK(bytes_equal(buffer_bytes(&whole), buffer_bytes(&cut)));
	buffer_clear(&whole);
	csync_put_text(&w, NULL, in);
	csync_end_line(&w);
	c = cursor_of(buffer_bytes(&whole));
	FUZZ_CHECK(csync_read(&r, &c) == CSYNC_LINE && r.line.count == 1 && bytes_equal(r.line.first->text, in));
	csync_reader_fini(&r);
	buffer_fini(&whole);
	buffer_fini(&cut);
	return 0;
}
