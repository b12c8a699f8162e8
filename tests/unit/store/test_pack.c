/* Packs and summaries: messages come back to the byte, dead ones are erased, and damage is named and repaired. */
#include "pack_lib.h"

#include <pthread.h>
#include <sys/stat.h>

#include "base64.h"
#include "base64_run.h"
#include "index.h"
#include "pack_reclaim.h"
#include "store_erase.h"
#include "store_message.h"
#include "store_pack.h"
#include "store_repair.h"

static struct store_pack_stats stats_of(struct store *s)
{
	struct store_pack_stats st;

	store_pack_stats(s, &st);
	return st;
}

static size_t count_structures(struct store *s)
{
	struct kv_txn *t = kv_read(s->kv, NULL);
	struct index_scan scan;
	struct index_body b;
	size_t count = 0;
	lsn_t lsn;

	index_scan_bodies(t, 0, &scan);
	while (index_next_body(&scan, &lsn))
		count += index_scanned_body(&scan, &b) && b.structure.n > 0;
	assert_true(index_scan_end(&scan));
	kv_end(&t);
	return count;
}

static void deliver_some(struct store *s, unsigned first, unsigned count)
{
	for (unsigned n = first; n < first + count; n++)
		deliver_number(s, n % BOXES, 1, n % 10 == 0 ? WITH_ATTACHMENT + n + n / 10 : n);
}

static void do_something(struct store *s, unsigned *number)
{
	const unsigned box = (unsigned)rand() % BOXES, what = (unsigned)rand() % 20;
	const uint32_t uid = 1 + (uint32_t)rand() % (*number / 3 + 1);
	const struct uid_range uids = { uid, uid + (uint32_t)rand() % 6 };
	struct arena a = { 0 };

	if (what < 15)
		deliver_number(s, box, what < 12 ? 1 : 3, ++*number + (rand() % 12 == 0 ? WITH_ATTACHMENT : 0));
	else if (what < 18)
		expunge_uids(s, box, uids.first, uids.last);
	else
		(void)run(s,
		          (struct intent){ .op = what == 18 ? INTENT_COPY : INTENT_MOVE,
		                           .copy = { .mailbox = box_id(s, box),
		                                     .uids = &uids,
		                                     .uid_count = 1,
		                                     .target = bytes_of(box_name((box + 1) % BOXES)),
		                                     .user = BYTES_LIT("ann") } },
		          &a);
	arena_fini(&a);
}

static void random_life_keeps_every_message(void **state)
{
	struct store *s = open_with_boxes("life", STORE_LEVEL_PACKS);
	unsigned number = 0;

	srand(getenv("ROOST_SEED") != NULL ? (unsigned)strtoul(getenv("ROOST_SEED"), NULL, 10) : 1);
	for (unsigned round = 1; round <= 16; round++) {
		struct store_compact_options o = { .level = rand() % 3, .now_ms = round * 100000ull };
		char *before, *after;

		for (int i = rand() % 60; i > 0; i--)
			do_something(s, &number);
		if (rand() % 4 != 0)
			age_journal(s);
		o.erase_to = rand() % 3 == 0 ? store_applied_lsn(s) : 0;
		o.is_thorough = o.erase_to != 0 && rand() % 3 == 0;
		o.is_urgent = rand() % 8 == 0;
		o.recent_min = 1;
		before = dump(s);
		must_compact(s, o);
		o.now_ms += 50000;
		must_compact(s, o);
		if (rand() % 4 == 0) {
			store_close(&s);
			if (rand() % 2 == 0)
				remove_catalog("life");
			s = must_open("life");
		}
		after = dump(s);
		assert_string_equal(before, after);
		(void)must_be_intact(s);
		free(before);
		free(after);
	}
	assert_true(must_be_intact(s) > 100);
	for (unsigned box = 0; box < BOXES; box++)
		expunge_uids(s, box, 1, number);
	pack_everything(s);
	assert_int_equal(stats_of(s).packs + stats_of(s).summary_packs, 0);
	store_close(&s);
	assert_int_equal(verify("life"), 0);
}

