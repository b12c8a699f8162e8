/* test_partition_list.c - the files that say which partitions belong together. */
#include "store_lib.h"

#include "file.h"
#include "partition_list.h"

#define HEAD "roost-partitions 1\n"
#define ROW "two 0123456789abcdef 3 used\n"

static void put_text(const char *name, struct bytes text)
{
	char path[4200];
	struct fault why;

	(void)snprintf(path, sizeof(path), "%s/%s", base, name);
	assert_true(file_replace(path, text, 0600, &why));
}

static bool is_list(struct bytes text)
{
	struct partition_list list;
	struct fault why;

	put_text("partitions", text);
	return partition_list_read(base, &list, &why);
}

static void the_longest_list_comes_back(void **state)
{
	struct partition_list list = { .count = PARTITIONS_MAX }, back = { .count = 1 };
	struct fault why;

	(void)state;
	assert_true(partition_list_read(base, &back, &why));
	assert_int_equal(back.count, 0);
	for (unsigned i = 0; i < PARTITIONS_MAX; i++) {
		list.at[i] = (struct listed_partition){ .run = UINT64_MAX - i, .is_new = i % 2 == 0 };
		(void)snprintf(list.at[i].name, sizeof(list.at[i].name), "%0*u", PARTITION_NAME_MAX, i);
		(void)snprintf(list.at[i].id, sizeof(list.at[i].id), "%016x", i);
	}
	assert_true(partition_list_write(base, &list, &why));
	assert_true(partition_list_read(base, &back, &why));
	for (size_t i = 0; i < PARTITIONS_MAX; i++) {
		assert_ptr_equal(partition_list_find(&back, list.at[i].name), &back.at[i]);
		assert_string_equal(back.at[i].id, list.at[i].id);
		assert_int_equal(back.at[i].run, list.at[i].run);
		assert_int_equal(back.at[i].is_new, list.at[i].is_new);
	}
	assert_null(partition_list_find(&back, "0"));
}

static void a_list_that_is_cut_anywhere_is_refused(void **state)
{
	const struct bytes text = BYTES_LIT(HEAD ROW "end\n");

	(void)state;
	for (size_t n = 0; n <= text.n; n++)
		assert_int_equal(is_list(bytes_sub(text, 0, n)), n == text.n);
}

static void a_damaged_or_overlong_list_is_refused(void **state)
{
	static const char *const texts[] = {
		"roost-partitions 2\nend\n",
		HEAD "t/o 0123456789abcdef 3 used\nend\n",
		HEAD "two 0123456789abcde 3 used\nend\n",
		HEAD "two 0123456789abcdef -3 used\nend\n",
		HEAD "two 0123456789abcdef 3 old\nend\n",
		HEAD "end\n" ROW,
	};
	struct buffer many = { 0 };

	(void)state;
	for (size_t i = 0; i < sizeof(texts) / sizeof(texts[0]); i++)
		assert_false(is_list(bytes_of(texts[i])));
	buffer_add_str(&many, HEAD);
	for (size_t i = 0; i <= PARTITIONS_MAX; i++)
		buffer_add_str(&many, ROW);
	buffer_add_str(&many, "end\n");
	assert_false(is_list(buffer_bytes(&many)));
	buffer_fini(&many);
}

static void a_name_is_absent_or_good(void **state)
{
	static const char *const bad[] = { "", "a b\n", "a!b\n", "123456789012345678901234567890123\n" };
	char name[PARTITION_NAME_MAX + 1] = "x";
	struct fault why;

	(void)state;
	assert_true(partition_name_read(base, name, &why));
	assert_string_equal(name, "");
	assert_true(partition_name_write(base, "Ssd-2_a.b", &why));
	assert_true(partition_name_read(base, name, &why));
	assert_string_equal(name, "Ssd-2_a.b");
	for (size_t i = 0; i < sizeof(bad) / sizeof(bad[0]); i++) {
		put_text("name", bytes_of(bad[i]));
		assert_false(partition_name_read(base, name, &why));
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(the_longest_list_comes_back),
		cmocka_unit_test(a_list_that_is_cut_anywhere_is_refused),
		cmocka_unit_test(a_damaged_or_overlong_list_is_refused),
		cmocka_unit_test(a_name_is_absent_or_good),
	};

	return cmocka_run_group_tests(tests, make_base, drop_base);
}
