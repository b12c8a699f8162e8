/* test_http.c - the grammar of HTTP/1.1 requests, fields, percent-encoding and Basic credentials. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "http_parser.h"
#include "http_url.h"

#define POST "POST / HTTP/1.1\r\nHost: a\r\n"
#define CHUNKED POST "Transfer-Encoding: chunked\r\n\r\n"

/* Feed *IN in pieces of STEP bytes. The caller frees M_R. */
static enum http_parse parse_request(struct bytes *in, size_t step, struct http_message *m_r)
{
	struct http_parser p = { 0 };
	enum http_parse result = HTTP_PARSE_MORE;

	*m_r = (struct http_message){ .max_body = 16 };
	while (in->n > 0 && (result == HTTP_PARSE_MORE || result == HTTP_PARSE_HEAD)) {
		struct bytes piece = bytes_sub(*in, 0, step);
		const size_t n = piece.n;

		result = http_parser_feed(&p, m_r, &piece);
		*in = bytes_from(*in, n - piece.n);
	}
	http_parser_fini(&p);
	return result;
}

/* STATUS is 0 for a request that is accepted. */
static void assert_status(struct bytes request, unsigned status)
{
	static const size_t steps[] = { 1, 7, SIZE_MAX };

	for (size_t i = 0; i < sizeof(steps) / sizeof(steps[0]); i++) {
		struct bytes in = request;
		struct http_message m;
		const enum http_parse result = parse_request(&in, steps[i], &m);

		if (m.refusal != status || result != (status == 0 ? HTTP_PARSE_DONE : HTTP_PARSE_REFUSED))
			fail_msg("%u instead of %u for: %.*s", m.refusal, status,
			         BYTES_FMT(bytes_sub(request, 0, 200)));
		http_message_fini(&m);
	}
}

static void pipelined_requests_end_at_their_last_byte(void **state)
{
	static const char *const bodies[] = { "", "hello", "abc0123456789" };

	for (size_t step = 1; step < 300; step += 13) {
		struct bytes in = BYTES_LIT(
			"GET /a?b HTTP/1.1\r\nhOsT:\t a \r\n\r\n" POST "Content-Length: 5\r\n\r\nhello"
			"\r\n" CHUNKED "3;x=y;z\r\nabc\r\n00A\r\n0123456789\r\n0\r\nHost: b\r\n\r\nGET");

		for (size_t i = 0; i < 3; i++) {
			struct http_message m;

			assert_int_equal(parse_request(&in, step, &m), HTTP_PARSE_DONE);
			assert_true(bytes_equal_str(buffer_bytes(&m.body), bodies[i]));
			assert_true(bytes_equal_str(buffer_bytes(&m.host), "a"));
			assert_int_equal(http_fields_get(buffer_bytes(&m.fields), "Host", NULL), 1);
			http_message_fini(&m);
		}
		assert_true(bytes_equal_str(in, "GET"));
	}
}

