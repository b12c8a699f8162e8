/* test_registry_index.c - the index finds what a scan finds, after any changes and while it is rebuilt. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "account.h"
#include "record_labels.h"
#include "registry_tables.h"
#include "slot_sets.h"

#define ACCOUNTS 1300 /* more than two steps of building */

static struct kv *copy;
static struct registry_view view;

static bool build_step(void)
{
	struct fault why;
	struct kv_txn *t = kv_write(copy, &why);
	const bool is_needed = registry_index_needs_step(copy, t);

	if (is_needed)
		registry_index_step(t);
	assert_true(kv_commit(&t, &why));
	return is_needed;
}

static void build(void)
{
	while (build_step())
		continue;
}

static int open_copy(void **state)
{
	struct fault why;

	registry_set_labeller(&site_labeller);
	view.kv = copy = registry_store_open_temporary(64u << 20, &why);
	build();
	return 0;
}

static int close_copy(void **state)
{
	kv_close(&copy);
	return 0;
}

/* Write every STEPth account below END. Without a DISPLAY_NAME, remove them. */
static void write_accounts(unsigned end, unsigned step, const char *display_name)
{
	static unsigned version;
	struct buffer batch = { 0 }, changed = { 0 };
	struct fault why;
	struct kv_txn *t = kv_write(copy, &why);

	for (unsigned i = 0; i < end; i += step) {
		buffer_addf(&batch, "account/%u\t%u\t", i, ++version);
		if (display_name != NULL)
			buffer_addf(&batch, "{\"name\":\"u%04u%s\",\"display_name\":\"%s\"}", i,
			            i % 2 ? "@Odd.example" : "", display_name);
		buffer_add_u8(&batch, '\n');
	}
	registry_store_merge(t, buffer_bytes(&batch), true, &changed);
	assert_true(kv_commit(&t, &why));
	buffer_fini(&batch);
	buffer_fini(&changed);
}

static bool count_record(void *count, struct bytes name, struct bytes record)
{
	++*(size_t *)count;
	return true;
}

static size_t count_found(const char *text)
{
	struct registry_txn *t = registry_txn_new(&registry_store_source, &view);
	const struct registry_query q = { ACCOUNT_RECORDS, BYTES_LIT(LABEL_USERS),
		                          query_text(t, bytes_of(text), BYTES_LIT("home.test")) };
	size_t count = 0;

	registry_find(t, &q, count_record, &count);
	registry_end(&t);
	kv_end(&view.txn);
	return count;
}

static bool note_id(void *ids, struct bytes name, struct bytes record)
{
	buffer_addf(ids, "%.*s ", BYTES_FMT(name));
	return true;
}

static void expect_page(const char *list, const char *after, bool is_reversed, const char *wanted, uint64_t total)
{
	struct registry_txn *t = registry_txn_new(&registry_store_source, &view);
	struct registry_page page = { ACCOUNT_RECORDS, bytes_of(list), bytes_of(after), is_reversed, 0, 0 };
	struct buffer ids = { 0 };

	assert_true(registry_page(t, &page, note_id, &ids));
	assert_string_equal(registry_adopt(t, &ids), wanted);
	assert_int_equal(page.total, total);
	registry_end(&t);
	kv_end(&view.txn);
}

static void lists_are_ordered_and_counted(void **state)
{
	write_accounts(12, 1, "");
	write_accounts(12, 3, NULL);
	expect_page("users", "", false, "1 2 4 5 7 8 10 11 ", 8);
	expect_page("users@", "u0004", false, "8 10 ", 4);
	expect_page("users@", "u0008", true, "4 2 ", 4);
	expect_page("users@odd.example", "", true, "11 7 5 1 ", 4);
	expect_page("rooms", "", true, "", 0);
}

static void no_spelling_of_a_match_is_missed(void **state)
{
	static const char *const texts[] = { "MÜLLER", "mu\xcc\x88ller", "straße",       "ΟΔΌΣ",
		                             "İnci",   "u0000@",         "u0000@HOME.te" };

	write_accounts(10, 1, "Other");
	write_accounts(1, 1, "inci Müller STRAẞE οδός");
	for (size_t i = 0; i < sizeof(texts) / sizeof(texts[0]); i++)
		assert_int_equal(count_found(texts[i]), 1);
	assert_int_equal(count_found("other"), 9);
	assert_int_equal(count_found("ome.tes"), 10);
	assert_int_equal(count_found("nobody"), 0);
}

