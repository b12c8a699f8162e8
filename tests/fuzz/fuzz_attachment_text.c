/* fuzz_attachment_text.c - the input is read as a message with attachments, and as an entry of the cache of their
 * texts.
 */
#include <string.h>
#include <xxhash.h>

#include "fuzz.h"
#include "mime_attachment.h"
#include "text_cache.h"

#define MAX_TEXT 65536

/* A type becomes an argument of the converter. */
static bool check_type(void *arg, const struct mime_attachment *a)
{
	(void)arg;
	FUZZ_CHECK(a->type[0] == '\0' || (a->type[0] >= 'a' && a->type[0] <= 'z' && strchr(a->type, '/') != NULL));
	FUZZ_CHECK(strlen(a->type) <= MIME_MAX_TYPE && strpbrk(a->type, " \t\r\n'\"$`;&|<>*\\") == NULL);
	return false;
}

static void check_round_trip(struct bytes text)
{
	struct text_entry in = { .timeout_s = text.n % 3, .memory = text.n }, out = { 0 };
	struct buffer file = { 0 };

	buffer_add(&in.text, text);
	text_entry_encode(&in, &file);
	FUZZ_CHECK(text_entry_decode(buffer_bytes(&file), text.n, &out) && bytes_equal(buffer_bytes(&out.text), text));
	FUZZ_CHECK(out.timeout_s == in.timeout_s && out.memory == in.memory);
	FUZZ_CHECK(!text_entry_decode(bytes_sub(buffer_bytes(&file), 0, file.n - 1), text.n, &out));
	buffer_fini(&file);
	buffer_fini(&in.text);
	buffer_fini(&out.text);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	static const struct mime_limits limits = { .parts = 20, .depth = 6, .header = 4096 };
	const struct bytes input = bytes_make(data, size);
	struct text_entry e = { 0 };
	struct buffer file = { 0 };

	mime_each_attachment(input, &limits, check_type, NULL);
	check_round_trip(input);
	buffer_add_u64le(&file, XXH3_64bits(data, size));
	buffer_add(&file, input);
	FUZZ_CHECK(!text_entry_decode(buffer_bytes(&file), MAX_TEXT, &e) || e.text.n <= MAX_TEXT);
	buffer_fini(&file);
	buffer_fini(&e.text);
	return 0;
}
