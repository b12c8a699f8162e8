/* test_sources.c - the placeholders of SQL queries, and the checks of values from LDAP and SQL. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "ldap_locks.h"
#include "source_entry.h"
#include "sql_template.h"

static void test_placeholders_become_parameters(void **state)
{
	static const char query[] = "SELECT 1 WHERE a = %u AND b LIKE 'x%' AND c = %U || '%%u''s' AND d %% 2 = %d";
	struct sql_statement s;
	struct arena a = { 0 };
	struct fault why;

	assert_true(sql_template_expand(&a, query, true, BYTES_LIT("o'%u@x@y.example"), &s, &why));
	assert_string_equal(s.text, "SELECT 1 WHERE a = $1 AND b LIKE 'x%' AND c = $2 || '%u''s' AND d % 2 = $3");
	assert_int_equal(s.count, 3);
	assert_string_equal(s.parameters[0], "o'%u@x@y.example");
	assert_string_equal(s.parameters[1], "o'%u@x");
	assert_string_equal(s.parameters[2], "y.example");
	assert_true(sql_template_expand(&a, "%d=%U", false, BYTES_LIT("fred"), &s, &why));
	assert_string_equal(s.text, "?=?");
	assert_string_equal(s.parameters[0], "");
	assert_string_equal(s.parameters[1], "fred");
	arena_fini(&a);
}

static void test_wrong_queries(void **state)
{
	static const char *const rows[][2] = {
		{ "SELECT 1", "needs a placeholder" },
		{ "a = '%u'", "without quotes" },
		{ "a = \"@%d\"", "without quotes" },
		{ "a = %s", "unknown placeholder" },
		{ "a = %u %", "unknown placeholder" },
		{ "%u%u%u%u%u%u%u%u%u%u%u%u%u%u%u%u%u%u%u%u%u%u%u%u%u%u%u%u%u%u%u%u%u", "more than 32" },
	};
	struct sql_statement s;
	struct arena a = { 0 };
	struct fault why;

	for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
		assert_false(sql_template_expand(&a, rows[i][0], true, BYTES_LIT("fred"), &s, &why));
		assert_non_null(strstr(why.what, rows[i][1]));
	}
	arena_fini(&a);
}

static void test_names_and_keys(void **state)
{
	static const uint8_t long_key[SOURCE_MAX_KEY + 1];
	struct fault why;
	struct config *c = config_parse(BYTES_LIT("virtdomains: userid\ndefaultdomain: example.org\n"), "test", &why);
	struct source_entry e = { 0 };

	assert_false(source_entry_set_user(&e, c, BYTES_LIT("a\nb"), BYTES_LIT("1"), &why));
	assert_false(source_entry_set_user(&e, c, BYTES_LIT("\xff"), BYTES_LIT("1"), &why));
	assert_false(source_entry_set_user(&e, c, BYTES_LIT("fred"), BYTES_NONE, &why));
	assert_false(source_entry_set_user(&e, c, BYTES_LIT("fred"), bytes_make(long_key, sizeof(long_key)), &why));
	assert_false(source_entry_exists(&e));
	assert_true(source_entry_set_user(&e, c, BYTES_LIT("Fred@example.org"), BYTES_LIT("\0\t\xfe"), &why));
	assert_string_equal(e.name, "fred");
	assert_string_equal(e.key, "0009fe");
	source_entry_fini(&e);
	config_free(&c);
}

static void test_quotas(void **state)
{
	static const struct {
		const char *text;
		bool is_valid;
		uint64_t kb;
	} rows[] = {
		{ "", true, 0 },      { "0", true, 0 },    { "-1", true, 0 },
		{ "1", true, 1 },     { "2048", true, 2 }, { " 2G ", true, 2 << 20 },
		{ "much", false, 0 }, { "-x", false, 0 },  { "18446744073709551615", false, 0 },
	};

	for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
		struct source_entry e = { 0 };

		assert_int_equal(source_entry_set_quota(&e, bytes_of(rows[i].text)), rows[i].is_valid);
		assert_int_equal(e.has_quota, rows[i].is_valid);
		assert_int_equal(e.quota_kb, rows[i].kb);
	}
}

static void test_lists_of_addresses(void **state)
{
	struct source_list l = { 0 };
	struct fault why;
	char address[16];

	assert_true(source_list_add_all(&l, BYTES_LIT(" a@x, b@x\r\nA@X,,"), &why));
	assert_int_equal(l.count, 2);
	assert_string_equal(l.at[1], "b@x");
	assert_false(source_list_add_all(&l, BYTES_LIT("c\0d@x"), &why));
	while (l.count < SOURCE_MAX_VALUES) {
		(void)snprintf(address, sizeof(address), "%u@x", (unsigned)l.count);
		assert_true(source_list_add(&l, bytes_of(address), &why));
	}
	assert_false(source_list_add(&l, BYTES_LIT("last@x"), &why));
	source_list_fini(&l);
}

static void test_locks_in_ldap(void **state)
{
	static const struct {
		const char *attribute, *value;
		bool disables;
	} rows[] = {
		{ "userAccountControl", "514", true },
		{ "userAccountControl", "528", false }, /* a lockout */
		{ "accountExpires", "133485408000000000", true },
		{ "accountExpires", "133485408010000000", false },
		{ "accountExpires", "0", false },
		{ "accountExpires", "9223372036854775807", false },
		{ "pwdAccountLockedTime", "000001010000Z", true },
		{ "pwdAccountLockedTime", "20231231235959Z", false },
		{ "pwdEndTime", "202401010130+0130", true },
		{ "pwdEndTime", "20231231230001.5-01", false },
		{ "pwdEndTime", "2023", false },
		{ "nsAccountLock", "TRUE", true },
		{ "nsAccountLock", "FALSE", false },
		{ "krbPrincipalExpiration", "20240101000000Z", true },
		{ "krbPrincipalExpiration", "20240101000001Z", false },
		{ "krbPrincipalExpiration", "19700101000000Z", false },
	};
	const int64_t now = 1704067200; /* the start of 2024 */

	for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
		bool disables = false;

		for (const struct ldap_lock *l = ldap_locks; l < ldap_locks + LDAP_LOCKS; l++)
			disables |= l->disables(strcmp(l->attribute, rows[i].attribute) == 0 ? bytes_of(rows[i].value)
			                                                                     : BYTES_NONE,
			                        now);
		if (disables != rows[i].disables)
			fail_msg("%s: %s", rows[i].attribute, rows[i].value);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_placeholders_become_parameters),
		cmocka_unit_test(test_wrong_queries),
		cmocka_unit_test(test_names_and_keys),
		cmocka_unit_test(test_quotas),
		cmocka_unit_test(test_locks_in_ldap),
		cmocka_unit_test(test_lists_of_addresses),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