static void the_journal_shrinks_and_each_mailbox_has_few_extents(void **state)
{
	struct store *s = open_with_boxes("few", STORE_LEVEL_PACKS);

	for (unsigned round = 0; round < 40; round++) {
		for (unsigned i = 1; i <= 3; i++)
			deliver_number(s, 0, 1, round * 3 + i);
		age_journal(s);
		must_compact(s, (struct store_compact_options){ .level = 1 });
	}
	assert_in_range(count_extents(s, PACK_MESSAGES, box_id(s, 0)), 1, 9);
	assert_in_range(count_extents(s, PACK_SUMMARIES, box_id(s, 0)), 1, 3);
	assert_in_range(stats_of(s).packs, 1, 9);
	assert_in_range(s->journal.count, 2, 3);
	pack_everything(s);
	assert_int_equal(count_extents(s, PACK_MESSAGES, box_id(s, 0)), 1);
	assert_int_equal(count_extents(s, PACK_SUMMARIES, box_id(s, 0)), 1);
	assert_int_equal(must_be_intact(s), 120);
	assert_int_equal(count_structures(s), 0);
	store_close(&s);
}

static void new_mail_is_summarized_before_it_is_packed(void **state)
{
	struct store *s = open_with_boxes("new", STORE_LEVEL_PACKS);

	must_compact(s, (struct store_compact_options){ 0 });
	deliver_some(s, 1, 40);
	must_compact(s, (struct store_compact_options){ .now_ms = 100000 });
	assert_int_equal(count_extents(s, PACK_SUMMARIES, 0), BOXES);
	assert_int_equal(count_extents(s, PACK_MESSAGES, 0), 0);
	assert_int_equal(must_be_intact(s), 40);
	store_close(&s);
}

static void an_attachment_is_stored_once_and_erased_with_its_last_message(void **state)
{
	struct store *s = open_with_boxes("once", STORE_LEVEL_PACKS);
	struct buffer noise = { 0 };

	add_noise(&noise, WITH_ATTACHMENT % 3, 64);
	for (unsigned i = 0; i < 5; i++) {
		deliver_number(s, i % 2, 1, WITH_ATTACHMENT + 3 * i);
		pack_everything(s);
	}
	assert_int_equal(count_extents(s, PACK_ATTACHMENTS, 0), 1);
	assert_in_range(stats_of(s).pack_bytes, ATTACHMENT_BYTES, 2 * ATTACHMENT_BYTES);
	expunge_uids(s, 0, 1, 3);
	pack_everything(s);
	assert_int_equal(must_be_intact(s), 2);
	assert_true(packs_contain("once", buffer_bytes(&noise)));
	deliver_number(s, 1, 1, 7);
	expunge_uids(s, 1, 1, 2);
	pack_everything(s);
	assert_false(packs_contain("once", buffer_bytes(&noise)));
	assert_int_equal(must_be_intact(s), 1);
	buffer_fini(&noise);
	store_close(&s);
}

static uint64_t first_pack_of(struct store *s, enum pack_stream stream)
{
	struct kv_txn *t = kv_read(s->packs->catalog, NULL);
	struct bytes description;
	struct pack_key end;
	struct extent e;
	uint64_t pack;

	assert_true(catalog_seek(t, (struct pack_key){ .stream = stream }, &end, &description));
	assert_true(extent_read(description, &e));
	pack = e.pack;
	extent_fini(&e);
	kv_end(&t);
	return pack;
}

static void many_attachments_get_a_pack_of_their_own(void **state)
{
	struct store *s = open_with_boxes("split", STORE_LEVEL_PACKS);

	for (unsigned i = 0; i < 3; i++)
		deliver_number(s, 0, 1, WITH_ATTACHMENT + i);
	pack_everything(s);
	assert_int_equal(first_pack_of(s, PACK_ATTACHMENTS), 1);
	assert_int_equal(first_pack_of(s, PACK_MESSAGES), 2);
	assert_int_equal(must_be_intact(s), 3);
	store_close(&s);
}

