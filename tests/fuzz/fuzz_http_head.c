/* fuzz_http_head.c - the head of an HTTP message, as clients and the admin port read it. */
#include "fuzz.h"
#include "http_head.h"
#include "http_parser.h"
#include "http_url.h"

#define MAX_HEAD 200

static void parse_leniently(struct bytes in)
{
	struct http_parser p = { .max_lenient_head = MAX_HEAD };
	struct http_message m = { .defers_length_check = true };
	struct bytes rest = in;
	const enum http_parse result = http_parser_feed(&p, &m, &rest);

	FUZZ_CHECK(in.n - rest.n <= MAX_HEAD);
	FUZZ_CHECK((result == HTTP_PARSE_REFUSED) == (m.refusal != 0));
	FUZZ_CHECK(result == HTTP_PARSE_MORE || result == HTTP_PARSE_REFUSED || p.wants_close);
	http_message_fini(&m);
	http_parser_fini(&p);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	const struct bytes head = bytes_make(data, size);
	const struct bytes value = http_head_field(head, "Content-Length");
	struct buffer secret = { 0 };
	struct bytes user, password;

	parse_leniently(head);
	FUZZ_CHECK(bytes_find(value, '\n') == value.n);
	if (http_basic_credentials(http_head_field(head, "Authorization"), &secret, &user, &password)) {
		FUZZ_CHECK(user.n + 1 + password.n == secret.n);
		fuzz_touch(user);
		fuzz_touch(password);
	}
	buffer_fini(&secret);
	return 0;
}
