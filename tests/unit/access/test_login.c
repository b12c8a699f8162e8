/* test_login.c - who waits how long at the gate (login_throttle.h), by its own clock. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#include <cmocka.h>

#include "login_throttle.h"

static struct config *cfg;

static struct throttle *throttle(size_t max_addresses)
{
	const struct throttle_options o = { .delay_ms = 100,
		                            .delay_max_ms = 1000,
		                            .forget_ms = 60000,
		                            .max_addresses = max_addresses,
		                            .trusted = cfg };
	struct fault why;
	struct throttle *g = throttle_new(&o, &why);

	assert_non_null(g);
	return g;
}

static int read_config(void **state)
{
	struct fault why;

	(void)state;
	cfg = config_parse(BYTES_LIT("login_trusted_networks: 127.0.0.0/8 10.1.2.0/23 2001:db8:1::/48\n"), "test",
	                   &why);
	return cfg == NULL;
}

static int free_config(void **state)
{
	(void)state;
	config_free(&cfg);
	return 0;
}

/* How long a stranger's attempt at NOW has to wait for the next turn. */
static uint64_t wait_of(struct throttle *g, const char *peer, uint64_t now)
{
	const struct throttle_address a = throttle_address_of(g, peer);
	struct gate_attempt attempt = { .name = 1 };
	uint64_t ms = 0;

	throttle_enter(g, &a, &attempt, now);
	assert_int_not_equal(throttle_poll(g, &a, &attempt, now, &ms), GATE_REFUSED);
	(void)throttle_leave(g, &a, &attempt, GATE_UNCHECKED, now);
	return ms;
}

static unsigned failed(struct throttle *g, const char *peer, uint64_t now, uint64_t what)
{
	const struct throttle_address a = throttle_address_of(g, peer);
	struct gate_attempt attempt = { .name = 1, .what = what };

	throttle_enter(g, &a, &attempt, now);
	assert_true(attempt.is_admitted);
	(void)throttle_leave(g, &a, &attempt, GATE_WRONG, now);
	return throttle_guesses(g, &a, now);
}

static void delays_double_up_to_the_most(void **state)
{
	static const uint64_t want[] = { 0, 100, 200, 400, 800, 1000, 1000 };
	struct throttle *g = throttle(16);

	(void)state;
	for (unsigned n = 0; n < sizeof(want) / sizeof(want[0]); n++)
		assert_int_equal(throttle_delay_ms(g, n), want[n]);
	assert_int_equal(throttle_delay_ms(g, 1000000), 1000);
	throttle_free(&g);
}

static void an_address_that_failed_waits_and_others_do_not(void **state)
{
	struct throttle *g = throttle(16);

	(void)state;
	assert_int_equal(wait_of(g, "192.0.2.1:1000", 5000), 0);
	assert_int_equal(failed(g, "192.0.2.1:1000", 5000, 0), 1);
	assert_int_equal(wait_of(g, "192.0.2.1:1001", 5000), 150);
	assert_int_equal(wait_of(g, "192.0.2.2:1000", 5000), 0);
	assert_int_equal(failed(g, "192.0.2.1:1000", 5150, 0), 2);
	assert_int_equal(wait_of(g, "192.0.2.1:1001", 5150), 300);
	assert_int_equal(wait_of(g, "192.0.2.1:1001", 5450), 0);
	assert_int_equal(wait_of(g, "192.0.2.1:1002", 5450), 0);
	assert_int_equal(throttle_count(g, 5450), 1);
	throttle_free(&g);
}

static void an_old_password_is_remembered_among_many_guesses(void **state)
{
	struct throttle *g = throttle(16);

	for (uint64_t i = 0; i < GATE_MAX_GUESSES + 10; i++) {
		assert_int_equal(failed(g, "192.0.2.1:1", i * 120000, 7), i == 0);
		assert_int_equal(failed(g, "192.0.2.1:1", i * 120000 + 60000, 8 + i), 1);
	}
	throttle_free(&g);
}

static void the_same_again_is_no_new_failure(void **state)
{
	struct throttle *g = throttle(16);

	(void)state;
	assert_int_equal(failed(g, "192.0.2.1:1", 1000, 7), 1);
	for (unsigned i = 0; i < 50; i++)
		assert_int_equal(failed(g, "192.0.2.1:1", 1000 + i * 1000, 7), 1);
	assert_int_equal(failed(g, "192.0.2.1:1", 52000, 8), 2);
	assert_int_equal(failed(g, "192.0.2.1:1", 53000, 0), 3);
	assert_int_equal(failed(g, "192.0.2.1:1", 54000, 0), 4);
	throttle_free(&g);
}

static void what_is_long_ago_is_forgotten(void **state)
{
	struct throttle *g = throttle(16);

	(void)state;
	(void)failed(g, "192.0.2.1:1", 1000, 0);
	(void)failed(g, "192.0.2.1:1", 2000, 0);
	assert_int_equal(wait_of(g, "192.0.2.1:1", 2000 + 60000), 0);
	assert_int_equal(throttle_count(g, 2000 + 60000), 0);
	assert_int_equal(failed(g, "192.0.2.1:1", 63000, 0), 1);
	throttle_free(&g);
}

