/* Recent mail: it is found without a scan, packed while its segments stay, and each copy stands in for the other. */
#include "pack_lib.h"

#include "alloc.h"
#include "clock.h"
#include "pack_cache.h"
#include "pack_reader.h"
#include "store_index.h"
#include "store_pack_repair.h"
#include "store_pack_scan.h"
#include "store_repair.h"

#define MESSAGES 80
#define MINUTE_MS 60000

static uint64_t now_ms;

static void deliver_from(struct store *s, unsigned first)
{
	for (unsigned n = first; n < first + MESSAGES; n++)
		deliver_number(s, n % BOXES, 1, n % 40 == 0 ? WITH_ATTACHMENT + n : n);
}

/* No entry records the commit of the newest one. */
static lsn_t last_packable(struct store *s)
{
	return store_applied_lsn(s) - 1;
}

static void pass_minutes(struct store *s, unsigned minutes)
{
	while (minutes-- > 0)
		must_compact(s, (struct store_compact_options){
					.keep = UINT64_MAX, .recent_min = 100000, .now_ms = now_ms += MINUTE_MS });
}

static struct store *open_packed(const char *name)
{
	struct store *s = open_with_boxes(name, STORE_LEVEL_PACKS);

	deliver_from(s, 1);
	pass_minutes(s, 2);
	assert_int_not_equal(store_pack_of(s, last_packable(s)), 0);
	assert_int_equal(store_first_lsn(s), 1);
	return s;
}

static enum pack_result read_packed(struct store *s, lsn_t body, bool may_wait)
{
	struct pack_reader r = { .packs = s->packs, .may_wait = true };
	struct pack_key at = { PACK_MESSAGES, 0, body };
	enum pack_result result;
	struct bytes first;

	assert_int_equal(pack_find_home(&r, at.key, &at.owner, NULL), PACK_OK);
	assert_int_equal(pack_seek(&r, at, NULL), PACK_OK);
	r.may_wait = may_wait;
	result = pack_borrow(&r, 0, 1, &first, NULL);
	pack_reader_fini(&r);
	return result;
}

static enum pack_result read_last_packed(struct store *s, bool may_wait)
{
	return read_packed(s, last_packable(s), may_wait);
}

static void only_blocks_in_use_stay_cached(void **state)
{
	const uint64_t began_ms = clock_mono_ms();
	struct store *s = open_packed("cached");
	struct pack_scan scan = { .store = s };

	assert_int_equal(read_last_packed(s, true), PACK_OK);
	store_set_pack_cache(PACK_CACHE_DEFAULT, true);
	store_shrink_pack_cache(began_ms + PACK_CACHE_REUSE_MS - 1);
	store_set_pack_cache(PACK_CACHE_DEFAULT, false);
	store_shrink_pack_cache(UINT64_MAX);
	assert_int_equal(read_last_packed(s, false), PACK_OK);
	store_set_pack_cache(PACK_CACHE_DEFAULT, true);
	store_shrink_pack_cache(UINT64_MAX);
	store_set_pack_cache(PACK_CACHE_DEFAULT, false);
	for (pack_scan_begin(&scan, store_pack_of(s, last_packable(s))); pack_scan_step(&scan);)
		assert_false(scan.is_damaged);
	pack_scan_fini(&scan);
	assert_int_equal(read_last_packed(s, false), PACK_WOULD_WAIT);
	store_close(&s);
}

static void a_large_cache_drains_gradually(void **state)
{
	struct cached_key key = { .kind = CACHED_SUMMARY_BLOCK, .packs = UINT64_MAX };
	const size_t released = alloc_released_bytes();

	for (key.position = 0; key.position < 20; key.position++) {
		struct cached *c = pack_cache_new(key);

		c->block = (struct buffer){ .p = malloc(1u << 20), .cap = 1u << 20 };
		pack_cache_add(c);
		c->used_ms = 0;
		pack_cache_release(&c);
	}
	pack_cache_set_draining(true);
	pack_cache_shrink(PACK_CACHE_REUSE_MS + 5000);
	pack_cache_set_draining(false);
	assert_int_equal((alloc_released_bytes() - released) >> 20, 5);
	for (key.position = 0; key.position < 20; key.position++) {
		struct cached *c = pack_cache_get(key);

		assert_int_equal(c != NULL, key.position >= 5);
		pack_cache_release(&c);
	}
	pack_cache_forget_all(key.packs);
}