static void erasure_waits_for_a_hold_and_leaves_no_copy(void **state)
{
	struct store *s = open_with_boxes("erased", STORE_LEVEL_PACKS);
	struct store_compact_options o;
	struct store_compacted what;
	int hold;

	deliver_some(s, 1, 60);
	pack_everything(s);
	expunge_uids(s, 1, 2, 2);
	hold = packs_hold(s->journal.dir, NULL);
	o = (struct store_compact_options){ .erase_to = store_applied_lsn(s) };
	while (!stats_of(s).is_held) {
		assert_true(store_wants_compaction(s, &o));
		store_compact_begin(s, &o);
		store_compact_run(s);
		assert_true(store_compact_done(s, &what, NULL));
	}
	assert_false(store_compaction_is_complete(s, &o));
	assert_true(packs_contain("erased", BYTES_LIT("secret-5.")));
	(void)close(hold);
	must_compact(s, o);
	assert_false(packs_contain("erased", BYTES_LIT("secret-5.")));
	assert_false(packs_contain("erased", BYTES_LIT("structure-5.")));
	assert_true(packs_contain("erased", BYTES_LIT("secret-9.")));
	assert_int_equal(must_be_intact(s), 59);
	store_close(&s);
}

static void old_mail_is_converted_only_when_that_is_allowed(void **state)
{
	struct store *s = open_with_boxes("old", STORE_LEVEL_PACKS - 1);

	deliver_some(s, 1, 50);
	age_journal(s);
	must_compact(s, thorough(s));
	raise_level(s, STORE_LEVEL_PACKS);
	age_journal(s);
	must_compact(s, (struct store_compact_options){ .now_ms = 100000 });
	assert_null(s->packs->catalog);
	assert_int_not_equal(stats_of(s).converting_to, 0);
	assert_int_equal(count_structures(s), 50);
	must_compact(s, (struct store_compact_options){ .may_convert = true });
	assert_int_equal(stats_of(s).converting_to, 0);
	assert_int_equal(count_structures(s), 0);
	assert_int_equal(must_be_intact(s), 50);
	store_close(&s);
}

static void renew_all(struct store *s)
{
	struct store_view *v = store_view_open(s, NULL);
	struct arena a = { 0 };
	struct renewed *rows = arena_array(&a, 100, sizeof(*rows));
	size_t count = 0;

	for (unsigned box = 0; box < BOXES; box++) {
		struct view_messages it;
		struct body_handle h;
		struct message m;

		store_view_messages(v, box_id(s, box), 1, &it);
		while (view_messages_next(&it, &m) && body_of(v, &m, &h, NULL) == BODY_OK)
			rows[count++] = (struct renewed){
				m.body, h.hash, make_structure(arena_zalloc(&a, 64), (unsigned)m.internaldate, true)
			};
		view_messages_end(&it);
	}
	store_view_close(&v);
	assert_int_equal(
		run(s, (struct intent){ .op = INTENT_RENEW, .renew = { .progress = 1, .at = rows, .count = count } },
	            &a)
			.result,
		STORE_OK);
	arena_fini(&a);
}

static void renewed_structures_replace_the_packed_ones(void **state)
{
	struct store *s = open_with_boxes("renewed", STORE_LEVEL_PACKS);

	deliver_some(s, 1, 40);
	pack_everything(s);
	deliver_some(s, 41, 10);
	renew_all(s);
	assert_int_equal(check_messages(s, true).damaged, 0);
	pack_everything(s);
	assert_int_equal(count_structures(s), 0);
	assert_false(packs_contain("renewed", BYTES_LIT("first structure")));
	store_close(&s);
	remove_catalog("renewed");
	s = must_open("renewed");
	assert_int_equal(check_messages(s, true).damaged, 0);
	store_close(&s);
}

