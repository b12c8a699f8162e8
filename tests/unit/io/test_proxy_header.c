/* test_proxy_header.c - PROXY headers, and who has to send one. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "balancers.h"

#define BALANCER "198.51.100.1:9"
#define V1(s) BYTES_LIT("PROXY " s "\r\n")
#define V2(s) BYTES_LIT("\r\n\r\n\0\r\nQUIT\n" s)
#define PORTS "\x12\x67\0\x8f"
#define FOUR "\xc0\0\2\1\xc0\0\2\2" PORTS
#define SIX "\x20\1\x0d\xb8\0\0\0\0\0\0\0\0\0\0\0\1"
#define FULL "ffff:ffff:ffff:ffff:ffff:ffff:ffff:ffff"

static void headers_name_their_client_wherever_they_are_split(void **state)
{
	const struct {
		struct bytes in;
		const char *peer;
		bool is_tls;
	} rows[] = {
		{ V1("TCP4 192.0.2.1 192.0.2.2 0 143"), "192.0.2.1:0", false },
		{ V1("TCP6 " FULL " " FULL " 65535 65535"), "[" FULL "]:65535", false },
		{ V1("TCP6 ::FFFF:192.0.2.1 ::1 1 2"), "192.0.2.1:1", false },
		{ V1("TCP4 127.0.0.1 127.0.0.1 1 2"), BALANCER, false },
		{ V1("TCP6 ::1 ::1 1 2"), BALANCER, false },
		{ V1("TCP6 ::ffff:127.0.0.9 ::1 1 2"), BALANCER, false },
		{ V1("UNKNOWN"), BALANCER, false },
		{ V1("UNKNOWN " FULL " " FULL " 65535 65535"), BALANCER, false },
		{ V2("\x20\0\0\0"), BALANCER, false },
		{ V2("\x20\x11\0\x0c" FOUR), BALANCER, false },
		{ V2("\x21\0\0\1x"), BALANCER, false },
		{ V2("\x21\x12\0\x0c" FOUR), BALANCER, false },
		{ V2("\x21\x11\0\x0c" FOUR), "192.0.2.1:4711", false },
		{ V2("\x21\x21\0\x24" SIX SIX PORTS), "[2001:db8::1]:4711", false },
		{ V2("\x21\x11\0\x1b" FOUR "\4\0\0\xea\0\1x\x20\0\5\1\0\0\0\0"), "192.0.2.1:4711", true },
		{ V2("\x21\x11\0\x14" FOUR "\x20\0\5\0\0\0\0\0"), "192.0.2.1:4711", false },
	};

	(void)state;
	for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
		char peer[64] = BALANCER;
		struct proxy_header h;

		for (size_t n = 0; n <= rows[i].in.n + 1; n++) /* the last has the literal's NUL behind the header */
			assert_int_equal(proxy_header_parse(bytes_make(rows[i].in.p, n), &h, NULL),
			                 n < rows[i].in.n ? PROXY_PARSE_MORE : PROXY_PARSE_OK);
		balancers_name_client(&h, peer, sizeof(peer));
		assert_string_equal(peer, rows[i].peer);
		assert_int_equal(h.size, rows[i].in.n);
		assert_int_equal(h.is_tls, rows[i].is_tls);
	}
}

static void malformed_headers_are_refused_with_the_reason(void **state)
{
	const struct {
		struct bytes in;
		const char *why;
	} rows[] = {
		{ BYTES_LIT("p"), "no PROXY header" },
		{ BYTES_LIT("PROXY UNKNOWN\n"), "CRLF" },
		{ V1(""), "TCP4" },
		{ V1("UNKNOWN " FULL " " FULL " 65535 655350"), "107" },
		{ V1("TCP4 ::1 ::1 1 2"), "addresses" },
		{ V1("TCP6 ::1 192.0.2.1 1 2"), "addresses" },
		{ V1("TCP4 192.0.2.01 192.0.2.1 1 2"), "addresses" },
		{ V1("TCP6 ::1\0x ::1 1 2"), "addresses" },
		{ V1("TCP6  ::1 ::1 1 2"), "addresses" },
		{ V1("TCP6 ::1 ::1 65536 2"), "ports" },
		{ V1("TCP6 ::1 ::1 01 2"), "ports" },
		{ V1("TCP6 ::1 ::1 1"), "ports" },
		{ V1("TCP6 ::1 ::1 1 2 "), "ports" },
		{ V2("\x31\0\0\0"), "version" },
		{ V2("\x22\0\0\0"), "command" },
		{ V2("\x21\x41\0\0"), "family" },
		{ V2("\x21\x13\0\0"), "transport" },
		{ V2("\x21\x11\x0f\xf1"), "4096" },
		{ V2("\x21\x11\0\x0b" FOUR), "addresses" },
		{ V2("\x21\x11\0\x0f" FOUR "\4\0\1x"), "beyond" },
		{ V2("\x21\x11\0\x0f" FOUR "\x20\0\0"), "SSL" },
		{ V2("\x21\x11\0\x13" FOUR "\3\0\4wxyz"), "checksum" },
	};

	(void)state;
	for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
		struct fault why = { 0 };
		struct proxy_header h;

		if (proxy_header_parse(rows[i].in, &h, &why) != PROXY_PARSE_BAD ||
		    strstr(why.what, rows[i].why) == NULL)
			fail_msg("row %zu: %s", i, why.what);
	}
}

#define NETWORKS "\nproxy_protocol_networks: "
#define SERVICES "\nproxy_protocol_services: "

static void only_configured_peers_and_services_have_a_header(void **state)
{
	struct config *c = config_parse(BYTES_LIT(NETWORKS "192.0.2.8/29 2001:db8::/32 ::ffff:127.0.0.0/104" SERVICES
	                                                   "imap lmtp"),
	                                "f", NULL);

	(void)state;
	assert_true(balancers_check(c, NULL));
	assert_true(balancers_send_header(c, "imap_listen", "192.0.2.15:1"));
	assert_true(balancers_send_header(c, "imap_listen", "[::ffff:192.0.2.8]:1"));
	assert_true(balancers_send_header(c, "imap_listen", "[2001:db8::5]:1"));
	assert_true(balancers_send_header(c, "lmtp_listen", "127.0.0.1:1"));
	assert_false(balancers_send_header(c, "lmtpsocket", "127.0.0.1:0"));
	assert_false(balancers_send_header(c, "imap_listen", "192.0.2.16:1"));
	assert_false(balancers_send_header(c, "imaps_listen", "192.0.2.15:1"));
	config_free(&c);
}

static void wrong_configurations_are_explained(void **state)
{
	static const char *const rows[][2] = {
		{ NETWORKS "192.0.2.0/33" SERVICES "imap", "\"192.0.2.0/33\" is no network" },
		{ NETWORKS "::1" SERVICES "admin", "\"admin\" is not one of" },
		{ NETWORKS "::1", "needs proxy_protocol_services" },
		{ SERVICES "imap", "needs proxy_protocol_networks" },
	};

	(void)state;
	for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
		struct fault why;
		struct config *c = config_parse(bytes_of(rows[i][0]), "f", &why);

		assert_false(balancers_check(c, &why));
		assert_non_null(strstr(why.what, rows[i][1]));
		config_free(&c);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(headers_name_their_client_wherever_they_are_split),
		cmocka_unit_test(malformed_headers_are_refused_with_the_reason),
		cmocka_unit_test(only_configured_peers_and_services_have_a_header),
		cmocka_unit_test(wrong_configurations_are_explained),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
