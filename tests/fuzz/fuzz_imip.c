/* Any mail is read. A scheduling message that is found can be sent again, and is then found unchanged. */
#include "fuzz.h"
#include "imip.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	static const struct mime_limits limits = { .parts = 100, .depth = 10, .header = 1 << 16 };
	struct imip_received first, second;
	struct imip_letter letter = { .id = "1", .recipients = &first.sender, .recipient_count = 1 };
	struct buffer mail = { 0 };
	struct arena a = { 0 };

	if (imip_read(bytes_make(data, size), &limits, &a, &first) == NULL) {
		letter.sender = first.sender;
		letter.text = first.text;
		if (imip_write(&mail, &letter)) {
			FUZZ_CHECK(imip_read(buffer_bytes(&mail), &limits, &a, &second) == NULL);
			FUZZ_CHECK(bytes_equal(first.text, second.text));
			FUZZ_CHECK(mime_field(mime_header_of(buffer_bytes(&mail)), "Bcc").p == NULL);
		}
	}
	buffer_fini(&mail);
	arena_fini(&a);
	return 0;
}