static void repair_from(struct store *s, struct store *other)
{
	struct buffer raw = { 0 };
	struct fault why;

	for (lsn_t lsn = 1; lsn <= store_applied_lsn(s); lsn++) {
		if (store_entry_read(s, lsn, &raw, &why) != STORE_DAMAGED)
			continue;
		buffer_clear(&raw);
		assert_int_equal(store_entry_read(other, lsn, &raw, &why), STORE_OK);
		if (store_entry_repair(s, lsn, buffer_bytes(&raw), &why) != STORE_OK)
			fail_msg("%s", why.what);
	}
	buffer_fini(&raw);
}

static void damage_is_named_and_repaired(void **state)
{
	struct store *other = open_with_boxes("other", STORE_LEVEL_PACKS), *s = must_open("damaged");
	struct arena a = { 0 };

	deliver_some(other, 1, 40);
	copy_entries(other, s);
	pack_everything(s);
	for (int round = 0; round < 3; round++) {
		char **paths;
		const size_t count = list_packs("damaged", PACK_SUFFIX, &a, &paths);
		struct checked c = { 0 };

		if (round == 1)
			pack_everything(other);
		for (size_t i = 0; i < count && round == 2; i++)
			assert_int_equal(unlink(paths[i]), 0);
		/* A superseded part may be hit first. */
		for (off_t at = 100; (s = reopen(s, "damaged"), c = check_messages(s, false)).damaged == 0; at += 9000)
			flip_bit(paths[count - 1], at);
		assert_non_null(strstr(c.why.what, PACK_SUFFIX));
		repair_from(s, other);
		assert_int_equal(must_be_intact(s), 40);
		must_compact(s, thorough(s));
		s = reopen(s, "damaged");
		assert_int_equal(must_be_intact(s), 40);
	}
	store_close(&s);
	store_close(&other);
	assert_int_equal(verify("damaged"), 0);
	arena_fini(&a);
}

static void a_reader_accepts_a_catalog_that_is_being_created(void **state)
{
	struct store *s = open_with_boxes("unfinished", STORE_LEVEL_PACKS);
	char *dir = must_printf("%s/unfinished/journal/packs", base);

	deliver_some(s, 1, 4);
	store_close(&s);
	assert_int_equal(mkdir(dir, 0700), 0);
	assert_int_equal(verify("unfinished"), 0);
	free(dir);
}

static void damaged_summaries_are_made_again(void **state)
{
	struct store *s = open_with_boxes("summaries", STORE_LEVEL_PACKS);
	struct arena a = { 0 };
	char **paths;

	deliver_some(s, 1, 40);
	pack_everything(s);
	for (size_t i = list_packs("summaries", PACK_SUMMARY_SUFFIX, &a, &paths); i-- > 0;)
		assert_int_equal(unlink(paths[i]), 0);
	s = reopen(s, "summaries");
	assert_int_equal(must_be_intact(s), 40);
	assert_int_equal(s->packs->damaged_summaries.n, BOXES);
	must_compact(s, (struct store_compact_options){ 0 });
	assert_int_equal(must_be_intact(s), 40);
	assert_false(packs_have_damaged_summary(s->packs));
	assert_int_equal(count_extents(s, PACK_SUMMARIES, 0), BOXES);
	store_close(&s);
	arena_fini(&a);
}

static struct message message_at(struct store *s, uint32_t uid)
{
	struct store_view *v = store_view_open(s, NULL);
	struct message m;

	assert_int_equal(store_view_message(v, box_id(s, 0), uid, &m, NULL), STORE_OK);
	store_view_close(&v);
	return m;
}

static void pack_again(struct store *s, lsn_t body, uint64_t owner)
{
	struct pack_job j;
	struct fault why;

	assert_true(pack_job_begin(&j, s->packs, &(struct pack_job_options){ 0 }, &why));
	catalog_put_home(j.t, body, &(struct catalog_home){ .owner = owner });
	assert_int_equal(store_pack_bodies(s, &j, &body, 1, store_own_entry, s, &why), 0);
	assert_true(pack_job_commit(&j, &why));
}

