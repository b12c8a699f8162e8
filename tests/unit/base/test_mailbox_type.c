/* test_mailbox_type.c - the type in a stored ACL, digit rights, and the names that Cyrus reserves. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "names.h"

#define ENTRIES BYTES_LIT("ann\tlrswipkxtean9\tanyone\tr789\t")

static void every_type_survives_changes_of_rights_and_grants_none(void **state)
{
	(void)state;
	for (enum mailbox_type type = MAILBOX_CALENDAR; type < MAILBOX_TYPES; type++) {
		struct buffer stored = { 0 }, changed = { 0 };
		enum mailbox_type read;

		acl_write_typed(&stored, type, ENTRIES);
		acl_set(&changed, buffer_bytes(&stored), BYTES_LIT("-anyone"), 0);
		assert_int_equal(mailbox_type_of(buffer_bytes(&changed)), type);
		assert_true(bytes_equal(acl_entries(buffer_bytes(&changed)), ENTRIES));
		assert_int_equal(acl_effective(buffer_bytes(&changed), BYTES_LIT("ann"), true), 0);
		assert_true(mailbox_type_from_cyrus(mailbox_type_for_cyrus(type), &read));
		assert_int_equal(read, type);
		buffer_fini(&stored);
		buffer_fini(&changed);
	}
}

static void no_change_of_rights_gives_a_type(void **state)
{
	struct buffer acl = { 0 };

	(void)state;
	acl_set(&acl, BYTES_LIT("-type:calendar\tZ\t"), BYTES_LIT("-anyone"), ACL_ALL);
	assert_true(mailbox_is_mail(buffer_bytes(&acl)));
	assert_true(mailbox_is_mail(BYTES_LIT("-type:calendar\tl\t-anyone\tlrswipkxtean\t")));
	assert_int_equal(acl_effective(ENTRIES, BYTES_LIT("bob"), false), ACL_READ);
	buffer_fini(&acl);
}

static void letters_for_states_are_no_type(void **state)
{
	enum mailbox_type type;

	(void)state;
	assert_true(mailbox_type_from_cyrus(BYTES_LIT("mzc"), &type));
	assert_int_equal(type, MAILBOX_CALENDAR);
	assert_true(mailbox_type_from_cyrus(BYTES_LIT("el"), &type));
	assert_int_equal(type, MAILBOX_MAIL);
	assert_false(mailbox_type_from_cyrus(BYTES_LIT("q"), &type));
}

static void cyrus_reserves_only_top_folders(void **state)
{
	static const struct {
		const char *name;
		enum mailbox_type type;
	} rows[] = {
		{ "user.ann.#calendars.Work", MAILBOX_CALENDAR },
		{ "example.org!user.ann.#addressbooks", MAILBOX_ADDRESSBOOK },
		{ "example.org!#calendars.Rooms", MAILBOX_CALENDAR },
		{ "DELETED.user.ann.#drive.67A1B2C3", MAILBOX_COLLECTION },
		{ "user.ann.Work.#calendars", MAILBOX_MAIL },
		{ "user.ann.#calendars2", MAILBOX_MAIL },
		{ "user.#calendars", MAILBOX_MAIL },
	};

	(void)state;
	for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++)
		assert_int_equal(names_type_at_cyrus(bytes_of(rows[i].name)), rows[i].type);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(every_type_survives_changes_of_rights_and_grants_none),
		cmocka_unit_test(no_change_of_rights_gives_a_type),
		cmocka_unit_test(letters_for_states_are_no_type),
		cmocka_unit_test(cyrus_reserves_only_top_folders),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