static void each_request_gets_its_status(void **state)
{
	static const struct {
		const char *request;
		unsigned status;
	} rows[] = {
		{ "GET / HTTP/1.0\r\n\r\n", 0 },
		{ "GET HTTP://A:80 HTTP/1.1\r\nHost: a:80\r\n\r\n", 0 },
		{ "GET / HTTP/1.1\r\nHost: [::1]:8080\r\nX: \xc3\xa4\r\nEmpty:\r\n\r\n", 0 },
		{ "\x16", 400 },
		{ " GET / HTTP/1.1\r\n", 400 },
		{ "\r\n\r\n", 400 },
		{ "GET /\r\n", 400 },
		{ "GET  / HTTP/1.1\r\n", 400 },
		{ "GET / HTTP/1.1 \r\n", 400 },
		{ "GET /a b HTTP/1.1\r\n", 400 },
		{ "GET /a#b HTTP/1.1\r\n", 400 },
		{ "GET /\xc3\xa4 HTTP/1.1\r\n", 400 },
		{ "GET / http/1.1\r\n", 400 },
		{ "OPTIONS * HTTP/1.1\r\n", 400 },
		{ "GET / HTTP/1.1\n", 400 },
		{ "GET / HTTP/3.0\r\n", 505 },
		{ "CONNECT a:25 HTTP/1.1\r\n", 501 },
		{ "GET / HTTP/1.1\r\n\r\n", 400 },
		{ "GET http://b/ HTTP/1.1\r\nHost: a\r\n", 400 },
		{ "GET http://user@a/ HTTP/1.1\r\n", 400 },
		{ "GET / HTTP/1.1\r\nHost:\r\n", 400 },
		{ "GET / HTTP/1.1\r\nHost: a/b\r\n", 400 },
		{ "GET / HTTP/1.1\r\nHost: a:b\r\n", 400 },
		{ "GET / HTTP/1.1\r\nHost: [::1\r\n", 400 },
		{ POST "Host: a\r\n", 400 },
		{ POST "\n", 400 },
		{ POST "X: a\rY: b\r\n", 400 },
		{ POST "X: a\r\r\n", 400 },
		{ POST "X: a\x01\r\n", 400 },
		{ POST "X: a\r\n b\r\n", 400 },
		{ POST "X\r\n", 400 },
		{ POST ": a\r\n", 400 },
		{ POST "Content-Length : 1\r\n", 400 },
		{ POST "Content-Length: 1\r\nContent-Length: 1\r\n", 400 },
		{ POST "Content-Length: 1, 1\r\n", 400 },
		{ POST "Content-Length: +1\r\n", 400 },
		{ POST "Content-Length: 0x1\r\n", 400 },
		{ POST "Content-Length:\r\n", 400 },
		{ POST "Content-Length: 18446744073709551617\r\n", 400 },
		{ POST "Content-Length: 17\r\n\r\n", 413 },
		{ POST "Content-Length: 0\r\nTransfer-Encoding: chunked\r\n\r\n", 400 },
		{ POST "Transfer-Encoding: chunked\r\nContent-Length: 99\r\n\r\n", 400 },
		{ POST "Transfer-Encoding: chunked\r\nTransfer-Encoding: chunked\r\n", 400 },
		{ POST "Transfer-Encoding: chunked, identity\r\n", 400 },
		{ POST "Transfer-Encoding: \vchunked\r\n", 400 },
		{ POST "Transfer-Encoding:\r\n", 400 },
		{ POST "Transfer-Encoding: gzip, chunked\r\n", 501 },
		{ "POST / HTTP/1.0\r\nTransfer-Encoding: chunked\r\n", 400 },
		{ POST "Expect: 200-ok\r\n", 417 },
		{ CHUNKED "\r\n", 400 },
		{ CHUNKED "1\n", 400 },
		{ CHUNKED "1 \r\n", 400 },
		{ CHUNKED "-1\r\n", 400 },
		{ CHUNKED "0x1\r\n", 400 },
		{ CHUNKED "1;\r\n", 400 },
		{ CHUNKED "1;a=\"b\r\n", 400 },
		{ CHUNKED "10000000000000001\r\n", 400 },
		{ CHUNKED "1\r\nabc", 400 },
		{ CHUNKED "1\r\na\n", 400 },
		{ CHUNKED "1\r\nab\n", 400 },
		{ CHUNKED "0\r\nGET / HTTP/1.1\r\n", 400 },
		{ CHUNKED "1\r\na\r\n10\r\n", 413 },
	};

	for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++)
		assert_status(bytes_of(rows[i].request), rows[i].status);
	assert_status(BYTES_LIT(POST "X: a\0b\r\n"), 400);
}

static void assert_status_of_repeated(const char *before, const char *part, size_t count, const char *after,
                                      unsigned status)
{
	struct buffer request = { 0 };

	buffer_add_str(&request, before);
	for (size_t i = 0; i < count; i++)
		buffer_add_str(&request, part);
	buffer_add_str(&request, after);
	assert_status(buffer_bytes(&request), status);
	buffer_fini(&request);
}