/* A repair may give a message another owner. The newest pack that lists it may then have a superseded copy. */
static void a_rebuilt_catalog_finds_a_message_that_has_changed_its_owner(void **state)
{
	struct store *s = open_with_boxes("moved", STORE_LEVEL_PACKS);
	struct pack_changes changes = { .stream = PACK_MESSAGES, .owner = box_id(s, 0), .count = 1 };
	struct pack_change removal = { .is_removal = true };
	struct pack_job j;
	struct fault why;

	for (unsigned n = 1; n <= 3; n++)
		deliver_number(s, 0, 1, n);
	pack_everything(s);
	removal.key = message_at(s, 1).body;
	pack_again(s, removal.key, 999);
	pack_again(s, message_at(s, 2).body, changes.owner);
	assert_true(packs_reclaim(s->packs, &(struct pack_reclaim){ .erases_all = true }, &why));
	changes.at = &removal;
	assert_true(pack_job_begin(&j, s->packs, &(struct pack_job_options){ 0 }, &why));
	assert_int_equal(pack_job_apply(&j, &changes, &why), 1);
	assert_true(pack_job_commit(&j, &why));
	store_close(&s);
	remove_catalog("moved");
	s = must_open("moved");
	must_compact(s, thorough(s));
	assert_int_equal(must_be_intact(s), 3);
	store_close(&s);
}

/* While the pack is away, the extents before and behind it are merged, and so cover its range. */
static void lose_and_return_a_pack(const char *name, bool rebuilds_again)
{
	struct store *s = open_with_boxes(name, STORE_LEVEL_PACKS);
	struct arena a = { 0 };
	const char *away = arena_printf(&a, "%s/%s.away", base, name);
	char **paths;

	for (unsigned n = 1; n <= 9; n++) {
		deliver_number(s, 0, 1, n == 5 ? WITH_ATTACHMENT : n);
		if (n % 3 == 0) {
			age_journal(s);
			must_compact(s, (struct store_compact_options){ 0 });
		}
	}
	store_close(&s);
	assert_int_equal(list_packs(name, PACK_SUFFIX, &a, &paths), 3);
	assert_int_equal(rename(paths[1], away), 0);
	remove_catalog(name);
	s = must_open(name);
	expunge_uids(s, 0, 4, 4);
	pack_everything(s);
	assert_int_equal(count_extents(s, PACK_MESSAGES, 0), 1);
	assert_int_equal(check_messages(s, false).damaged, 2);
	store_close(&s);
	assert_int_equal(rename(away, paths[1]), 0);
	if (rebuilds_again)
		remove_catalog(name);
	s = must_open(name);
	must_compact(s, (struct store_compact_options){ 0 });
	assert_int_equal(must_be_intact(s), 8);
	must_compact(s, thorough(s));
	assert_false(packs_contain(name, BYTES_LIT("secret-4.")));
	store_close(&s);
	remove_catalog(name);
	s = must_open(name);
	assert_int_equal(must_be_intact(s), 8);
	store_close(&s);
	assert_int_equal(verify(name), 0);
	arena_fini(&a);
}

static void a_pack_that_a_rebuild_has_missed_can_be_put_back(void **state)
{
	lose_and_return_a_pack("back", false);
	lose_and_return_a_pack("back-and-rebuilt", true);
}

static void a_wrong_count_in_the_catalog_deletes_no_pack(void **state)
{
	struct store *s = open_with_boxes("count", STORE_LEVEL_PACKS);
	struct catalog_pack row;
	struct pack_job j;
	struct fault why;

	deliver_some(s, 1, 8);
	pack_everything(s);
	assert_true(pack_job_begin(&j, s->packs, &(struct pack_job_options){ 0 }, &why));
	assert_true(catalog_next_pack(j.t, 1, &row));
	row.live = 0;
	catalog_put_pack(j.t, &row);
	assert_true(pack_job_commit(&j, &why));
	assert_false(packs_reclaim(s->packs, &(struct pack_reclaim){ 0 }, &why));
	s = reopen(s, "count");
	assert_int_equal(must_be_intact(s), 8);
	store_close(&s);
}

