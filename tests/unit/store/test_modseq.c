/* The table "modseq" tells the same changes, however its rows are shared. */
#include "store_lib.h"

#include "index.h"
#include "index_modseq.h"
#include "index_tables.h"
#include "store.h"
#include "store_core.h"

#define UIDS 400
#define BOX 2

/* By UID; modseq 0: it has no change. */
static struct view_change model[UIDS + 1];

static int by_change(const void *x, const void *y)
{
	const struct view_change *a = x, *b = y;

	if (a->modseq != b->modseq)
		return a->modseq < b->modseq ? -1 : 1;
	return a->uid < b->uid ? -1 : a->uid > b->uid;
}

static void check_walk(struct kv_txn *t, modseq_t modseq, uint32_t uid)
{
	const struct view_change from = { .modseq = modseq, .uid = uid };
	struct view_change sorted[UIDS + 1], c;
	struct modseq_walk w;

	memcpy(sorted, model, sizeof(model));
	qsort(sorted, UIDS + 1, sizeof(*sorted), by_change);
	modseq_walk_begin(t, BOX, modseq, uid, &w);
	for (size_t i = 0; i <= UIDS; i++) {
		if (sorted[i].modseq == 0 || by_change(&sorted[i], &from) < 0)
			continue;
		assert_true(modseq_walk_next(&w, &c));
		assert_true(by_change(&c, &sorted[i]) == 0 && c.is_gone == sorted[i].is_gone);
	}
	assert_false(modseq_walk_next(&w, &c));
	modseq_walk_end(&w);
}

/* All UIDs of a range, or one in so many. */
static void change_many(struct kv_txn *t, modseq_t modseq, unsigned *seed)
{
	static const int one_in[] = { 1, 1, 2, 10, 64 };
	const int rarity = one_in[rand_r(seed) % 5];
	const uint32_t first = 1 + (uint32_t)rand_r(seed) % UIDS, last = first + (uint32_t)rand_r(seed) % UIDS;
	const struct mailbox m = { .id = BOX, .highestmodseq = modseq - 1 };
	const bool are_gone = rand_r(seed) % 3 == 0;
	struct modseq_batch b = { .t = t, .mailbox = BOX };
	uint32_t uids[UIDS];
	size_t count = 0;

	for (uint32_t uid = first; uid <= last && uid <= UIDS; uid++) {
		if (rand_r(seed) % rarity != 0)
			continue;
		if (model[uid].modseq != 0)
			assert_int_equal(modseq_batch_remove(&b, model[uid].modseq, uid), KV_OK);
		model[uid] = (struct view_change){ uid, modseq, are_gone };
		uids[count++] = uid;
	}
	assert_int_equal(modseq_batch_end(&b), KV_OK);
	assert_int_equal(index_put_modseqs(t, &m, modseq, uids, count, are_gone), KV_OK);
}

/* As an import does: to a modseq that its neighbour, or it, has already. */
static void change_one(struct kv_txn *t, unsigned *seed)
{
	const uint32_t uid = 2 + (uint32_t)rand_r(seed) % (UIDS - 1);
	const modseq_t had = model[uid].modseq, modseq = model[uid - (uint32_t)rand_r(seed) % 2].modseq;

	if (modseq == 0)
		return;
	if (had != 0 && (had != modseq || rand_r(seed) % 2 == 0)) {
		assert_int_equal(index_del_modseq(t, BOX, had, uid), KV_OK);
		assert_int_equal(index_del_modseq(t, BOX, had, uid), KV_NOT_FOUND);
	}
	model[uid] = (struct view_change){ uid, modseq, rand_r(seed) % 2 == 0 };
	assert_int_equal(index_put_modseq(t, BOX, modseq, uid, model[uid].is_gone), KV_OK);
}

static void walks_agree_with_a_model(void **state)
{
	struct store *s = must_open("model");
	struct fault why;

	(void)state;
	for (unsigned first_seed = 1; first_seed <= 10; first_seed++) {
		struct kv_txn *t = kv_write(s->kv, &why);
		unsigned seed = first_seed;

		memset(model, 0, sizeof(model));
		assert_int_equal(index_put_meta(t, "level", first_seed == 1 ? 4 : 5), KV_OK);
		assert_int_equal(index_put_new_modseq(t, BOX - 1, 1, 1), KV_OK);
		assert_int_equal(index_put_new_modseq(t, BOX + 1, 1, 1), KV_OK);
		for (modseq_t modseq = 1; modseq <= 40; modseq++) {
			change_many(t, modseq, &seed);
			for (int i = rand_r(&seed) % 8; i > 0; i--)
				change_one(t, &seed);
			check_walk(t, 1, 0);
			check_walk(t, modseq - (modseq_t)rand_r(&seed) % modseq % 3, (uint32_t)rand_r(&seed) % UIDS);
		}
		kv_end(&t);
	}
	store_close(&s);
}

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
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(walks_agree_with_a_model),
		cmocka_unit_test(rows_are_shared_from_their_format_level_on),
	};

	return cmocka_run_group_tests(tests, make_base, drop_base);
}
