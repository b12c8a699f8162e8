/* fuzz_http_head.c - the head of an HTTP message, as the trace port reads it before a login. */
#include "fuzz.h"
#include "http_head.h"
#include "http_url.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	const struct bytes head = bytes_make(data, http_head_size(bytes_make(data, size)));
	const struct bytes value = http_head_field(head, "Content-Length");
	struct buffer secret = { 0 };
	struct bytes user, password;

	FUZZ_CHECK(head.n <= size && http_head_size(head) == head.n);
	FUZZ_CHECK(bytes_find(value, '\n') == value.n);
	FUZZ_CHECK(!http_head_is_request(head, "POST", "/trace") || bytes_starts(head, BYTES_LIT("POST /trace ")));
	if (http_basic_credentials(http_head_field(head, "Authorization"), &secret, &user, &password)) {
		FUZZ_CHECK(user.n + 1 + password.n == secret.n);
		fuzz_touch(user);
		fuzz_touch(password);
	}
	buffer_fini(&secret);
	return 0;
}