static bool is_summarized(struct store *s, uint32_t uid)
{
	const struct message m = message_at(s, uid);
	struct kv_txn *t = kv_read(s->kv, NULL);
	struct message_lookup l;
	bool is;

	message_lookup_init(&l, s, t);
	is = lookup_stored_summary(&l, m.mailbox, &m, true, &(struct summary){ 0 }) == PACK_OK;
	message_lookup_fini(&l);
	kv_end(&t);
	return is;
}

static void a_message_that_was_unreadable_is_summarized_later(void **state)
{
	struct store *s = open_with_boxes("later", STORE_LEVEL_PACKS);
	struct arena a = { 0 };
	struct fault why;
	char **paths;

	for (unsigned n = 1; n <= 8; n++)
		deliver_number(s, 0, 1, n);
	pack_everything(s);
	assert_int_equal(list_packs("later", PACK_SUFFIX, &a, &paths), 1);
	assert_true(packs_drop_summaries(s->packs, &why));
	flip_bit(paths[0], 10);
	s = reopen(s, "later");
	must_compact(s, (struct store_compact_options){ 0 });
	assert_false(is_summarized(s, 1));
	flip_bit(paths[0], 10);
	must_compact(s, thorough(s));
	assert_true(is_summarized(s, 1));
	store_close(&s);
	arena_fini(&a);
}

static void summaries_are_made_again_after_a_renewal(void **state)
{
	struct store *s = open_with_boxes("revised", STORE_LEVEL_PACKS);

	deliver_some(s, 1, 40);
	pack_everything(s);
	renew_all(s);
	must_compact(s, (struct store_compact_options){ .now_ms = 100000 });
	assert_false(is_summarized(s, 1));
	must_compact(s, (struct store_compact_options){ .now_ms = 200000 });
	assert_true(is_summarized(s, 1));
	s = reopen(s, "revised");
	must_compact(s, (struct store_compact_options){ 0 });
	assert_false(store_wants_compaction(s, &(struct store_compact_options){ .now_ms = 300000 }));
	store_close(&s);
}

static void *replicate_slowly(void *arg)
{
	for (lsn_t lsn = 1; lsn <= 8; lsn++) {
		store_note_replicated(arg, lsn);
		(void)usleep(400000);
	}
	store_note_replicated(arg, UINT64_MAX);
	return NULL;
}

static void a_job_waits_for_a_replica_that_advances(void **state)
{
	struct store *s = open_with_boxes("lagging", STORE_LEVEL_PACKS);
	struct store_compacted what;
	pthread_t replica;

	deliver_some(s, 1, 40);
	store_note_replicated(s, 0);
	assert_int_equal(pthread_create(&replica, NULL, replicate_slowly, s), 0);
	store_compact_begin(s, &(struct store_compact_options){ 0 });
	store_compact_run(s);
	assert_true(store_compact_done(s, &what, NULL));
	assert_int_equal(pthread_join(replica, NULL), 0);
	assert_true(is_summarized(s, 1));
	store_close(&s);
}