static bool is_pack_open(const struct store *s, uint64_t pack)
{
	struct cached *file = pack_cache_get((struct cached_key){ CACHED_FILE, s->packs->instance, pack, 0 });
	const bool is_open = file != NULL;

	pack_cache_release(&file);
	return is_open;
}

static void only_packs_in_use_stay_open(void **state)
{
	const uint64_t began_ms = clock_mono_ms();
	struct store *s = open_packed("open");
	const uint64_t pack = store_pack_of(s, last_packable(s));

	assert_int_equal(read_last_packed(s, true), PACK_OK);
	store_shrink_pack_cache(began_ms + PACK_CACHE_FILE_MS - 1);
	assert_true(is_pack_open(s, pack));
	store_shrink_pack_cache(clock_mono_ms() + PACK_CACHE_FILE_MS);
	assert_false(is_pack_open(s, pack));
	assert_int_equal(read_last_packed(s, false), PACK_OK);
	store_close(&s);
}

static void drop_segments(struct store *s)
{
	const lsn_t last = store_applied_lsn(s);

	age_journal(s);
	must_compact(s, (struct store_compact_options){ 0 });
	assert_true(store_first_lsn(s) > last);
}

static void scan_structures(struct store *s, lsn_t up_to)
{
	struct store_view *v = store_view_open(s, NULL);
	struct bytes structure;

	for (lsn_t body = 0; (body = store_view_next_body(v, body)) != 0 && body <= up_to;)
		assert_int_equal(store_view_scan_structure(v, body, &structure, NULL), STORE_OK);
	store_view_close(&v);
}

static void a_scan_keeps_a_block_until_its_last_message(void **state)
{
	struct store *s = open_packed("scanned");
	const lsn_t last = last_packable(s);

	drop_segments(s);
	pack_cache_forget_all(s->packs->instance);
	scan_structures(s, last - 1);
	assert_int_equal(read_packed(s, last, false), PACK_OK);
	scan_structures(s, UINT64_MAX);
	assert_int_equal(read_packed(s, last, false), PACK_WOULD_WAIT);
	store_close(&s);
}

static void flip_entry(struct store *s, lsn_t lsn, off_t offset)
{
	struct segment *in;
	uint64_t at;

	assert_int_equal(journal_locate(&s->journal, lsn, &in, &at, NULL), JOURNAL_FOUND);
	flip_bit(in->path, (off_t)at + offset);
}

static void must_reopen_intact(struct store *s, const char *name, size_t messages)
{
	s = reopen(s, name);
	assert_int_equal(must_be_intact(s), messages);
	store_close(&s);
	assert_int_equal(verify(name), 0);
}

static void only_wrong_or_missing_hints_cause_a_scan(void **state)
{
	struct store *s = open_with_boxes("hints", STORE_LEVEL_PACKS);
	struct arena a = { 0 };
	const char *paths[4];

	deliver_from(s, 1);
	deliver_from(s, 101);
	assert_true(s->journal.count > 4);
	for (size_t i = 0; i < 4; i++)
		paths[i] = arena_printf(&a, "%s/%016llx.starts", s->journal.dir,
		                        (unsigned long long)s->journal.segments[i]->first);
	flip_bit(paths[0], 12);
	assert_int_equal(rename(paths[1], paths[2]), 0);
	s = reopen(s, "hints");
	assert_int_equal(must_be_intact(s), 2 * MESSAGES);
	for (size_t i = 0; i < 4; i++)
		assert_int_equal(s->journal.segments[i]->is_scanned, i < 3);
	drop_segments(s);
	assert_int_not_equal(access(paths[3], F_OK), 0);
	arena_fini(&a);
	store_close(&s);
}

