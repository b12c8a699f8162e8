/* fuzz_s3_xml.c - an S3 server's response. */
#include "fuzz.h"
#include "s3_xml.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct arena a = { 0 };
	struct s3_document d;

	if (!s3_xml_parse(&a, bytes_make(data, size), &d))
		FUZZ_CHECK(d.root.n == 0 && d.objects == NULL);
	fuzz_touch(d.code);
	fuzz_touch(d.message);
	fuzz_touch(d.upload_id);
	fuzz_touch(d.next_token);
	arena_fini(&a);
	return 0;
}