static void summaries_with_a_damaged_description_are_erased(void **state)
{
	struct store *s = open_with_boxes("description", STORE_LEVEL_PACKS);
	struct pack_key at = { PACK_SUMMARIES, box_id(s, 1), 0 };
	uint8_t key[CATALOG_KEY_SIZE];
	struct bytes description;
	struct pack_job j;
	struct fault why;

	deliver_some(s, 1, 40);
	pack_everything(s);
	assert_true(pack_job_begin(&j, s->packs, &(struct pack_job_options){ 0 }, &why));
	assert_true(catalog_seek(j.t, at, &at, &description));
	assert_int_equal(kv_put(j.t, CATALOG_EXTENT, catalog_extent_key(key, at), BYTES_LIT("damaged")), KV_OK);
	assert_true(pack_job_commit(&j, &why));
	expunge_uids(s, 1, 2, 2);
	expunge_uids(s, 2, 2, 2);
	must_compact(s, (struct store_compact_options){ .erase_to = store_applied_lsn(s) });
	assert_false(packs_contain("description", BYTES_LIT("structure-5.")));
	assert_false(packs_contain("description", BYTES_LIT("structure-6.")));
	assert_int_equal(must_be_intact(s), 38);
	store_close(&s);
}

static void a_thorough_sweep_returns_messages_to_their_mailboxes(void **state)
{
	struct store *s = open_with_boxes("strays", STORE_LEVEL_PACKS);

	deliver_some(s, 1, 40);
	pack_everything(s);
	for (uint32_t uid = 1; uid <= 10; uid++)
		pack_again(s, message_at(s, uid).body, uid % 2 == 0 ? 0 : SPARE_OWNER + uid);
	pack_everything(s);
	assert_int_equal(count_extents(s, PACK_MESSAGES, 0), BOXES);
	assert_int_equal(count_extents(s, PACK_MESSAGES, box_id(s, 0)), 1);
	assert_int_equal(must_be_intact(s), 40);
	store_close(&s);
	assert_int_equal(verify("strays"), 0);
}

/* Every part of every run comes back, whatever the lines look like. */
static void base64_of_any_shape_comes_back(void **state)
{
	size_t runs = 0;

	srand(2);
	for (int round = 0; round < 2000; round++) {
		static const char *const odd[] = { "\n", "\r", " ", "=", "==\r\n", "\r\n", "A", "\r\n\r\n", "-" };
		struct buffer text = { 0 }, content = { 0 }, got = { 0 };
		const int line = 10 + rand() % 80;
		struct base64_run r = { 0 };

		for (int i = 1, n = rand() % 1500; i <= n; i++) {
			buffer_add_u8(&text, (uint8_t) "ABZaz09+/"[rand() % 9]);
			buffer_add_str(&text, rand() % 500 == 0 ? odd[rand() % 9] : i % line == 0 ? "\r\n" : "");
		}
		for (; base64_run_find(buffer_bytes(&text), r.start + r.size, 40, &r); runs++) {
			const size_t offset = (size_t)rand() % r.size, size = 1 + (size_t)rand() % (r.size - offset);
			size_t from, count;

			assert_true(base64_run_is_valid(&r));
			buffer_clear(&content);
			buffer_clear(&got);
			base64_run_decode(buffer_bytes(&text), &r, &content);
			base64_run_content(&r, offset, size, &from, &count);
			assert_true(from + count <= content.n);
			base64_run_encode(&r, offset, size, bytes_sub(buffer_bytes(&content), from, count), &got);
			assert_true(bytes_equal(buffer_bytes(&got),
			                        bytes_sub(buffer_bytes(&text), r.start + offset, size)));
		}
		buffer_fini(&text);
		buffer_fini(&content);
		buffer_fini(&got);
	}
	assert_true(runs > 2000);
}

/* Stored attachments depend on this, whatever converts them. The lines do not divide the pieces in which that is done.
 */
