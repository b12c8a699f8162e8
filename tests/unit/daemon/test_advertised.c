/* Where other daemons are told to call one that listens at one address, at all, or at loopback only. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include <cmocka.h>

#include "advertised.h"

int gethostname(char *name, size_t size)
{
	(void)snprintf(name, size, "host.example");
	return 0;
}

static void each_address_that_is_bound_is_told_with_a_host_that_others_can_call(void **state)
{
	static const struct {
		const char *config, *own, *bound, *told;
	} rows[] = {
		/* A single address, and loopback. */
		{ "", "198.51.100.1", "192.0.2.1:143", "192.0.2.1:143" },
		{ "", "198.51.100.1", "127.0.0.1:143", "127.0.0.1:143" },
		{ "", "198.51.100.1", "[::1]:143", "[::1]:143" },
		{ "", "198.51.100.1", "", "" },
		/* All addresses: the one that the mupdate server is called from. */
		{ "imap_listen: 0.0.0.0:143", "192.0.2.1", "0.0.0.0:143", "192.0.2.1:143" },
		{ "imap_listen: [::]:143", "192.0.2.1", "[::]:143", "192.0.2.1:143" },
		{ "imap_listen: [::]:143", "2001:db8::1", "[::]:143", "[2001:db8::1]:143" },
		{ "imap_listen: *:143", "2001:db8::1", "0.0.0.0:143", "[2001:db8::1]:143" },
		{ "imap_listen: *:143", "127.0.0.1", "0.0.0.0:143", "127.0.0.1:143" },
		/* That one leads elsewhere, or nowhere. */
		{ "imap_listen: 0.0.0.0:143", "2001:db8::1", "0.0.0.0:143", "host.example:143" },
		{ "imap_listen: 0.0.0.0:143", "::1", "0.0.0.0:143", "127.0.0.1:143" },
		{ "imap_listen: *:143", "fe80::1", "0.0.0.0:143", "host.example:143" },
		{ "imap_listen: *:143", "", "0.0.0.0:143", "0.0.0.0:143" },
		/* The operator knows. */
		{ "advertised_host: mail.example", "192.0.2.1", "0.0.0.0:143", "mail.example:143" },
		{ "advertised_host: mail.example", "192.0.2.1", "192.0.2.1:143", "mail.example:143" },
		{ "advertised_host: mail.example", "192.0.2.1", "127.0.0.1:143", "127.0.0.1:143" },
		{ "advertised_host: 2001:db8::2", "192.0.2.1", "[::]:143", "[2001:db8::2]:143" },
		{ "advertised_host: [2001:db8::2]", "192.0.2.1", "[::]:143", "[2001:db8::2]:143" },
	};

	(void)state;
	for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
		struct fault why;
		struct config *c = config_parse(bytes_of(rows[i].config), "test", &why);
		struct services at = { 0 }, told;

		assert_non_null(c);
		assert_true(services_set(&at, SERVICE_IMAP, bytes_of(rows[i].bound)));
		told = advertised_services(c, bytes_of(rows[i].own), &at);
		assert_string_equal(told.at[SERVICE_IMAP], rows[i].told);
		assert_string_equal(told.at[SERVICE_LMTP], "");
		config_free(&c);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(each_address_that_is_bound_is_told_with_a_host_that_others_can_call),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