static void shorter_runs_of_a_letter_are_not_proposed(void **state)
{
	write_accounts(10, 1, "n0007000");
	write_accounts(3, 1, "n0000070");
	write_accounts(1, 1, "n0000007");
	assert_int_equal(count_found("n0000007"), 1);
	assert_int_equal(count_found("000007"), 3);
	assert_int_equal(count_found("0007"), 10);
}

static void changes_by_another_release_and_during_the_rebuild_are_found(void **state)
{
	write_accounts(ACCOUNTS, 1, "First");
	kv_stamp_commits(copy, 0, BYTES_NONE);
	registry_set_labeller(&(struct record_labeller){ .version = UINT8_MAX });
	write_accounts(ACCOUNTS, 10, "Second");
	registry_set_labeller(&site_labeller);
	kv_stamp_commits(copy, T_NUMBERS, BYTES_LIT("stamp"));
	assert_true(build_step());
	assert_true(build_step());
	write_accounts(ACCOUNTS, 20, "Third");
	write_accounts(ACCOUNTS, 100, NULL);
	assert_int_equal(count_found("second"), ACCOUNTS - 13);
	build();
	assert_int_equal(count_found("first"), ACCOUNTS - 130);
	assert_int_equal(count_found("second"), 65);
	assert_int_equal(count_found("third"), 65 - 13);
	expect_page("users", "u1298", false, "1299 ", ACCOUNTS - 13);
}

static void a_write_without_a_labeller_outdates_the_index(void **state)
{
	registry_set_labeller(NULL);
	write_accounts(3, 1, "First");
	registry_set_labeller(&site_labeller);
	build();
	assert_int_equal(count_found("first"), 3);
}

static void removed_accounts_leave_only_their_free_slots(void **state)
{
	struct bytes key, value;
	struct kv_txn *t;
	struct kv_cursor *c;

	write_accounts(12, 1, "First");
	write_accounts(12, 2, "Second");
	write_accounts(12, 1, NULL);
	t = kv_read(copy, NULL);
	c = kv_seek(t, INDEX_TABLE, bytes_make(&(char){ INDEX_MARK }, 1), &key, &value);
	assert_non_null(c);
	do
		assert_true(key.p[1] == INDEX_FREE || key.p[1] == INDEX_LAST);
	while (kv_next(c, &key, &value));
	kv_cursor_end(&c);
	kv_end(&t);
}

static bool expect_multiple(void *next, uint32_t slot)
{
	assert_int_equal(slot, *(uint32_t *)next);
	*(uint32_t *)next += 7 * 3001;
	return true;
}

static void change_multiples(struct kv_txn *t, uint32_t factor, bool are_members)
{
	for (uint32_t slot = 0; slot < 8 * SEGMENT_SLOTS; slot += factor)
		slot_set_change(t, factor, slot, are_members);
}

static void sets_intersect_across_segments_and_leave_nothing_behind(void **state)
{
	struct fault why;
	struct kv_txn *t = kv_write(copy, &why);
	const size_t entries = kv_count(t, INDEX_TABLE);
	uint32_t next = 7 * 3001;

	change_multiples(t, 7, true);
	change_multiples(t, 3001, true);
	slot_sets_intersect(t, (uint32_t[]){ 7, 3001 }, 2, 1, expect_multiple, &next);
	assert_int_equal(next, 4 * 7 * 3001);
	change_multiples(t, 7, false);
	change_multiples(t, 3001, false);
	assert_int_equal(kv_count(t, INDEX_TABLE), entries);
	kv_end(&t);
}

#define INDEX_TEST(name) cmocka_unit_test_setup_teardown(name, open_copy, close_copy)

int main(void)
{
	const struct CMUnitTest tests[] = {
		INDEX_TEST(lists_are_ordered_and_counted),
		INDEX_TEST(no_spelling_of_a_match_is_missed),
		INDEX_TEST(shorter_runs_of_a_letter_are_not_proposed),
		INDEX_TEST(changes_by_another_release_and_during_the_rebuild_are_found),
		INDEX_TEST(a_write_without_a_labeller_outdates_the_index),
		INDEX_TEST(removed_accounts_leave_only_their_free_slots),
		INDEX_TEST(sets_intersect_across_segments_and_leave_nothing_behind),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
