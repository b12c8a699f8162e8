/* fuzz_cyrus_files.c - any bytes are read or refused as each of Cyrus's files; what is read is ordered and bounded. */
#include "cyrus_files.h"
#include "fuzz.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	const struct bytes in = bytes_make(data, size);
	struct arena a = { 0 };
	struct cyrus_header h;
	struct cyrus_index x;
	struct cyrus_db db;
	struct fault why;

	FUZZ_CHECK(!cyrus_header_read(in, &a, &h, &why) || h.unique_id.n > 0);
	FUZZ_CHECK(!cyrus_seen_read(in, &a, &db, &why) || db.count <= size);
	FUZZ_CHECK(!cyrus_subs_read(in, BYTES_LIT("user.x"), &a, &db, &why) || db.count <= size);
	/* The first word of an index is not looked at: here it says where cyrus.expunge begins. */
	if (cyrus_index_read(in, bytes_from(in, cyrus_number(in, 0, 4)), &a, &x, &why)) {
		for (size_t i = 0; i < x.count; i++)
			FUZZ_CHECK(x.records[i].uid > (i > 0 ? x.records[i - 1].uid : 0) &&
			           x.records[i].uid <= x.last_uid);
	}
	arena_fini(&a);
	return 0;
}