static void limits_are_exact(void **state)
{
	const size_t room = HTTP_MAX_FIELD_BYTES - (sizeof("Host: a\r\nX: \r\n") - 1);

	assert_status_of_repeated("GET ", "/", HTTP_MAX_TARGET, " HTTP/1.0\r\n\r\n", 0);
	assert_status_of_repeated("GET ", "/", HTTP_MAX_TARGET + 1, " HTTP/1.0\r\n\r\n", 414);
	assert_status_of_repeated("GET ", "/", 2 * HTTP_MAX_TARGET, "", 414);
	assert_status_of_repeated(POST, "X: y\r\n", HTTP_MAX_FIELDS - 1, "\r\n", 0);
	assert_status_of_repeated(POST, "X: y\r\n", HTTP_MAX_FIELDS, "\r\n", 431);
	assert_status_of_repeated(CHUNKED "0\r\n", "X: y\r\n", HTTP_MAX_FIELDS, "\r\n", 431);
	assert_status_of_repeated(POST "X: ", "y", room, "\r\n\r\n", 0);
	assert_status_of_repeated(POST "X: ", "y", room + 1, "\r\n\r\n", 431);
	assert_status_of_repeated(POST "X: ", " ", HTTP_MAX_FIELD_BYTES, "", 431);
	assert_status_of_repeated(CHUNKED "1;", "a", 300, "", 400);
}

static void fields_are_joined_and_cannot_be_injected(void **state)
{
	struct buffer fields = { 0 }, value = { 0 };

	http_fields_add(&fields, BYTES_LIT("cookie"), BYTES_LIT("a=1"));
	http_fields_add(&fields, BYTES_LIT("accept"), BYTES_LIT("x\r\ncookie:c=3"));
	http_fields_add(&fields, BYTES_LIT("cookie"), BYTES_LIT("b=2"));
	http_fields_add(&fields, BYTES_LIT("accept"), BYTES_LIT("y"));
	assert_int_equal(http_fields_get(buffer_bytes(&fields), "Cookie", &value), 2);
	assert_true(bytes_equal_str(buffer_bytes(&value), "a=1; b=2"));
	buffer_clear(&value);
	assert_int_equal(http_fields_get(buffer_bytes(&fields), "Accept", &value), 2);
	assert_true(bytes_equal_str(buffer_bytes(&value), "x  cookie:c=3, y"));
	buffer_fini(&value);
	buffer_fini(&fields);
}

static void escapes_are_decoded_or_refused(void **state)
{
	struct buffer to = { 0 };

	assert_true(http_percent_decode(BYTES_LIT("a+%2fb%00"), false, &to));
	assert_true(http_percent_decode(BYTES_LIT("+%2B"), true, &to));
	assert_true(bytes_equal(buffer_bytes(&to), BYTES_LIT("a+/b\0 +")));
	assert_false(http_percent_decode(BYTES_LIT("%"), false, &to));
	assert_false(http_percent_decode(BYTES_LIT("%4"), false, &to));
	assert_false(http_percent_decode(BYTES_LIT("%4g"), false, &to));
	buffer_fini(&to);
}

static void a_password_may_have_colons(void **state)
{
	static const char *const malformed[] = { "", "Basic", "Basic !", "Basic YQ==", "Bearer YTpi" };
	struct buffer secret = { 0 };
	struct bytes user, password;

	assert_true(http_basic_credentials(BYTES_LIT("bAsIc  YTpiOmM="), &secret, &user, &password));
	assert_true(bytes_equal_str(user, "a") && bytes_equal_str(password, "b:c"));
	for (size_t i = 0; i < sizeof(malformed) / sizeof(malformed[0]); i++) {
		buffer_clear(&secret);
		assert_false(http_basic_credentials(bytes_of(malformed[i]), &secret, &user, &password));
	}
	buffer_fini(&secret);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(pipelined_requests_end_at_their_last_byte),
		cmocka_unit_test(each_request_gets_its_status),
		cmocka_unit_test(limits_are_exact),
		cmocka_unit_test(fields_are_joined_and_cannot_be_injected),
		cmocka_unit_test(escapes_are_decoded_or_refused),
		cmocka_unit_test(a_password_may_have_colons),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
