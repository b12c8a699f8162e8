/* test_client.c - the IMAP client's steps, and the HTTP client's defaults against a server on loopback. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <netinet/in.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

#include "http_client.h"
#include "http_head.h"
#include "http_url.h"
#include "imap_client.h"
#include "thread.h"

static void expect_output(struct imap_client *c, const char *wanted)
{
	struct buffer all = { 0 };

	for (struct bytes data; imap_client_output(c, &data);)
		buffer_add(&all, data);
	buffer_add_u8(&all, '\0');
	assert_string_equal((const char *)all.p, wanted);
	buffer_fini(&all);
}

static enum imap_client_event feed(struct imap_client *c, const char *text)
{
	struct bytes in = bytes_of(text);

	return imap_client_input(c, &in, NULL);
}

static void imap_literals_and_challenges_wait_for_the_server(void **state)
{
	struct imap_client *c = imap_client_new(NULL);

	(void)state;
	imap_client_start(c, BYTES_LIT("A {2+}\r\nab"));
	expect_output(c, "R1 A {2+}\r\nab\r\n");
	assert_int_equal(feed(c, "R1 NO [X] no\r\n"), IMAP_CLIENT_DONE);

	c->waits_for_continuation = true;
	c->sasl_response = BYTES_LIT("c2VjcmV0");
	imap_client_start(c, BYTES_LIT("B {5}\r\n{1}\r\n {1}\r\nx"));
	assert_false(imap_client_is_done(c));
	expect_output(c, "R2 B {5}\r\n");
	assert_int_equal(feed(c, "* 1 EXISTS\r\n"), IMAP_CLIENT_UNTAGGED);
	expect_output(c, "");
	for (size_t i = 0; i < 4; i++) {
		assert_int_equal(feed(c, "+ \r\n"), IMAP_CLIENT_MORE);
		expect_output(c, (const char *[]){ "{1}\r\n {1}\r\n", "x\r\n", "c2VjcmV0\r\n", "\r\n" }[i]);
	}
	assert_int_equal(feed(c, "R1 OK of another command\r\n"), IMAP_CLIENT_BROKEN);
	imap_client_free(&c);
}

/* Answers COUNT requests on one connection with RESPONSE. */
struct test_server {
	int listener;
	const char *response;
	size_t count;
	char url[64];
	struct buffer request; /* the last one */
	atomic_bool has_accepted;
	pthread_t thread;
};

static void *serve(void *arg)
{
	struct test_server *s = arg;
	const int fd = accept(s->listener, NULL, NULL);
	const struct bytes response = bytes_of(s->response);
	uint8_t byte;

	(void)close(s->listener); /* a second connection is refused */
	s->has_accepted = true;
	for (size_t i = 0; i < s->count; i++) {
		buffer_clear(&s->request);
		while (!bytes_ends(buffer_bytes(&s->request), BYTES_LIT("\r\n\r\n")) && read(fd, &byte, 1) == 1)
			buffer_add_u8(&s->request, byte);
		(void)send(fd, response.p, response.n, MSG_NOSIGNAL);
	}
	while (read(fd, &byte, 1) == 1)
		;
	(void)close(fd);
	return NULL;
}

static void start_server(struct test_server *s, const char *response, size_t count)
{
	struct sockaddr_in address = { .sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK) };
	socklen_t size = sizeof(address);

	*s = (struct test_server){ .listener = socket(AF_INET, SOCK_STREAM, 0), .response = response, .count = count };
	assert_int_equal(bind(s->listener, (struct sockaddr *)&address, size), 0);
	assert_int_equal(listen(s->listener, 1), 0);
	assert_int_equal(getsockname(s->listener, (struct sockaddr *)&address, &size), 0);
	(void)snprintf(s->url, sizeof(s->url), "http://127.0.0.1:%u/a", ntohs(address.sin_port));
	assert_true(thread_start(&s->thread, "server", serve, s, NULL));
}

static void http_ignores_proxies_and_redirects_and_reuses_its_connection(void **state)
{
	struct http_client *c = http_client_new();
	struct buffer secret = { 0 };
	struct bytes user, password;
	struct http_response r;
	struct test_server s;

	(void)state;
	start_server(&s, "HTTP/1.1 302 Found\r\nlocation:  /b \r\nRetry-After: 7\r\nContent-Length: 0\r\n\r\n", 2);
	assert_int_equal(setenv("http_proxy", s.url, 1) + unsetenv("no_proxy") + unsetenv("NO_PROXY"), 0);
	for (int i = 0; i < 2; i++) {
		assert_true(http_client_send(c, &(struct http_request){ .url = s.url, .user = "u", .password = "p:q" },
		                             &r));
		assert_true(r.status == 302 && r.retry_after_s == 7);
		assert_true(bytes_equal_str(http_head_field(buffer_bytes(&r.head), "Location"), "/b"));
		http_response_fini(&r);
	}
	http_client_free(&c);
	assert_int_equal(pthread_join(s.thread, NULL), 0);
	/* A proxy would have received the complete URL. */
	assert_true(bytes_starts(buffer_bytes(&s.request), BYTES_LIT("GET /a HTTP/1.")));
	assert_true(http_basic_credentials(http_head_field(buffer_bytes(&s.request), "Authorization"), &secret, &user,
	                                   &password));
	assert_true(bytes_equal_str(user, "u") && bytes_equal_str(password, "p:q"));
	buffer_fini(&secret);
	buffer_fini(&s.request);
}

