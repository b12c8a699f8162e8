/* UID lists: they are right after each change, and new messages seldom copy them. */
#include "store_lib.h"

#include "uid_block.h"
#include "uid_list.h"

#define MESSAGES 1600

static struct store *open_filled(const char *name)
{
	struct store *s = must_open(name);
	struct arena a = { 0 };

	assert_int_equal(run(s, create("m"), &a).result, STORE_OK);
	arena_fini(&a);
	for (int i = 0; i < MESSAGES / 16; i++)
		assert_int_equal(place(s, "m", 16, "a text of more than 16 bytes", 0, 0).result, STORE_OK);
	return s;
}

/* The list by CACHE, checked against the messages. */
static struct column *take(struct column_cache *cache, struct store *s)
{
	struct fault why;
	struct store_view *v = store_view_open(s, &why);
	struct view_messages it;
	struct message msg;
	struct mailbox m;
	struct column_cache none;
	struct column *c, *fresh;
	uint32_t unseen = 0;
	size_t n = 0;

	assert_int_equal(store_view_mailbox(v, BYTES_LIT("m"), &m, &why), STORE_OK);
	c = uid_list_take(cache, v, &m, &why);
	assert_int_equal(c->count, m.exists);
	for (store_view_messages(v, m.id, 0, &it); view_messages_next(&it, &msg);) {
		assert_int_equal(c->uids[n++], msg.uid);
		if (unseen == 0 && (msg.flags & IMAP_FLAG_SEEN) == 0)
			unseen = msg.uid;
	}
	view_messages_end(&it);
	column_cache_init(&none, 0);
	fresh = uid_list_take(&none, v, &m, &why);
	assert_int_equal(c->sum, fresh->sum);
	column_release(&fresh);
	column_cache_fini(&none);
	store_view_close(&v);
	assert_int_equal(c->first_unseen, unseen);
	return c;
}

static void change_some(struct store *s, mailbox_id_t id, unsigned *seed)
{
	uint32_t first = 1 + (uint32_t)rand_r(seed) % (rand_r(seed) % 2 ? 20 : MESSAGES + 100);
	const struct uid_range r = { first, first + (uint32_t)rand_r(seed) % (rand_r(seed) % 20 ? 4 : 200) };
	struct intent in = { .op = INTENT_STORE,
		             .store = { .mailbox = id,
		                        .uids = &r,
		                        .uid_count = 1,
		                        .how = (enum intent_store_how)(rand_r(seed) % 3),
		                        .flags = IMAP_FLAG_SEEN } };
	struct arena a = { 0 };

	if (rand_r(seed) % 3 == 0)
		in = (struct intent){ .op = INTENT_EXPUNGE, .expunge = { .mailbox = id, .uids = &r, .uid_count = 1 } };
	if (rand_r(seed) % 3 == 0)
		assert_int_equal(append(s, "m", "text", "", NULL), STORE_OK);
	else
		assert_int_equal(run(s, in, &a).result, STORE_OK);
	arena_fini(&a);
}

static void lists_are_right_after_any_change(void **state)
{
	struct store *s = open_filled("changes");
	struct column_cache cache;
	unsigned seed = 1;

	(void)state;
	column_cache_init(&cache, 1u << 20);
	for (int i = 0; i < 60; i++) {
		struct column *c = take(&cache, s);

		for (int n = 0; n <= i % 3; n++)
			change_some(s, c->mailbox, &seed);
		column_release(&c);
	}
	column_cache_fini(&cache);
	store_close(&s);
}

static void deliveries_seldom_copy_a_list_that_fills_most_of_the_cache(void **state)
{
	struct store *s = open_filled("deliveries");
	struct column_cache cache;
	struct column *before;
	size_t copies = 0;

	(void)state;
	column_cache_init(&cache, MESSAGES * 5);
	before = take(&cache, s);
	for (int i = 0; i < 120; i++) {
		struct column *c;

		assert_int_equal(append(s, "m", "text", "", NULL), STORE_OK);
		c = take(&cache, s);
		copies += c->uids != before->uids;
		column_release(&before);
		before = c;
	}
	assert_int_equal(copies, 1);
	column_release(&before);
	column_cache_fini(&cache);
	store_close(&s);
}

static void holders_share_a_block_until_their_lists_differ(void **state)
{
	struct uid_block *a = uid_block_new(0), *b = uid_block_hold(a), *c = uid_block_hold(a);
	const uint32_t gone[] = { 1, 2, 9 };

	(void)state;
	uid_block_append(&a, 0, 1);
	uid_block_append(&a, 1, 3);
	uid_block_append(&b, 0, 1);
	uid_block_append(&b, 1, 3);
	uid_block_append(&c, 0, 1);
	assert_true(a == b && a == c);
	uid_block_append(&c, 1, 4);
	assert_int_equal(uid_block_remove(&b, 2, gone, 3), 1);
	assert_memory_equal(a->at, ((uint32_t[]){ 1, 3 }), 8);
	assert_int_equal(b->at[0], 3);
	assert_memory_equal(c->at, ((uint32_t[]){ 1, 4 }), 8);
	assert_int_equal(uid_block_remove(&c, 2, gone, 1), 1);
	uid_block_append(&c, 1, 5);
	assert_memory_equal(c->at, ((uint32_t[]){ 4, 5 }), 8);
	uid_block_release(&a);
	uid_block_release(&b);
	uid_block_release(&c);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(lists_are_right_after_any_change),
		cmocka_unit_test(deliveries_seldom_copy_a_list_that_fills_most_of_the_cache),
		cmocka_unit_test(holders_share_a_block_until_their_lists_differ),
	};

	return cmocka_run_group_tests(tests, make_base, drop_base);
}
