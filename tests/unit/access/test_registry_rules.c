/* test_registry_rules.c - the table of the registry's kinds is complete and consistent, and agrees with other releases.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <string.h>

#include <cmocka.h>

#include "registry.h"
#include "registry_rules.h"
#include "registry_source.h"

#define EACH_ROW \
	for (const struct registry_rules *row = registry_rule_table; row < registry_rule_table + registry_rule_count; \
	     row++)
#define CHECK(condition) check_row(row, condition, #condition)

static void check_row(const struct registry_rules *row, bool holds, const char *condition)
{
	if (!holds)
		fail_msg("the row of %s violates %s", row->prefix, condition);
}

static void every_row_has_every_column(void **state)
{
	EACH_ROW
	{
		CHECK(row->secrets != NULL && row->frontend_reads != NULL && row->frontend_writes != 0 &&
		      row->backend_writes != 0);
		CHECK(row->journaling != 0 && row->index.tags != NULL && row->tombstone != 0);
		CHECK(row->life.owner != 0 && row->life.in_purge != 0 && row->life.purge_step != 0);
		CHECK(row->life.in_expiry != 0 && row->life.in_deletion != 0);
	}
}

static void a_key_finds_its_longest_prefix(void **state)
{
	EACH_ROW
	{
		CHECK(row == registry_rule_table || strcmp(row[-1].prefix, row->prefix) < 0);
		CHECK(registry_rules_of(bytes_of(row->prefix)) == row);
	}
	assert_string_equal(registry_rules_of(BYTES_LIT("audit/e/1"))->prefix, "audit/e");
	assert_string_equal(registry_rules_of(BYTES_LIT("audit/u/1"))->prefix, "audit/");
	assert_string_equal(registry_rules_of(BYTES_LIT("backup/\xc3\xa4"))->prefix, "backup/");
}

static void the_columns_of_an_owner_agree(void **state)
{
	unsigned steps = 0;

	EACH_ROW
	{
		const struct registry_ownership *l = &row->life;
		const bool has_step = l->purge_step != NO_PURGE_STEP;
		const bool is_users = l->owner == OWNER_USER || l->owner == OWNER_USER_OR_DOMAIN;
		const bool is_domains = l->owner == OWNER_DOMAIN || l->owner == OWNER_USER_OR_DOMAIN;

		CHECK(is_users || l->in_expiry == EXPIRY_KEEPS);
		CHECK(!is_domains || l->in_deletion != DELETION_KEEPS);
		CHECK(l->owner != OWNER_SITE || l->in_deletion == DELETION_KEEPS);
		CHECK(has_step || (l->in_purge != PURGE_IN_STEP && l->in_expiry != EXPIRY_BY_STEP));
		CHECK(l->in_expiry == EXPIRY_BY_STEP ||
		      (l->in_expiry == EXPIRY_WITH_ACCOUNT) ==
		              (l->in_purge == PURGE_BY_ID || l->in_purge == PURGE_UNBINDS));
		CHECK(!has_step || (steps & 1u << (l->purge_step - NO_PURGE_STEP)) == 0);
		steps |= 1u << (l->purge_step - NO_PURGE_STEP);
	}
	assert_int_equal(steps & (steps + 1), 0); /* a purge would end at a gap */
}

/* Copies that disagree about this never get equal digests, so this list must not change. */
static void the_forgotten_kinds_are_those_of_released_versions(void **state)
{
	struct buffer kinds = { 0 };

	EACH_ROW
	{
		const struct bytes prefix = bytes_of(row->prefix),
				   top = bytes_sub(prefix, 0, bytes_find(prefix, '/') + 1);

		CHECK(row->tombstone == registry_rules_of(top)->tombstone);
		if (row->tombstone == TOMBSTONE_FORGOTTEN && top.n == prefix.n)
			buffer_add(&kinds, prefix);
	}
	buffer_add_u8(&kinds, 0);
	assert_string_equal((const char *)kinds.p,
	                    "account/alias-of/alias/busy/change/external/factor-use/former-name/group/job/"
	                    "known/login/logout/member/missing/name/purge/recheck/rules/sent/shares/token/");
	buffer_fini(&kinds);
}

static void a_kind_of_another_release_is_hidden_journaled_and_kept(void **state)
{
	static const char *const keys[] = { "", "a/1", "accounts/1", "site/later", "zones/1" };

	for (size_t i = 0; i < sizeof(keys) / sizeof(keys[0]); i++) {
		const struct registry_rules *row = registry_rules_of(bytes_of(keys[i]));

		CHECK(row->frontend_reads[0] == '\0' && row->frontend_writes == FRONTEND_WRITES_NONE);
		CHECK(row->journaling == JOURNALED && row->tombstone == TOMBSTONE_KEPT);
	}
}

static bool create_record(void *key, struct registry_txn *t, struct fault *why)
{
	return registry_create(t, key, BYTES_NONE) != NULL;
}

static bool can_write(char *key)
{
	static const struct registry_source unread = { 0 };
	struct registry_txn *t = registry_txn_new(&unread, NULL);
	struct buffer request = { 0 };
	struct fault why;
	const bool ok = registry_txn_decide(t, create_record, key, &request, &why);

	registry_end(&t);
	buffer_fini(&request);
	return ok;
}

static void a_kind_without_a_row_cannot_be_written(void **state)
{
	assert_true(can_write("rules/1"));
	assert_true(can_write("site/id"));
	assert_false(can_write("zones/1"));
	assert_false(can_write("site/later"));
	assert_false(can_write("site/idea"));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(every_row_has_every_column),
		cmocka_unit_test(a_key_finds_its_longest_prefix),
		cmocka_unit_test(the_columns_of_an_owner_agree),
		cmocka_unit_test(the_forgotten_kinds_are_those_of_released_versions),
		cmocka_unit_test(a_kind_of_another_release_is_hidden_journaled_and_kept),
		cmocka_unit_test(a_kind_without_a_row_cannot_be_written),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