static bool has_accepted(void *server)
{
	return ((struct test_server *)server)->has_accepted;
}

static bool reject_body(void *arg, struct bytes data)
{
	(void)arg;
	(void)data;
	return false;
}

static void http_limits_end_a_request(void **state)
{
	const char *const five = "HTTP/1.1 200 OK\r\nContent-Length: 5\r\n\r\n12345";
	const struct {
		const char *response;
		struct http_request request;
		enum http_result result;
		const char *body;
	} rows[] = {
		{ five, { .max_body = 5 }, HTTP_ANSWERED, "12345" },
		{ five, { .max_body = 4 }, HTTP_TOO_LARGE, "" },
		{ five, { .max_body = 4, .truncates_body = true }, HTTP_ANSWERED, "1234" },
		{ five, { .on_body = reject_body }, HTTP_CANCELLED, "" },
		{ "", { .is_cancelled = has_accepted, .check_ms = 1 }, HTTP_CANCELLED, "" },
	};

	(void)state;
	for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
		struct http_request request = rows[i].request;
		struct http_response r;
		struct test_server s;

		start_server(&s, rows[i].response, 1);
		request.url = s.url;
		request.arg = &s;
		(void)http_client_send(NULL, &request, &r);
		assert_int_equal(r.result, rows[i].result);
		assert_true(bytes_equal_str(buffer_bytes(&r.body), rows[i].body));
		assert_int_equal(pthread_join(s.thread, NULL), 0);
		http_response_fini(&r);
		buffer_fini(&s.request);
	}
}

static void http_reads_no_files_and_stays_cancelled(void **state)
{
	char path[] = "/tmp/roost-client.XXXXXX", url[64];
	const int fd = mkstemp(path);
	struct http_request requests[200];
	struct http_response responses[200];
	struct http_client *c = http_client_new();

	(void)state;
	assert_int_equal(write(fd, "secret", 6), 6);
	(void)snprintf(url, sizeof(url), "file://%s", path);
	for (size_t i = 0; i < 200; i++)
		requests[i] = (struct http_request){ .url = url };
	for (int is_cancelled = 0; is_cancelled < 2; is_cancelled++) {
		http_client_send_all(c, requests, responses, 200); /* more than run concurrently */
		for (size_t i = 0; i < 200; i++) {
			assert_int_equal(responses[i].result, is_cancelled ? HTTP_CANCELLED : HTTP_FAILED);
			assert_int_equal(responses[i].body.n, 0);
			http_response_fini(&responses[i]);
		}
		http_client_cancel(c);
	}
	http_client_free(&c);
	assert_int_equal(close(fd) + unlink(path), 0);
}

/* These URLs are only parsed. */
static void a_url_is_private_by_its_scheme_or_its_real_host(void **state)
{
	static const struct {
		const char *url;
		bool is_valid, is_private, has_credentials;
	} rows[] = {
		{ "HTTPS://a.example/b@c", true, true, false },
		{ "http://127.0.0.1:2379", true, true, false },
		{ "http://[::1]/", true, true, false },
		{ "http://u:p@localhost", true, true, true },
		{ "http://a.example/", true, false, false },
		{ "http://localhost:x@a.example/", true, false, true },
		{ "http://127.0.0.1:1@a.example/", true, false, true },
		{ "http://127.a.example/", true, false, false },
		{ "http://a.example#@localhost/", true, false, false },
		{ "http://:p@a.example/", true, false, true },
		{ "ftp://localhost/", false, false, false },
		{ "localhost:80", false, false, false },
	};

	(void)state;
	for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
		struct http_url url;

		if (http_url_parse(rows[i].url, &url) != rows[i].is_valid || url.is_private != rows[i].is_private ||
		    url.has_credentials != rows[i].has_credentials)
			fail_msg("%s", rows[i].url);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(imap_literals_and_challenges_wait_for_the_server),
		cmocka_unit_test(http_ignores_proxies_and_redirects_and_reuses_its_connection),
		cmocka_unit_test(http_limits_end_a_request),
		cmocka_unit_test(http_reads_no_files_and_stays_cancelled),
		cmocka_unit_test(a_url_is_private_by_its_scheme_or_its_real_host),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
