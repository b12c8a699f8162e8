/* fuzz_mbox.c - one message of an mbox file, read in each dialect. */
#include "fuzz.h"
#include "import_files.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	const struct bytes raw = bytes_make(data, size);
	struct arena a = { 0 };
	int64_t date;

	(void)mbox_from_date(bytes_sub(raw, 0, bytes_find(raw, '\n')), true, &date);
	(void)mbox_dialect_of(raw);
	for (enum mbox_dialect dialect = MBOX_PLAIN; dialect <= MBOX_TAKEOUT; dialect++) {
		struct mbox_fields fields;
		struct buffer text = { 0 };

		mbox_read_fields(raw, dialect, &fields);
		mbox_add_text(&text, raw, dialect);
		for (size_t i = 0; dialect != MBOX_ROOST && i < text.n; i++) /* an export can be verbatim */
			FUZZ_CHECK(text.p[i] != '\n' || (i > 0 && text.p[i - 1] == '\r'));
		(void)mbox_digest(&a, raw, dialect);
		buffer_fini(&fields.flags);
		buffer_fini(&text);
	}
	arena_fini(&a);
	return 0;
}
