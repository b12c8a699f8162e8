/* test_mta.c - requests and replies of the socketmap, policy delegation and Dovecot's authentication protocol. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "dovecot_auth.h"
#include "policy_request.h"
#include "socketmap.h"

static void a_request_is_partial_until_its_comma(void **state)
{
	const struct bytes input = BYTES_LIT("13:senders a b@c,9:next");
	struct socketmap_request request;

	(void)state;
	for (size_t n = 0; n < 17; n++)
		assert_int_equal(socketmap_parse(bytes_sub(input, 0, n), &request), SOCKETMAP_PARTIAL);
	assert_int_equal(socketmap_parse(input, &request), SOCKETMAP_COMPLETE);
	assert_true(bytes_equal_str(request.map, "senders") && bytes_equal_str(request.key, "a b@c"));
	assert_int_equal(request.size, 17);
	assert_int_equal(socketmap_parse(BYTES_LIT("0:,"), &request), SOCKETMAP_COMPLETE);
	assert_int_equal(request.map.n + request.key.n, 0);
}

static void bad_netstrings_are_refused_early(void **state)
{
	static const char *const rows[] = {
		":", "x", "-1:", "00", "01:a,", "1:ab", "1 :a,", "8193", "99999999999999999999999"
	};
	struct socketmap_request request;

	(void)state;
	for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++)
		assert_int_equal(socketmap_parse(bytes_of(rows[i]), &request), SOCKETMAP_MALFORMED);
	assert_int_equal(socketmap_parse(BYTES_LIT("8192:"), &request), SOCKETMAP_PARTIAL);
}

static void replies_are_netstrings_within_the_limit(void **state)
{
	static const uint8_t large[SOCKETMAP_MAX_REPLY - 2];
	struct buffer out = { 0 };

	(void)state;
	socketmap_write_reply(&out, SOCKETMAP_OK, BYTES_LIT("fred"));
	socketmap_write_reply(&out, SOCKETMAP_NOTFOUND, BYTES_NONE);
	socketmap_write_reply(&out, SOCKETMAP_OK, bytes_make(large, sizeof(large)));
	assert_true(bytes_equal_str(buffer_bytes(&out), "7:OK fred,9:NOTFOUND ,26:TEMP the value is too long,"));
	buffer_fini(&out);
}

static void auth_parameters_end_at_the_response(void **state)
{
	struct dovecot_auth_command c;

	(void)state;
	assert_true(dovecot_auth_parse(
		BYTES_LIT("AUTH\t7\tPLAIN\tservice=smtp\tnologin\trip=192.0.2.1\tresp=AGEAYg==\trip=127.0.0.1"), &c));
	assert_true(c.verb == DOVECOT_AUTH && c.id == 7 && bytes_equal_str(c.mechanism, "PLAIN"));
	assert_true(bytes_equal_str(c.client, "192.0.2.1") && bytes_equal_str(c.response, "AGEAYg=="));
	assert_true(dovecot_auth_parse(BYTES_LIT("CONT\t7\t"), &c));
	assert_true(c.verb == DOVECOT_CONT && c.id == 7 && c.response.n == 0);
	assert_true(dovecot_auth_parse(BYTES_LIT("VERSION\t1\t2"), &c));
	assert_true(c.verb == DOVECOT_VERSION && c.major == 1 && c.minor == 2);
}

static void bad_auth_commands_are_refused(void **state)
{
	static const char *const rows[] = {
		"",           "AUTH",         "AUTH\t1", "AUTH\tx\tPLAIN", "AUTH\t4294967296\tPLAIN", "auth\t1\tPLAIN",
		"VERSION\t1", "USER\t1\tfred"
	};
	struct dovecot_auth_command c;

	(void)state;
	for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++)
		assert_false(dovecot_auth_parse(bytes_of(rows[i]), &c));
}

static void a_value_cannot_end_its_parameter(void **state)
{
	struct buffer out = { 0 };

	(void)state;
	dovecot_auth_write_parameter(&out, "user", BYTES_LIT("a\tb\n\1"));
	assert_true(bytes_equal_str(buffer_bytes(&out), "\tuser=a\1tb\1n\0011"));
	buffer_fini(&out);
}

static void a_policy_request_is_partial_until_its_empty_line(void **state)
{
	const struct bytes input = BYTES_LIT(
		"protocol_state=DATA\nunknown=\nsender=a=b@c\nserver_address=::1\nsize=-1\n"
		"recipient_count=4294967295\n\nnext");
	struct policy_request r;

	(void)state;
	for (size_t n = 0; n < input.n - 4; n++)
		assert_int_equal(policy_request_parse(bytes_sub(input, 0, n), &r), POLICY_PARTIAL);
	assert_int_equal(policy_request_parse(input, &r), POLICY_COMPLETE);
	assert_int_equal(r.size, input.n - 4);
	assert_true(bytes_equal_str(r.sender, "a=b@c") && bytes_equal_str(r.server_address, "::1"));
	assert_true(r.recipient_count == UINT32_MAX && r.message_size == 0 && r.user.n == 0);
}

static void bad_policy_requests_are_refused(void **state)
{
	const struct bytes rows[] = { BYTES_LIT("\n"), BYTES_LIT("sender=\n\n"), BYTES_LIT("sender\n"),
		                      BYTES_LIT("sasl_username=a\0b\n"), BYTES_LIT("recipient_count=4294967296\n") };
	struct buffer longest = { 0 };
	struct policy_request r;

	(void)state;
	for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++)
		assert_int_equal(policy_request_parse(rows[i], &r), POLICY_MALFORMED);
	buffer_addf(&longest, "xprotocol_state=%*s\n\n", POLICY_MAX_REQUEST - 17, "");
	assert_int_equal(policy_request_parse(bytes_from(buffer_bytes(&longest), 1), &r), POLICY_COMPLETE);
	assert_int_equal(r.size, POLICY_MAX_REQUEST);
	assert_int_equal(policy_request_parse(buffer_bytes(&longest), &r), POLICY_MALFORMED);
	buffer_fini(&longest);
}

static void an_action_cannot_end_its_reply(void **state)
{
	struct buffer out = { 0 };

	(void)state;
	policy_write_reply(&out, BYTES_LIT("450 a\n\naction=OK\377"));
	assert_true(bytes_equal_str(buffer_bytes(&out), "action=450 a??action=OK?\n\n"));
	buffer_fini(&out);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_request_is_partial_until_its_comma),
		cmocka_unit_test(bad_netstrings_are_refused_early),
		cmocka_unit_test(replies_are_netstrings_within_the_limit),
		cmocka_unit_test(auth_parameters_end_at_the_response),
		cmocka_unit_test(bad_auth_commands_are_refused),
		cmocka_unit_test(a_value_cannot_end_its_parameter),
		cmocka_unit_test(a_policy_request_is_partial_until_its_empty_line),
		cmocka_unit_test(bad_policy_requests_are_refused),
		cmocka_unit_test(an_action_cannot_end_its_reply),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
