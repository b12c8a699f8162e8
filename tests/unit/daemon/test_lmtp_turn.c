/* test_lmtp_turn.c - the places of deliveries in the fair queues. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <string.h>

#include "fair_queue.h"
#include "lmtp_turn.h"

bool __wrap_conn_has_time(struct conn *c, uint64_t until_ns, const char *user);

static const char *waits_as;

/* The slice has always ended. */
bool __wrap_conn_has_time(struct conn *c, uint64_t until_ns, const char *user)
{
	waits_as = user;
	return false;
}

static uint64_t key_of(const char *address)
{
	return lmtp_turn_key(bytes_of(address));
}

static void each_recipient_has_one_place_in_their_domain(void **state)
{
	assert_int_equal(key_of("fred@example.org"), key_of("Fred+lists@Example.ORG"));
	assert_int_equal(key_of("fred"), key_of("fred+lists"));
	assert_int_not_equal(key_of("fred@example.org"), key_of("bob@example.org"));
	assert_int_not_equal(key_of("fred@example.org"), fair_key(BYTES_LIT("fred@example.org")));
	assert_int_equal(fair_domain_of(key_of("fred@example.org")),
	                 fair_domain_of(fair_key(BYTES_LIT("bob@example.org"))));
}

static void addresses_of_any_length_have_a_name(void **state)
{
	char address[1000], name[LMTP_TURN_NAME_SIZE];

	memset(address, 'x', sizeof(address));
	address[500] = '@';
	lmtp_turn_name(bytes_make(address, sizeof(address)), name);
	assert_int_equal(strlen(name), sizeof(name) - 1);
	assert_non_null(strchr(name, '@'));
	lmtp_turn_name(BYTES_NONE, name);
	assert_string_equal(name, "\t");
}

static void one_envelope_never_waits_and_a_longer_one_waits_as_its_recipient(void **state)
{
	char account[] = "frontend";
	struct line_session session = { .identity.user = account };
	struct lmtp_slice slice = { 0 };

	for (int i = 0; i < 3; i++)
		assert_true(lmtp_slice_allows_command(&slice, &session, "\tfred"));
	assert_false(lmtp_slice_allows_command(&slice, &session, "\tfred"));
	assert_string_equal(waits_as, "\tfred");
	assert_false(lmtp_slice_allows_command(&slice, &session, ""));
	assert_string_equal(waits_as, "frontend");
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(each_recipient_has_one_place_in_their_domain),
		cmocka_unit_test(addresses_of_any_length_have_a_name),
		cmocka_unit_test(one_envelope_never_waits_and_a_longer_one_waits_as_its_recipient),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