static void long_runs_have_the_content_of_standard_base64(void **state)
{
	struct buffer content = { 0 }, digits = { 0 };

	srand(3);
	for (int i = 0; i < 30000; i++)
		buffer_add_u8(&content, (uint8_t)rand());
	base64_encode(&digits, buffer_bytes(&content));
	for (size_t line = 61; line < 20000; line += line < 77 ? 1 : 4019) {
		struct buffer text = { 0 }, got = { 0 };
		struct base64_run r;

		for (struct bytes rest = buffer_bytes(&digits); rest.n > 0; rest = bytes_from(rest, line)) {
			buffer_add(&text, bytes_sub(rest, 0, line));
			buffer_add_str(&text, "\r\n");
		}
		assert_true(base64_run_find(buffer_bytes(&text), 0, 40, &r));
		base64_run_decode(buffer_bytes(&text), &r, &got);
		assert_true(bytes_equal(buffer_bytes(&got), buffer_bytes(&content)));
		for (size_t offset = line - 4; offset < line + 4; offset++) {
			size_t from, count;

			buffer_clear(&got);
			base64_run_content(&r, offset, r.size - offset, &from, &count);
			base64_run_encode(&r, offset, r.size - offset, bytes_sub(buffer_bytes(&content), from, count),
			                  &got);
			assert_true(bytes_equal(buffer_bytes(&got),
			                        bytes_sub(buffer_bytes(&text), offset, r.size - offset)));
		}
		buffer_fini(&text);
		buffer_fini(&got);
	}
	buffer_fini(&content);
	buffer_fini(&digits);
}

static void a_catalog_that_was_rewritten_releases_its_old_pages(void **state)
{
	struct store *s = open_with_boxes("released", STORE_LEVEL_PACKS);
	char *path = must_printf("%s/catalog/data.mdb", s->packs->dir);
	uint64_t used, room;
	struct pack_job j;
	struct stat file;

	for (uint64_t owner = 1; owner <= 2; owner++) {
		assert_true(pack_job_begin(&j, s->packs, &(struct pack_job_options){ 0 }, NULL));
		for (lsn_t body = 1; body <= 20000; body++)
			catalog_put_home(j.t, body, &(struct catalog_home){ .owner = owner });
		assert_true(pack_job_commit(&j, &j.why));
	}
	assert_true(store_erase_index(s, true, NULL));
	kv_measure(s->packs->catalog, &used, &room);
	assert_int_equal(stat(path, &file), 0);
	assert_true((uint64_t)file.st_blocks * 512 < used + used / 4);
	free(path);
	store_close(&s);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(base64_of_any_shape_comes_back),
		cmocka_unit_test(long_runs_have_the_content_of_standard_base64),
		cmocka_unit_test(the_journal_shrinks_and_each_mailbox_has_few_extents),
		cmocka_unit_test(new_mail_is_summarized_before_it_is_packed),
		cmocka_unit_test(an_attachment_is_stored_once_and_erased_with_its_last_message),
		cmocka_unit_test(many_attachments_get_a_pack_of_their_own),
		cmocka_unit_test(erasure_waits_for_a_hold_and_leaves_no_copy),
		cmocka_unit_test(old_mail_is_converted_only_when_that_is_allowed),
		cmocka_unit_test(renewed_structures_replace_the_packed_ones),
		cmocka_unit_test(damage_is_named_and_repaired),
		cmocka_unit_test(a_reader_accepts_a_catalog_that_is_being_created),
		cmocka_unit_test(damaged_summaries_are_made_again),
		cmocka_unit_test(a_rebuilt_catalog_finds_a_message_that_has_changed_its_owner),
		cmocka_unit_test(a_pack_that_a_rebuild_has_missed_can_be_put_back),
		cmocka_unit_test(a_wrong_count_in_the_catalog_deletes_no_pack),
		cmocka_unit_test(a_message_that_was_unreadable_is_summarized_later),
		cmocka_unit_test(summaries_are_made_again_after_a_renewal),
		cmocka_unit_test(a_job_waits_for_a_replica_that_advances),
		cmocka_unit_test(summaries_with_a_damaged_description_are_erased),
		cmocka_unit_test(a_thorough_sweep_returns_messages_to_their_mailboxes),
		cmocka_unit_test(a_catalog_that_was_rewritten_releases_its_old_pages),
		cmocka_unit_test(random_life_keeps_every_message),
	};

	return cmocka_run_group_tests(tests, make_base, drop_base);
}