static void a_full_table_forgets_who_was_quiet_longest(void **state)
{
	struct throttle *g = throttle(16);
	char peer[32];

	(void)state;
	for (unsigned i = 0; i < 16; i++) {
		(void)snprintf(peer, sizeof(peer), "192.0.2.%u:1", i);
		(void)failed(g, peer, 1000 + i, 0);
	}
	(void)failed(g, "192.0.2.0:1", 1150, 7);
	for (unsigned i = 0; i < 1000; i++) {
		(void)snprintf(peer, sizeof(peer), "198.51.%u.%u:1", i / 250, i % 250);
		(void)failed(g, peer, 1200, 0);
		(void)failed(g, "192.0.2.0:1", 1200, 7);
		assert_true(throttle_count(g, 2000) <= 16);
	}
	assert_true(wait_of(g, "192.0.2.0:1", 1200) > 0);
	assert_int_equal(wait_of(g, "192.0.2.1:1", 1200), 0);
	throttle_free(&g);
}

static void a_network_of_ipv6_is_one_address(void **state)
{
	struct throttle *g = throttle(16);

	(void)state;
	(void)failed(g, "[2001:db8::1]:1000", 1000, 0);
	assert_int_equal(wait_of(g, "[2001:db8::ffff:1]:1000", 1000), 150);
	assert_int_equal(wait_of(g, "[2001:db8:0:1::1]:1000", 1000), 0);
	/* An IPv4 address is the same whichever way it comes. */
	(void)failed(g, "[::ffff:192.0.2.1]:1000", 1000, 0);
	assert_int_equal(wait_of(g, "192.0.2.1:1000", 1000), 150);
	throttle_free(&g);
}

static void trusted_networks_are_not_slowed(void **state)
{
	static const struct {
		const char *peer;
		bool is_trusted;
	} rows[] = {
		{ "127.1.2.3:1", true },        { "10.1.2.3:1", true },           { "10.1.3.255:1", true },
		{ "10.1.4.0:1", false },        { "10.1.1.255:1", false },        { "[2001:db8:1:5::1]:1", true },
		{ "[2001:db8:2::1]:1", false }, { "[::ffff:127.0.0.1]:1", true }, { "[::1]:1", false },
	};
	struct throttle *g = throttle(16);

	(void)state;
	for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
		assert_int_equal(failed(g, rows[i].peer, 1000, 0), rows[i].is_trusted ? 0 : 1);
		assert_int_equal(wait_of(g, rows[i].peer, 1000), rows[i].is_trusted ? 0 : 150);
	}
	throttle_free(&g);
}

static void an_address_of_a_proxy_is_trusted_for_a_day(void **state)
{
	struct throttle *g = throttle(16);
	struct throttle_address a = throttle_address_of(g, "192.0.2.1:1");

	(void)state;
	(void)failed(g, "192.0.2.1:1", 1000, 0);
	throttle_trust(g, &a, 1000);
	assert_int_equal(wait_of(g, "192.0.2.1:1", 1100), 0);
	assert_int_equal(failed(g, "192.0.2.1:1", 2000, 0), 0);
	assert_int_equal(throttle_count(g, 2000), 0);
	assert_int_equal(failed(g, "192.0.2.1:1", 1000 + 24ull * 3600 * 1000, 0), 1);
	throttle_free(&g);
}

static void what_is_no_network_is_refused(void **state)
{
	static const char *const rows[] = {
		"10.0.0.0/33",    "10.0.0",    "fred",
		"2001:db8::/129", "10.0.0.0/", "/8",
		"10.0.0.0/8x",    "::1/-1",    "0123456789012345678901234567890123456789012345678901234567890123456789"
	};

	(void)state;
	for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
		char text[128];
		struct fault why;
		struct config *c;
		struct throttle_options o = { .max_addresses = 16 };

		(void)snprintf(text, sizeof(text), "login_trusted_networks: %s\n", rows[i]);
		c = config_parse(bytes_of(text), "test", &why);
		assert_non_null(c);
		o.trusted = c;
		assert_null(throttle_new(&o, &why));
		assert_int_equal(why.kind, FAULT_OPERATOR);
		config_free(&c);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(delays_double_up_to_the_most),
		cmocka_unit_test(an_address_that_failed_waits_and_others_do_not),
		cmocka_unit_test(an_old_password_is_remembered_among_many_guesses),
		cmocka_unit_test(the_same_again_is_no_new_failure),
		cmocka_unit_test(what_is_long_ago_is_forgotten),
		cmocka_unit_test(a_full_table_forgets_who_was_quiet_longest),
		cmocka_unit_test(a_network_of_ipv6_is_one_address),
		cmocka_unit_test(trusted_networks_are_not_slowed),
		cmocka_unit_test(an_address_of_a_proxy_is_trusted_for_a_day),
		cmocka_unit_test(what_is_no_network_is_refused),
	};

	return cmocka_run_group_tests(tests, read_config, free_config);
}
