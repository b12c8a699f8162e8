/* test_device.c - the addresses, identities and networks of devices. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "device.h"
#include "device_network.h"
#include "ip_address.h"

#define LETTERS_16 "abcdefghijklmnop"
#define LETTERS_64 LETTERS_16 LETTERS_16 LETTERS_16 LETTERS_16

static void assert_spelling(const struct buffer *spelled, const char *wanted)
{
	assert_int_equal(spelled->n, strlen(wanted));
	assert_memory_equal(spelled->p, wanted, spelled->n);
}

static void an_address_has_one_spelling(void **state)
{
	static const struct {
		const char *in, *want;
	} rows[] = {
		{ "Scanner@Example.ORG", "scanner@example.org" },
		{ "no-reply.shop_2+eu@example.org", "no-reply.shop_2+eu@example.org" },
		{ "fax@b\xc3\xbc"
		  "cher.example",
		  "fax@xn--bcher-kva.example" },
		{ LETTERS_64 "@example.org", LETTERS_64 "@example.org" },
	};

	for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
		struct buffer spelled = { 0 };

		assert_true(device_spell_address(bytes_of(rows[i].in), &spelled, NULL));
		assert_spelling(&spelled, rows[i].want);
		buffer_fini(&spelled);
	}
}

static void an_address_that_programs_could_read_differently_is_refused(void **state)
{
	static const char *const rows[] = {
		"",
		"scanner",
		"scanner@",
		"@example.org",
		"a@b@example.org",
		"a%b@example.org",
		"a!b@example.org",
		"\"a\"@example.org",
		"a b@example.org",
		"a,b@example.org",
		"a..b@example.org",
		".a@example.org",
		"a.@example.org",
		"-a@example.org",
		"a@example.org.",
		"a@[192.0.2.1]",
		"a\n@example.org",
		"device:a@example.org",
		"x" LETTERS_64 "@example.org",
	};

	for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
		struct buffer spelled = { 0 };

		if (device_spell_address(bytes_of(rows[i]), &spelled, NULL))
			fail_msg("%s is accepted", rows[i]);
		assert_int_equal(spelled.n, 0);
	}
}

static void an_identity_has_only_its_own_address(void **state)
{
	const struct bytes identity = BYTES_LIT("device:scanner@example.org");

	assert_true(device_identity_has_address(identity, BYTES_LIT("SCANNER@example.org")));
	assert_false(device_identity_has_address(identity, BYTES_LIT("scanner+x@example.org")));
	assert_false(device_identity_has_address(identity, BYTES_LIT("scanner@example.org.example")));
	assert_false(device_identity_has_address(identity, BYTES_NONE));
	assert_false(device_identity_has_address(BYTES_LIT("scanner@example.org"), BYTES_LIT("scanner@example.org")));
	assert_false(device_identity_has_address(BYTES_LIT("device:"), BYTES_NONE));
}

static void a_network_has_one_spelling(void **state)
{
	static const struct {
		const char *in, *want;
	} rows[] = {
		{ "192.0.2.40", "192.0.2.40" },
		{ "192.0.2.40/32", "192.0.2.40" },
		{ "10.1.2.0/24", "10.1.2.0/24" },
		{ "::ffff:192.0.2.32/124", "192.0.2.32/28" },
		{ "2001:DB8:0:0100:0::/56", "2001:db8:0:100::/56" },
		{ "fd00::1/128", "fd00::1" },
	};

	for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
		struct buffer spelled = { 0 };

		assert_true(device_network_spell(bytes_of(rows[i].in), &spelled, NULL));
		assert_spelling(&spelled, rows[i].want);
		buffer_fini(&spelled);
	}
}

static void a_network_that_could_admit_strangers_is_refused(void **state)
{
	static const struct {
		const char *in, *reason;
	} rows[] = {
		{ "0.0.0.0/0", "too wide" },
		{ "192.0.2.0/23", "too wide" },
		{ "2001:db8::/55", "too wide" },
		{ "::ffff:0.0.0.0/96", "too wide" },
		{ "::ffff:0.0.0.0/64", "must be an IP address" },
		{ "::/64", "loopback" },
		{ "::1", "loopback" },
		{ "127.0.1.0/24", "loopback" },
		{ "::ffff:127.0.0.1", "loopback" },
		{ "64:ff9b::/96", "IPv4 clients" },
		{ "2001:0:c000:201::/64", "Teredo" },
		{ "fe80::1", "link-local" },
		{ "169.254.0.7", "link-local" },
		{ "0.0.0.0", "no client" },
		{ "255.255.255.255", "no client" },
		{ "ff02::1", "no client" },
		{ "192.0.2.40/24", "192.0.2.40 for that address alone, or 192.0.2.0/24" },
		{ "192.0.2.40/33", "must be an IP address" },
		{ "192.0.2.40/", "must be an IP address" },
		{ "scanner.example.org", "must be an IP address" },
		{ "", "must be an IP address" },
	};

	for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
		struct buffer spelled = { 0 };
		struct fault why = { 0 };

		if (device_network_spell(bytes_of(rows[i].in), &spelled, &why) ||
		    strstr(why.what, rows[i].reason) == NULL)
			fail_msg("%s: %s", rows[i].in, why.what);
	}
}

static void a_client_is_matched_in_any_spelling(void **state)
{
	static const struct {
		const char *network, *client;
		bool want;
	} rows[] = {
		{ "192.0.2.32/28", "192.0.2.47", true },
		{ "192.0.2.32/28", "192.0.2.48", false },
		{ "192.0.2.40", "::ffff:192.0.2.40", true },
		{ "192.0.2.40", "c000:228::", false },
		{ "192.0.2.40", "unknown", false },
		{ "2001:db8:0:100::/56", "2001:DB8:0:1ff::1", true },
		{ "2001:db8:0:100::/56", "2001:db8:0:200::1", false },
		{ "", "", false },
	};

	for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
		if (ip_network_text_has(bytes_of(rows[i].network), bytes_of(rows[i].client)) != rows[i].want)
			fail_msg("%s in %s", rows[i].client, rows[i].network);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(an_address_has_one_spelling),
		cmocka_unit_test(an_address_that_programs_could_read_differently_is_refused),
		cmocka_unit_test(an_identity_has_only_its_own_address),
		cmocka_unit_test(a_network_has_one_spelling),
		cmocka_unit_test(a_network_that_could_admit_strangers_is_refused),
		cmocka_unit_test(a_client_is_matched_in_any_spelling),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