static void packing_waits_for_enough_mail_and_for_replicas(void **state)
{
	struct store *s = open_packed("waits");
	const lsn_t packed = last_packable(s);

	deliver_number(s, 0, 1, 100);
	pass_minutes(s, 100);
	assert_int_equal(s->packs->recent, packed);
	deliver_from(s, 101);
	pass_minutes(s, 1);
	assert_int_equal(s->packs->recent, packed);
	store_note_replicated(s, packed);
	pass_minutes(s, 2);
	assert_int_equal(s->packs->recent, packed);
	store_note_replicated(s, UINT64_MAX);
	pass_minutes(s, 1);
	assert_int_equal(s->packs->recent, last_packable(s));
	store_close(&s);
}

static void a_steady_flow_is_packed_and_summarized_in_few_jobs(void **state)
{
	struct store *s = open_packed("steady");
	const uint64_t summaries = packs_number(s->packs, packs_counter(true));
	unsigned rounds = 0;

	for (unsigned minute = 0; minute < 150; minute++) {
		const lsn_t packed = s->packs->recent;

		deliver_number(s, minute % BOXES, 1, 1);
		pass_minutes(s, 1);
		rounds += s->packs->recent != packed;
	}
	assert_in_range(rounds, 1, 2);
	assert_in_range(packs_number(s->packs, packs_counter(true)) - summaries, 1, 4);
	store_close(&s);
}

static void mail_is_not_packed_twice(void **state)
{
	struct store *s = open_packed("once");
	const uint64_t next = packs_number(s->packs, packs_counter(false));

	expunge_uids(s, MESSAGES % BOXES, MESSAGES / BOXES, MESSAGES / BOXES); /* the only one that is not packed */
	store_close(&s);
	remove_catalog("once");
	s = must_open("once");
	pass_minutes(s, 2);
	assert_int_equal(s->packs->recent, last_packable(s));
	drop_segments(s);
	assert_int_equal(packs_number(s->packs, packs_counter(false)), next);
	must_reopen_intact(s, "once", MESSAGES - 1);
}

/* The blocks and the open files are still cached when the packs disappear. */
static void segments_are_not_dropped_for_a_lost_copy(void **state)
{
	struct store *s = reopen(open_packed("lost"), "lost");
	struct arena a = { 0 };
	char **paths;

	assert_int_equal(must_be_intact(s), MESSAGES);
	for (size_t i = list_packs("lost", PACK_SUFFIX, &a, &paths); i-- > 0;)
		assert_int_equal(unlink(paths[i]), 0);
	drop_segments(s);
	must_reopen_intact(s, "lost", MESSAGES);
	arena_fini(&a);
}

static void a_damaged_pack_is_repaired_from_the_journal(void **state)
{
	struct store *s = reopen(open_packed("pack"), "pack");
	const uint64_t pack = store_pack_of(s, last_packable(s));
	struct store_pack_repair *r = store_pack_repair_begin(s, pack, 1);
	const struct pack_repair_progress *at = store_pack_repair_progress(r);
	char *path = store_pack_path(s, pack);
	struct fault why;

	flip_bit(path, 100);
	assert_int_equal(must_be_intact(s), MESSAGES);
	while (!at->is_done) {
		assert_true(store_pack_repair_step(r, BYTES_NONE, 0, &why));
		assert_int_equal(at->wanted_count, 0);
	}
	assert_true(at->is_complete && at->repaired > 0);
	store_pack_repair_end(&r);
	must_reopen_intact(s, "pack", MESSAGES);
	free(path);
}

static void a_pack_saves_a_message_and_does_not_hide_the_damage(void **state)
{
	struct store *s = open_packed("entry");
	const lsn_t lsn = MESSAGES / 4;
	struct buffer original = { 0 }, now = { 0 };
	struct fault why;

	assert_int_equal(store_entry_read(s, lsn, &original, &why), STORE_OK);
	flip_entry(s, lsn, ENTRY_HEADER + 4);
	assert_int_equal(store_entry_read(s, lsn, &now, &why), STORE_DAMAGED);
	assert_int_equal(store_entry_repair(s, lsn, buffer_bytes(&original), &why), STORE_OK);
	assert_int_equal(store_entry_read(s, lsn, &now, &why), STORE_OK);
	assert_true(bytes_equal(buffer_bytes(&now), buffer_bytes(&original)));
	flip_entry(s, lsn, (off_t)original.n - 1);
	assert_int_equal(must_be_intact(s), MESSAGES);
	drop_segments(s);
	must_reopen_intact(s, "entry", MESSAGES);
	buffer_fini(&original);
	buffer_fini(&now);
}

