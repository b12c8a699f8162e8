/* The rows of the table "modseq" at each format level. test_message_rows.c checks their content. */
#include "store_lib.h"

#include "index.h"
#include "index_tables.h"
#include "store.h"
#include "store_core.h"

static size_t rows_after_a_store(const char *name, uint64_t level)
{
	static const struct uid_range all = { 1, UINT32_MAX };
	static char body[131];
	struct store *s = must_open(name);
	struct arena a = { 0 };
	struct fault why;
	struct kv_txn *t;
	size_t rows;

	memset(body, 'x', 130);
	(void)run(s, (struct intent){ .op = INTENT_LEVEL, .level = { level } }, &a);
	(void)run(s, create("user.fred"), &a);
	assert_int_equal(place(s, "user.fred", 130, body, 0, 0).result, STORE_OK);
	(void)run(s,
	          (struct intent){ .op = INTENT_STORE,
	                           .store = { .mailbox = 1,
	                                      .uids = &all,
	                                      .uid_count = 1,
	                                      .how = INTENT_FLAGS_ADD,
	                                      .flags = IMAP_FLAG_SEEN } },
	          &a);
	t = kv_read(s->kv, &why);
	rows = kv_count(t, T_MODSEQ);
	kv_end(&t);
	arena_fini(&a);
	store_close(&s);
	assert_int_equal(verify(name), 0);
	return rows;
}

/* Older members get these rows in snapshots. */
static void rows_are_shared_from_their_format_level_on(void **state)
{
	(void)state;
	assert_int_equal(rows_after_a_store("level-4", 4), 130);
	assert_int_equal(rows_after_a_store("level-5", 5), 2);
	assert_int_equal(rows_after_a_store("level-7", STORE_LEVEL_MESSAGE_BLOCKS), 0);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(rows_are_shared_from_their_format_level_on),
	};

	return cmocka_run_group_tests(tests, make_base, drop_base);
}