static void mail_that_is_taken_back_or_expunged_leaves_the_packs(void **state)
{
	struct store *s = open_packed("back");
	const lsn_t kept = store_applied_lsn(s) - MESSAGES / 2;
	struct fault why;

	assert_int_equal(store_rewind(s, kept, &why), STORE_OK);
	assert_int_equal(store_pack_of(s, kept + 1), 0);
	deliver_from(s, 101);
	pass_minutes(s, 2);
	assert_int_not_equal(store_pack_of(s, kept + 1), 0);
	expunge_uids(s, 1, 1, 1);
	pack_everything(s);
	assert_false(packs_contain("back", BYTES_LIT("secret-1.")));
	assert_false(packs_contain("back", BYTES_LIT("secret-79.")));
	must_reopen_intact(s, "back", MESSAGES / 2 + MESSAGES - 1);
}

static void a_rebuilt_catalog_also_loses_what_is_taken_back(void **state)
{
	struct store *s = open_packed("rebuilt");
	const lsn_t kept = store_applied_lsn(s) - MESSAGES / 2;
	struct fault why;

	store_close(&s);
	remove_catalog("rebuilt");
	s = must_open("rebuilt");
	assert_int_equal(store_rewind(s, kept, &why), STORE_OK);
	assert_int_equal(store_pack_of(s, kept + 1), 0);
	must_reopen_intact(s, "rebuilt", MESSAGES / 2);
}

static void deliver_and_summarize(struct store *s, unsigned count)
{
	for (unsigned n = 1; n <= count; n++)
		deliver_number(s, 0, 1, n);
	must_compact(s, (struct store_compact_options){ .keep = UINT64_MAX, .now_ms = now_ms += MINUTE_MS });
}

static void a_round_merges_summaries_in_proportion_to_its_mail(void **state)
{
	struct store *s = open_with_boxes("merged", STORE_LEVEL_PACKS);
	const mailbox_id_t box = box_id(s, 0);

	s->journal.segment_size = 1u << 20; /* so that a round has large steps */
	deliver_and_summarize(s, 1100);
	deliver_and_summarize(s, MESSAGES);
	assert_int_equal(count_extents(s, PACK_SUMMARIES, box), 2);
	pass_minutes(s, 3);
	assert_int_equal(count_extents(s, PACK_SUMMARIES, box), 1);
	assert_int_equal(count_extents(s, PACK_SUMMARIES, box | SORT_KEYS_OWNER), 1);
	deliver_and_summarize(s, MESSAGES);
	pass_minutes(s, 3);
	assert_int_not_equal(store_pack_of(s, last_packable(s)), 0);
	assert_int_equal(count_extents(s, PACK_SUMMARIES, box), 2);
	(void)must_be_intact(s);
	store_close(&s);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(only_blocks_in_use_stay_cached),
		cmocka_unit_test(a_large_cache_drains_gradually),
		cmocka_unit_test(only_packs_in_use_stay_open),
		cmocka_unit_test(a_scan_keeps_a_block_until_its_last_message),
		cmocka_unit_test(only_wrong_or_missing_hints_cause_a_scan),
		cmocka_unit_test(packing_waits_for_enough_mail_and_for_replicas),
		cmocka_unit_test(a_steady_flow_is_packed_and_summarized_in_few_jobs),
		cmocka_unit_test(a_round_merges_summaries_in_proportion_to_its_mail),
		cmocka_unit_test(mail_is_not_packed_twice),
		cmocka_unit_test(segments_are_not_dropped_for_a_lost_copy),
		cmocka_unit_test(a_damaged_pack_is_repaired_from_the_journal),
		cmocka_unit_test(a_pack_saves_a_message_and_does_not_hide_the_damage),
		cmocka_unit_test(mail_that_is_taken_back_or_expunged_leaves_the_packs),
		cmocka_unit_test(a_rebuilt_catalog_also_loses_what_is_taken_back),
	};

	return cmocka_run_group_tests(tests, make_base, drop_base);
}
